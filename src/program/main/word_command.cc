#include "program/main/word_command.h"

#include <absl/strings/strip.h>
#include <fmt/format.h>
#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>
#include "foundation/os/loop.h"
#include "foundation/os/network.h"
#include "program/settings/zoo_tls.h"

namespace witan::server {

namespace {

constexpr Duration kWordTimeout = seconds(10);
constexpr size_t kMaxWordAnswer = 256 << 20;

Result<os::TlsClient> tls_of_word(const WordCommand& command, const config::ConfigSources& sources) {
  config::ZooTls settings;
  bool is_secure = false;
  for (const std::string& property : command.defined) {
    const std::string name(absl::StripPrefix(property.substr(0, property.find('=')), "zookeeper."));
    const std::string value = property.contains('=') ? property.substr(property.find('=') + 1) : "";
    if (name == "client.secure") is_secure = value == "true";
    if (const auto read = settings.read(name, value); !read) return fail(Code::Invalid, name + ": " + read.error());
  }
  config::ZooTls::ReadFile read_file = sources.read_file;
  return is_secure ? settings.client(read_file) : os::TlsClient();
}

class WordExchange final : private env::ConnectionHandler {
 public:
  Result<std::string> run(const os::TlsClient& tls, const env::Address& address, const std::string& word) {
    const auto send = [&](Result<std::unique_ptr<env::Connection>> connection) {
      if (!connection) return end(connection.error());
      connection_ = std::move(*connection);
      connection_->start(*this);
      Chain bytes;
      bytes.append(std::string_view(word));
      connection_->write(std::move(bytes));
      loop_.call_at(loop_.now() + kWordTimeout, [this] { end(fail(Code::Timeout, "the server does not answer")); });
    };
    loop_.post([&] { tls.connect(network_, loop_, address, kWordTimeout, send); });
    loop_.run();
    return outcome_ ? Result<std::string>(answer_) : outcome_.error();
  }

 private:
  void on_bytes(std::string_view bytes) override {
    answer_ += bytes;
    if (answer_.size() > kMaxWordAnswer) end(fail(Code::Exhausted, "the answer is larger than 256 MiB"));
  }
  void on_closed(std::string_view reason) override {
    end(answer_.empty() ? fail(Code::Unavailable, fmt::format("no answer: {}", reason)) : Result<>());
  }
  void end(Result<> outcome) {
    outcome_ = std::move(outcome);
    loop_.stop();
  }

  os::Network network_;
  os::Loop loop_{"word"};
  std::unique_ptr<env::Connection> connection_;
  std::string answer_;
  Result<> outcome_;
};

}  // namespace

Result<std::string> ask_word(const WordCommand& command, const config::ConfigSources& sources) {
  if (command.word.size() != 4) return fail(Code::Invalid, "expected a word of four letters, such as srvr");
  const env::Address address = TRY(env::parse_address(command.address));
  const os::TlsClient tls = TRY(tls_of_word(command, sources));
  return WordExchange().run(tls, address, command.word);
}

}  // namespace witan::server
