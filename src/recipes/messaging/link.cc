#include "recipes/messaging/link.h"

#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "client/connection/grpc_timeout.h"
#include "foundation/base/chain.h"
#include "foundation/base/check.h"

namespace witan::messaging {
namespace {

constexpr Duration kHandshakeTimeout = seconds(2);  // allows for one lost SYN
// A member that is silent during calls gets a ping after one to two intervals, and must answer within the next one.
constexpr Duration kLinkCheckInterval = seconds(5);
constexpr int kIdleChecks = 12;  // a link without calls ends after a minute
// HTTP/2 has 2^31 stream ids, so a busy link is replaced after some hours.
constexpr wire::StreamId kLastStream{1 << 30};
constexpr uint32_t kStreamRefused = 7;  // the server has not processed the stream (RFC 9113, 8.7)

Outcome outcome_of_answer(const wire::GrpcAnswer& answer) {
  if (answer.too_large) {
    return {Fate::Ran, Error{Code::Unknown, fmt::format("sent a reply above the limit of {} bytes", kMaxBody)}};
  }
  const wire::GrpcStatus status = answer.status();
  if (status == wire::GrpcStatus::Ok) {
    CallReply reply;
    if (answer.messages.size() == 1 && decode(answer.messages[0], reply)) return {Fate::Ran, std::string(reply.body)};
    return {Fate::Unknown, Error{Code::Unknown, "sent a reply that does not follow messaging.proto"}};
  }
  if (answer.trailers.contains("grpc-status") || answer.headers.contains("grpc-status")) {
    return outcome_of({status, answer.message()});
  }
  if (answer.reset_code == kStreamRefused) {
    return {Fate::NotRun, Error{Code::Unavailable, "did not accept the call, because it closes the connection"}};
  }
  return {Fate::Unknown, Error{Code::Unknown, "ended the call without a status"}};
}

}  // namespace

Link::Link(env::Loop& loop, env::Network& network, const env::Address& address, Handlers handlers)
    : loop_(loop), address_(address), handlers_(std::move(handlers)),
      grpc_({.keep_headers = false, .max_answer = kMaxMessage}), headers_{{"grpc-timeout", ""}}, timer_(loop),
      flush_(loop, [this] { flush(); }) {
  timer_.start(kHandshakeTimeout, [this] { end("no answer to the handshake"); });
  network.connect(loop, address, kHandshakeTimeout, guard_.wrap([this](Result<std::unique_ptr<env::Connection>> made) {
    if (!ended_) on_connected(std::move(made));
  }));
}

void Link::on_connected(Result<std::unique_ptr<env::Connection>> connection) {
  if (!connection) return end(connection.error().message);
  connection_ = *std::move(connection);
  connection_->start(*this);
  grpc_.ping();
  flush();
}

void Link::send(CallId call, Blob request, Instant deadline) {
  CHECK(accepts_calls(), "a call is sent on a retired link");
  Call& added = calls_.emplace_hint(calls_.end(), call, Call{std::move(request), deadline})->second;
  if (!ready_) return;
  start(call, added);
  // A single call saves a turn of the loop.
  calls_.size() == 1 && !retired_ ? write() : flush_.schedule();
}

void Link::start(CallId id, Call& call) {
  headers_[0].second = client::grpc_timeout_text(call.deadline - loop_.now());
  call.stream = grpc_.call(kCallPath, std::exchange(call.request, {}), headers_);
  streams_.emplace_hint(streams_.end(), call.stream, id);
  if (call.stream >= kLastStream) retired_ = true;
}

bool Link::abandon(CallId call) {
  const auto node = calls_.extract(call);
  CHECK(!node.empty(), "the link has no call {}", call);
  const wire::StreamId stream = node.mapped().stream;
  const bool sent = streams_.erase(stream) > 0;
  // deliver() may be passing on an earlier call of the same turn.
  if (sent) grpc_.answer(stream).closed ? grpc_.forget(stream) : grpc_.abandon(stream);
  abandoned_ = true;
  flush_.schedule();
  return sent;
}

void Link::retire() {
  retired_ = true;
  flush_.schedule();
}

void Link::on_bytes(std::string_view bytes) {
  silent_checks_ = 0;
  pinged_ = abandoned_ = false;
  const bool valid = grpc_.on_bytes(bytes);
  if (grpc_.goaway_code() >= 0) retired_ = true;
  if (!ready_ && valid && grpc_.pings_answered() > 0) {
    ready_ = true;
    timer_.start(kLinkCheckInterval, [this] { check(); });
    for (auto& [id, call] : calls_) start(id, call);
  }
  deliver();
  valid ? flush() : end("the answer breaks the rules of gRPC");
}

void Link::deliver() {
  for (const wire::StreamId stream : grpc_.take_changed()) {
    const auto found = streams_.find(stream);
    if (found == streams_.end()) continue;
    const CallId id = found->second;
    const wire::GrpcAnswer& answer = grpc_.answer(stream);
    if (!answer.closed) continue;
    Outcome outcome = outcome_of_answer(answer);
    grpc_.forget(stream);
    streams_.erase(found);
    calls_.erase(id);
    handlers_.on_outcome(id, std::move(outcome));
  }
}

void Link::write() {
  Chain bytes(grpc_.take_output());
  if (!bytes.empty()) connection_->write(std::move(bytes));
}

void Link::flush() {
  if (connection_ != nullptr) {
    write();
    deliver();  // the calls that a GOAWAY has overtaken end during the output
  }
  if (retired_ && calls_.empty()) end("");
}

void Link::check() {
  ++silent_checks_;
  if (pinged_) return end("no answer to a ping");
  if (calls_.empty() && silent_checks_ > kIdleChecks) return end("");
  timer_.start(kLinkCheckInterval, [this] { check(); });
  if (silent_checks_ < 2 || (calls_.empty() && !abandoned_)) return;
  pinged_ = true;
  grpc_.ping();
  flush();
}

void Link::end(std::string_view reason) {
  if (ended_) return;
  ended_ = true;
  retired_ = true;
  const Error lost{Code::Unknown, fmt::format("may have run the call, but the connection broke: {}", reason)};
  const Error unsent{Code::Unavailable, fmt::format("cannot be reached at {}: {}", address_.text(), reason)};
  timer_.cancel();
  connection_.reset();
  // A callback may abandon other calls.
  while (!calls_.empty()) {
    const auto node = calls_.extract(calls_.begin());
    const bool sent = streams_.erase(node.mapped().stream) > 0;
    handlers_.on_outcome(node.key(), sent ? Outcome{Fate::Unknown, lost} : Outcome{Fate::NotRun, unsent});
  }
  handlers_.on_end();
}

}  // namespace witan::messaging
