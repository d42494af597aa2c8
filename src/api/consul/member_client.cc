#include "api/consul/member_client.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/env/timer.h"

namespace witan::api::consul {
namespace {

constexpr Duration kConnectTimeout = seconds(2);
constexpr size_t kMaxIdleLines = 32;
// Half of the time after which a member closes an idle connection, so that no request crosses that end.
constexpr Duration kLongestIdle = seconds(60);

}  // namespace

std::string member_request(std::string_view method, std::string_view target, std::string_view headers,
                           std::string_view body) {
  return fmt::format("{} {} HTTP/1.1\r\nHost: witan\r\n{}Content-Length: {}\r\n\r\n{}", method, target, headers,
                     body.size(), body);
}

// A token from a URL may contain a line break.
std::string token_header(std::string_view token) {
  if (token.empty()) return "";
  const bool is_plain = std::ranges::all_of(token, absl::ascii_isprint);
  return fmt::format("x-consul-token: {}\r\n", is_plain ? std::string(token) : wire::url_encode(token));
}

std::string node_headers(std::string_view node, std::string_view address) {
  return fmt::format("{}: {}\r\n{}: {}\r\n", kNodeHeader, wire::url_encode(node), kAddressHeader, address);
}

// The server writes the first three itself.
std::string passed_headers(const wire::Http1Answer& answer, std::initializer_list<std::string_view> omitted) {
  std::string lines;
  for (const auto& [name, value] : answer.headers) {
    if (name == "Date" || name == "Content-Length" || name == "Connection") continue;
    if (std::ranges::count(omitted, name) == 0) lines += fmt::format("{}: {}\r\n", name, value);
  }
  return lines;
}

// One connection. Bytes without a request break it.
class MemberClient::Line final : private env::ConnectionHandler {
 public:
  explicit Line(std::unique_ptr<env::Connection> connection) : connection_(std::move(connection)) {
    connection_->start(*this);
    write(Blob(kInternalPreface));
  }

  void write(const Blob& bytes) {
    Chain chain;
    chain.append(bytes);
    connection_->write(std::move(chain));
  }

  env::ConnectionHandler* reader = nullptr;
  bool broken = false;
  Instant idle_since;

 private:
  void on_bytes(std::string_view bytes) override {
    if (reader != nullptr) return reader->on_bytes(bytes);
    broken = true;
  }
  bool on_input_ended() override {
    broken = true;
    return false;
  }
  void on_closed(std::string_view reason) override {
    broken = true;
    if (reader != nullptr) reader->on_closed(reason);
  }

  const std::unique_ptr<env::Connection> connection_;
};

class MemberClient::Call final : public env::Operation, private env::ConnectionHandler {
 public:
  Call(MemberClient& client, Blob request, Done done)
      : client_(client), request_(std::move(request)), done_(std::move(done)), memory_(client.memory_),
        timeout_(client.loop_) {}
  ~Call() override { client_.discard(std::move(line_)); }
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  void start(Duration timeout) {
    timeout_.start(timeout, [this] { fail_with("no answer in time"); });
    if (std::unique_ptr<Line> idle = client_.take_idle()) return send(std::move(idle));
    client_.network_.connect(client_.loop_, client_.address_, std::min(timeout, kConnectTimeout),
                             guard_.wrap([this](Result<std::unique_ptr<env::Connection>> connection) {
                               if (!done_) return;
                               if (!connection) return fail_with(connection.error().message);
                               send(std::make_unique<Line>(std::move(*connection)));
                             }));
  }

 private:
  void send(std::unique_ptr<Line> line) {
    line_ = std::move(line);
    line_->reader = this;
    line_->write(request_);
  }

  void on_bytes(std::string_view bytes) override {
    const Result<bool> complete = decoder_.feed(bytes);
    if (!complete && bytes.contains("cluster key")) {
      return fail_with("the member has a cluster key; name its file in WITAN_CLUSTER_KEY_FILE");
    }
    // An HTTP port refuses the preface.
    if (!complete || (*complete && decoder_.answer().body.starts_with("malformed HTTP request"))) {
      return fail_with(
          "this port does not serve agents; name the peer port (ports.serf_lan) or the etcd port of a "
          "member of this release");
    }
    if (!memory_.resize(decoder_.answer().body.size())) {
      return finish(fail(Code::Exhausted, "rate limit exceeded: large answers use too much memory; ask for less"));
    }
    if (!*complete) return;
    if (decoder_.answer().header("connection") != "close") client_.keep(std::move(line_));
    finish(decoder_.take_answer());
  }
  void on_closed(std::string_view reason) override { fail_with(reason); }

  void fail_with(std::string_view reason) {
    const std::string address = client_.address_.text();
    const std::string message = reason.contains(address) ? std::string(reason) : fmt::format("{}: {}", address, reason);
    finish(fail(line_ ? Code::Unknown : Code::Unavailable, message));
  }
  // The callback may destroy this object.
  void finish(Result<wire::Http1Answer> result) {
    timeout_.cancel();
    client_.discard(std::move(line_));
    std::exchange(done_, nullptr)(std::move(result));
  }

  MemberClient& client_;
  const Blob request_;
  Done done_;                   // null after the result
  std::unique_ptr<Line> line_;  // not null from the sending of the request to the result
  wire::Http1AnswerDecoder decoder_{"GET", SIZE_MAX};
  AnswerShare memory_;
  env::Timer timeout_;
  Guard guard_;
};

MemberClient::MemberClient(env::Loop& loop, env::Network& network, env::Address address, AnswerMemory memory)
    : loop_(loop), network_(network), address_(std::move(address)), memory_(std::move(memory)) {}

// The destructor may run within a callback of one of the lines.
MemberClient::~MemberClient() {
  if (!idle_.empty() || !discarded_.empty()) loop_.post([idle = std::move(idle_), rest = std::move(discarded_)] {});
}

std::unique_ptr<env::Operation> MemberClient::call(const Blob& request, Duration timeout, Done done) {
  auto call = std::make_unique<Call>(*this, request, std::move(done));
  call->start(timeout);
  return call;
}

std::unique_ptr<MemberClient::Line> MemberClient::take_idle() {
  while (!idle_.empty()) {
    std::unique_ptr<Line> line = std::move(idle_.back());
    idle_.pop_back();
    if (!line->broken && loop_.now() - line->idle_since < kLongestIdle) return line;
    discard(std::move(line));
  }
  return nullptr;
}

void MemberClient::keep(std::unique_ptr<Line> line) {
  if (idle_.size() == kMaxIdleLines) return discard(std::move(line));
  line->reader = nullptr;
  line->idle_since = loop_.now();
  idle_.push_back(std::move(line));
}

void MemberClient::discard(std::unique_ptr<Line> line) {
  if (!line) return;
  line->reader = nullptr;
  if (discarded_.empty()) loop_.post(guard_.wrap([this] { discarded_.clear(); }));
  discarded_.push_back(std::move(line));
}

}  // namespace witan::api::consul
