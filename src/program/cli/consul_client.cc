#include "program/cli/consul_client.h"

#include <cstdlib>
#include <memory>
#include <optional>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "foundation/os/input_file.h"
#include "foundation/os/loop.h"
#include "foundation/os/network.h"
#include "foundation/wire/json.h"
#include "foundation/wire/url.h"
#include "program/cli/consul_tls.h"

namespace witan::cli {
namespace {

constexpr size_t kMaxConsulAnswer = size_t{1} << 30;

// Sends bytes on a new connection, and reads until the server closes the connection.
class HttpExchange final : public env::ConnectionHandler {
 public:
  Result<std::string> run(const ConsulClient& client, std::string_view request) {
    request_.append(request);
    loop_.post([&] {
      client.tls.connect(network_, loop_, client.address, client.timeout,
                         [this](auto made) { on_connected(std::move(made)); });
    });
    loop_.call_at(loop_.now() + client.timeout, [this] { end("no answer in time"); });
    const std::stop_callback cancel(client.stop, [this] { loop_.post([this] { end("cancelled"); }); });
    loop_.run();
    if (!error_.empty()) return fail(Code::Unknown, error_);
    return std::move(received_);
  }

 private:
  void on_connected(Result<std::unique_ptr<env::Connection>> made) {
    if (!made) return end(made.error().message);
    connection_ = std::move(*made);
    connection_->start(*this);
    connection_->write(std::move(request_));
  }
  void on_bytes(std::string_view bytes) override {
    if (received_.size() + bytes.size() > kMaxConsulAnswer) return end("the answer is larger than 1 GiB");
    received_ += bytes;
  }
  // In TLS 1.3, a server refuses the certificate of a client after the client's handshake.
  void on_closed(std::string_view reason) override {
    received_.empty() && reason.starts_with("TLS") ? end(reason) : loop_.stop();
  }
  void end(std::string_view error) {
    error_ = error;
    loop_.stop();
  }

  os::Network network_;
  os::Loop loop_{"consul"};
  std::unique_ptr<env::Connection> connection_;
  Chain request_;
  std::string received_;
  std::string error_;
};

// `head` and `name` are in lower case.
std::optional<uint64_t> header_number(const std::string& head, std::string_view name) {
  const std::string start = fmt::format("\r\n{}:", name);
  const size_t at = head.find(start);
  if (at == std::string::npos) return std::nullopt;
  return std::strtoull(head.c_str() + at + start.size(), nullptr, 10);
}

// An answer to HTTP/1.0 has no chunks.
Result<ConsulAnswer> parse_consul_answer(std::string bytes) {
  ConsulAnswer out;
  const size_t end = bytes.find("\r\n\r\n");
  if (end == std::string::npos || !bytes.starts_with("HTTP/1.") || !absl::SimpleAtoi(bytes.substr(9, 3), &out.status)) {
    return fail(Code::Unknown, "the connection ended without an HTTP answer");
  }
  const std::string head = absl::AsciiStrToLower(bytes.substr(0, end));
  out.body = std::move(bytes.erase(0, end + 4));
  out.index = header_number(head, "x-consul-index").value_or(0);
  if (header_number(head, "content-length").value_or(out.body.size()) == out.body.size()) return out;
  return fail(Code::Unknown, "the connection ended before the end of the answer");
}

std::string variable_or(const char* name, const char* fallback) {
  const char* value = std::getenv(name);
  return value == nullptr || *value == '\0' ? fallback : value;
}

// The order of Consul 1.21: flags before variables, and a file before a value.
Result<std::string> read_consul_token(const GoFlags& flags) {
  const bool has_flag = !flags.text("token").empty();
  const std::string file = flags.text("token-file", has_flag ? "" : variable_or("CONSUL_HTTP_TOKEN_FILE", ""));
  if (file.empty()) return has_flag ? flags.text("token") : variable_or("CONSUL_HTTP_TOKEN", "");
  Result<std::string> text = os::read_whole_file(file, 1);
  if (text) text = os::normalize_text(*text);
  if (!text) return fail(Code::Invalid, fmt::format("Error loading token file {}: {}", file, text.error().message));
  return std::string(absl::StripAsciiWhitespace(*text));
}

}  // namespace

ConsulUrl::ConsulUrl(std::string_view path) : text_("/v1/" + wire::url_encode(path, "/")) {}

ConsulUrl& ConsulUrl::with(std::string_view name, std::string_view value) {
  text_ += fmt::format("{}{}={}", text_.contains('?') ? '&' : '?', name, wire::url_encode(value));
  return *this;
}

Result<ConsulClient> ConsulClient::from(const GoFlags& flags) {
  std::string token = TRY(read_consul_token(flags));
  const std::string where = flags.text("http-addr", variable_or("CONSUL_HTTP_ADDR", "127.0.0.1:8500"));
  if (where.starts_with("unix://")) return fail(Code::Invalid, "Unix sockets are not supported: use HOST:PORT");
  ConsulClient out{.datacenter = flags.text("datacenter"), .token = std::move(token), .stale = flags.is_on("stale")};
  if (out.token.find_first_of("\r\n") != std::string::npos) return fail(Code::Invalid, "the token has a line break");
  for (const std::string& one : std::vector<std::string>(absl::StrSplit(where, ','))) {
    out.others.push_back(TRY(env::parse_address(one.starts_with("https://") ? one.substr(8) : one)));
  }
  out.address = out.others.front();
  out.others.erase(out.others.begin());
  out.tls = TRY(read_consul_tls(flags, where));
  return out;
}

Result<ConsulAnswer> ConsulClient::call(std::string_view method, ConsulUrl url, std::string_view body) const {
  if (!datacenter.empty()) url.with("dc", datacenter);
  if (stale) url.with("stale");
  const std::string request =
      fmt::format("{} {} HTTP/1.0\r\nHost: {}\r\n{}Content-Length: {}\r\n\r\n{}", method, url.text(), address.text(),
                  token.empty() ? "" : "X-Consul-Token: " + token + "\r\n", body.size(), body);
  std::string bytes = TRY(HttpExchange().run(*this, request));
  ConsulAnswer answer = TRY(parse_consul_answer(std::move(bytes)));
  if (answer.status == 200) return answer;
  if (answer.status == 404 && method == "GET" && url.text().starts_with("/v1/kv/")) {
    answer.body = "[]";
    return answer;
  }
  absl::StripAsciiWhitespace(&answer.body);
  return fail(answer.status == 404 ? Code::NotFound : Code::Refused,
              fmt::format("Unexpected response code: {} ({})", answer.status, answer.body));
}

Result<KvPairs> ConsulClient::read(const ConsulUrl& url) const {
  const ConsulAnswer answer = TRY(call("GET", url));
  const wire::JsonDocument document(answer.body);
  KvPairs out{.index = answer.index};
  for (const wire::Json in : document.root().items()) {
    KvPair pair{.key = in["Key"].text(),
                .session = in["Session"].text(),
                .flags = in["Flags"].number<uint64_t>(),
                .create_index = in["CreateIndex"].number<uint64_t>(),
                .modify_index = in["ModifyIndex"].number<uint64_t>(),
                .lock_index = in["LockIndex"].number<uint64_t>()};
    if (!absl::Base64Unescape(in["Value"].text(), &pair.value)) return fail(Code::Invalid, "a value is not in base64");
    out.pairs.push_back(std::move(pair));
  }
  TRY(document.check());
  return out;
}

Result<bool> ConsulClient::change(std::string_view method, const ConsulUrl& url, std::string_view body) const {
  return TRY(call(method, url, body)).body.starts_with("true");
}

}  // namespace witan::cli
