#include "api/consul/member_client.h"

#include <algorithm>
#include <functional>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/env/shared_name.h"

namespace witan::api::consul {
namespace {

constexpr Duration kConnectTimeout = seconds(2);
constexpr size_t kMaxIdleConnections = 32;
// One change answers all blocked queries, and their clients ask again at once. So further connections stay for this
// time, which saves the member a handshake for each query.
constexpr Duration kLongestSurplus = seconds(2);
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

Attempt judge_attempt(const Result<wire::Http1Answer>& answer) {
  if (answer) return answer->header(kNotAppliedHeader).empty() ? Attempt::Final : Attempt::NotApplied;
  if (answer.error().code == Code::Exhausted) return Attempt::Final;
  return answer.error().code == Code::Unavailable ? Attempt::NotApplied : Attempt::Unknown;
}

class MemberClient::Call final : public env::Operation {
 public:
  Call(MemberClient& client, Blob request, Duration timeout, http::TimeoutScope scope, Done done)
      : client_(client), target_(client.target_), done_(std::move(done)), memory_(client.memory_),
        exchange_(client.loop_,
                  {.request = std::move(request),
                   .timeout = timeout,
                   .timeout_scope = scope,
                   .has_enough = std::bind_front(&Call::check, this)},
                  std::bind_front(&Call::finish, this)) {}
  ~Call() override { client_.discard(exchange_.take_connection()); }

  http::Exchange& exchange() { return exchange_; }

 private:
  // Charges the memory of the answer, and recognizes the text with which a peer port asks for the cluster key.
  Result<bool> check(std::string_view piece, const wire::Http1Answer& answer) {
    if (answer.status == 0 && !piece.starts_with("HTTP/") && piece.contains("cluster key")) {
      return fail(Code::Unknown, "the member has a cluster key; name its file in WITAN_CLUSTER_KEY_FILE");
    }
    const bool fits = memory_.resize(answer.body.size());
    if (!fits) return fail(Code::Exhausted, "rate limit exceeded: large answers use too much memory; ask for less");
    return false;
  }

  // The result of a call that began before the last change of the client's target does not change the target again.
  void return_connection(const Result<wire::Http1Answer>& answer) {
    std::unique_ptr<http::Connection> connection = exchange_.take_connection();
    const env::Address reached = connection ? env::at_same_machine(target_, connection->peer()) : client_.address_;
    if (target_ == client_.target_ && (answer || !connection)) client_.aim_at(reached);
    if (answer && answer->header("connection") != "close" && reached == client_.target_) {
      client_.keep(std::move(connection));
    } else {
      client_.discard(std::move(connection));
    }
  }

  // Calls done_, which may destroy this object.
  void finish(Result<wire::Http1Answer> answer) {
    // An HTTP port refuses the preface, and other ports answer in another protocol.
    const bool is_wrong_port = answer ? answer->status == 400 && answer->body.starts_with("malformed HTTP request")
                                      : answer.error().code == Code::Invalid;
    if (is_wrong_port) {
      answer = fail(Code::Unknown,
                    "this port does not serve agents; name the peer port (ports.serf_lan) or the etcd port of a "
                    "member of this release");
    }
    return_connection(answer);
    if (!answer && answer.error().code != Code::Exhausted) {
      const std::string address = client_.address_.text();
      if (!answer.error().message.contains(address)) answer.error().message.insert(0, address + ": ");
    }
    std::exchange(done_, nullptr)(std::move(answer));
  }

  MemberClient& client_;
  const env::Address target_;  // of the client, at the start of this call
  Done done_;
  env::MemoryShare memory_;
  http::Exchange exchange_;
};

MemberClient::MemberClient(env::Loop& loop, env::Network& network, env::Address address, env::MemoryBudget memory)
    : loop_(loop), network_(network), address_(std::move(address)), memory_(std::move(memory)) {}

// The destructor may run within a callback of one of the connections.
MemberClient::~MemberClient() {
  if (!idle_.empty() || !discarded_.empty()) loop_.post([idle = std::move(idle_), rest = std::move(discarded_)] {});
}

std::unique_ptr<env::Operation> MemberClient::call(const Blob& request, Duration timeout, Done done,
                                                   http::TimeoutScope scope) {
  std::unique_ptr<http::Connection> idle = take_idle();
  const Blob bytes = idle ? request : Blob(std::string(kInternalPreface).append(request.view()));
  auto call = std::make_unique<Call>(*this, bytes, timeout, scope, std::move(done));
  if (idle) {
    call->exchange().send(std::move(idle));
  } else {
    network_.connect(loop_, target_, std::min(timeout, kConnectTimeout), call->exchange().send_when_connected());
  }
  return call;
}

env::Address MemberClient::machine() const {
  return {env::may_name_several(address_) ? target_.preferred : address_.host, address_.port};
}

std::unique_ptr<http::Connection> MemberClient::take_idle() {
  while (!idle_.empty()) {
    Idle last = std::move(idle_.back());
    idle_.pop_back();
    if (last.connection->is_reusable() && loop_.now() - last.since < kLongestIdle) return std::move(last.connection);
    discard(std::move(last.connection));
  }
  return nullptr;
}

void MemberClient::aim_at(env::Address target) {
  if (target == target_) return;
  target_ = std::move(target);
  for (Idle& idle : std::exchange(idle_, {})) discard(std::move(idle.connection));
}

void MemberClient::keep(std::unique_ptr<http::Connection> connection) {
  idle_.push_back({std::move(connection), loop_.now()});
  if (idle_.size() == kMaxIdleConnections + 1) trim_idle();
}

void MemberClient::trim_idle() {
  size_t closed = 0;
  for (; idle_.size() - closed > kMaxIdleConnections && loop_.now() - idle_[closed].since >= kLongestSurplus;
       ++closed) {
    discard(std::move(idle_[closed].connection));
  }
  idle_.erase(idle_.begin(), idle_.begin() + static_cast<ptrdiff_t>(closed));
  if (idle_.size() > kMaxIdleConnections) trim_timer_.start(kLongestSurplus, [this] { trim_idle(); });
}

void MemberClient::discard(std::unique_ptr<http::Connection> connection) {
  if (!connection) return;
  if (discarded_.empty()) loop_.post(guard_.wrap([this] { discarded_.clear(); }));
  discarded_.push_back(std::move(connection));
}

}  // namespace witan::api::consul
