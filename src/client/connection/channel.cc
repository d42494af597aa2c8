#include "client/connection/channel.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "client/connection/grpc_timeout.h"
#include "foundation/base/chain.h"

namespace witan::client {
namespace {

// A timer that is so late shows that the process was paused, or that a callback has blocked the loop.
constexpr Duration kLateTimer = milliseconds(250);

// etcd's error text from a learner, which serves no clients. The channel connects to another member after this error.
constexpr std::string_view kLearnerError = "etcdserver: rpc not supported for learner";

// HTTP/2's error code of a stream that the server has certainly not processed (RFC 9113, 8.7).
constexpr uint32_t kRefusedStream = 7;

constexpr char kNoAnswerInTime[] = "no answer in time";

}  // namespace

Channel::Channel(env::Loop& loop, env::Network& network, Rng rng)
    : loop_(loop), connector_(loop, network, std::move(rng), *this) {}

Channel::~Channel() {
  for (const auto& [key, call] : calls_) loop_.cancel(call.timer);
  loop_.cancel(keep_alive_timer_);
}

void Channel::set_endpoints(std::vector<env::Address> endpoints, Choice choice) {
  connector_.set_endpoints(std::move(endpoints), choice);
}

std::string Channel::with_problem(std::string error) const {
  if (!connector_.problem().empty()) error += ": " + connector_.problem();
  return error;
}

// ---- Calls --------------------------------------------------------------------------------------

Channel::StreamKey Channel::add(Call call) {
  const StreamKey key = ++last_key_;
  call.headers.insert(call.headers.begin(), common_headers_.begin(), common_headers_.end());
  calls_.emplace(key, std::move(call));
  loop_.post(guard_.wrap([this, key] {
    const auto found = calls_.find(key);
    if (found == calls_.end()) return;
    if (connection_ == nullptr) return connect();
    if (is_leaving()) return;  // the call starts on the next connection
    start(key, found->second);
    flush();
  }));
  return key;
}

void Channel::call(std::string path, std::string request, Duration timeout, Function<void(RpcResult)> done,
                   Headers headers) {
  const Instant deadline = loop_.now() + timeout;
  const StreamKey key = add(Call{.path = std::move(path),
                                 .request = std::move(request),
                                 .headers = std::move(headers),
                                 .deadline = deadline,
                                 .unary = true,
                                 .on_message = {},
                                 .done = std::move(done)});
  start_timer(key, timeout);
}

void Channel::start_timer(StreamKey key, Duration timeout) {
  calls_.at(key).timer = loop_.call_at(loop_.now() + timeout, [this, key, timeout, received = received_bytes_] {
    const bool waits_longer = extends_timeouts_ && calls_.at(key).started() && is_receiving_since(received);
    waits_longer ? start_timer(key, timeout) : on_timeout(key);
  });
}

bool Channel::is_receiving_since(uint64_t received_bytes) const {
  constexpr uint64_t kTlsRecord = 16 << 10;
  return received_bytes_ - received_bytes >= kTlsRecord;
}

void Channel::on_timeout(StreamKey key) {
  Call& call = calls_.at(key);
  call.timer = 0;
  const bool sent = call.started();
  if (sent) grpc_->abandon(call.stream);
  end(key, {.outcome = sent ? RpcOutcome::Lost : RpcOutcome::NotSent,
            .error = with_problem(kNoAnswerInTime),
            .message = {}});
  flush();
  if (is_leaving()) disconnect_if_finished();
}

Channel::StreamKey Channel::open(std::string path, Function<void(std::string_view)> on_message,
                                 Function<void(RpcResult)> on_end, Headers headers) {
  return add(Call{.path = std::move(path),
                  .request = {},
                  .headers = std::move(headers),
                  .unary = false,
                  .on_message = std::move(on_message),
                  .done = std::move(on_end)});
}

Channel::StreamKey Channel::open_download(std::string path, std::string request,
                                          Function<void(std::string_view)> on_message,
                                          Function<void(RpcResult)> on_end) {
  return add(Call{.path = std::move(path),
                  .request = std::move(request),
                  .unary = false,
                  .download = true,
                  .on_message = std::move(on_message),
                  .done = std::move(on_end)});
}

void Channel::send(StreamKey key, std::string message) {
  loop_.post(guard_.wrap([this, key, message = std::move(message)] {
    const auto found = calls_.find(key);
    if (found == calls_.end()) return;
    if (!found->second.started()) return found->second.queued.push_back(message);
    grpc_->send(found->second.stream, message);
    flush();
  }));
}

void Channel::close(StreamKey key) {
  const auto found = calls_.find(key);
  if (found == calls_.end()) return;
  // disconnect() runs callbacks, which may close streams of the connection that is already gone.
  if (grpc_ != nullptr && found->second.started()) {
    grpc_->abandon(found->second.stream);
    started_.erase(found->second.stream);
  }
  calls_.erase(found);
  loop_.post(guard_.wrap([this] { flush(); }));
}

void Channel::start(StreamKey key, Call& call) {
  if (call.started()) return;
  const Instant now = loop_.now();
  // The timer of the call is due, for example after a pause of the process.
  if (now >= call.deadline) return;
  Headers headers = std::move(call.headers);
  // At the deadline, the server would reset a call whose answer still waits for the link.
  if (call.unary && !extends_timeouts_) headers.emplace_back("grpc-timeout", grpc_timeout_text(call.deadline - now));
  call.stream =
      call.unary || call.download ? grpc_->call(call.path, call.request, headers) : grpc_->start(call.path, headers);
  call.sent = now;
  started_.emplace(call.stream, key);
  if (call.unary) check_connection_by(now + PingSchedule::kEarliestPing);
  for (const std::string& message : std::exchange(call.queued, {})) grpc_->send(call.stream, message);
}

void Channel::end(StreamKey key, RpcResult result) {
  auto node = calls_.extract(key);
  if (node.empty()) return;
  loop_.cancel(node.mapped().timer);
  started_.erase(node.mapped().stream);
  if (result.error == kLearnerError) reconnect();
  node.mapped().done(std::move(result));
}

// Returns a copy, because callbacks add and remove calls.
std::vector<Channel::StreamKey> Channel::keys() const {
  std::vector<StreamKey> keys;
  for (const auto& [key, call] : calls_) keys.push_back(key);
  return keys;
}

// ---- The connection -----------------------------------------------------------------------------

void Channel::connect() {
  if (connector_.is_active() || shut_down_) return;
  ++attempt_;
  connector_.start();
}

void Channel::on_connected(std::unique_ptr<env::Connection> connection,
                           std::unique_ptr<wire::GrpcClientConnection> grpc) {
  connection_ = std::move(connection);
  grpc_ = std::move(grpc);
  pings_.begin(keep_alive_, connector_.has_choice(), loop_.now());
  check_connection_by(loop_.now() + keep_alive_);
  for (auto& [key, call] : calls_) start(key, call);
  flush();
}

void Channel::on_not_connected(const std::string& reason, bool is_final) {
  drop_connection();
  for (const StreamKey key : keys()) {
    end(key, {.outcome = RpcOutcome::NotSent, .error = reason, .message = {}, .rejected = is_final});
  }
}

void Channel::on_bytes(std::string_view bytes) {
  pings_.on_bytes(loop_.now());
  received_bytes_ += bytes.size();
  const bool valid = grpc_->on_bytes(bytes);
  if (!valid) on_protocol_error();
  deliver_all();
  if (!valid) return disconnect("the server violated the protocol");
  flush();
  if (is_leaving()) disconnect_if_finished();
}

// Unary calls may finish on the old connection. Streams are closed, because they would otherwise stay
// open until the server closes the connection.
void Channel::disconnect_if_finished() {
  for (const auto& [key, call] : calls_) {
    if (call.unary && call.started()) return;
  }
  disconnect(leaves_ ? "the client closed the connection" : "the server is stopping");
}

void Channel::check_connection_by(Instant when) {
  if (keep_alive_ == Duration::zero() || next_check_ <= when) return;
  loop_.cancel(keep_alive_timer_);
  next_check_ = when;
  keep_alive_timer_ = loop_.call_at(when, [this] { check_connection(); });
}

PingSchedule::OpenCalls Channel::open_calls() const {
  PingSchedule::OpenCalls open;
  for (const auto& [key, call] : calls_) {
    open.has_download |= call.download;
    if (!call.unary || !call.started()) continue;
    open.oldest_request = std::min(open.oldest_request.value_or(call.sent), call.sent);
    open.request_bytes += call.request.size();
  }
  return open;
}

void Channel::check_connection() {
  const Instant now = loop_.now();
  const bool is_late = now - next_check_ >= kLateTimer;
  keep_alive_timer_ = 0;
  next_check_ = Instant::never();
  // Servers reject pings without an open call.
  if (calls_.empty()) return check_connection_by(now + keep_alive_);
  const PingSchedule::OpenCalls open = open_calls();
  if (now < pings_.due(open)) return check_connection_by(pings_.due(open));
  if (!pings_.awaits_answer()) {
    pings_.on_ping(open, now);
    grpc_->ping();
    flush();
  } else if (is_late) {
    pings_.on_pause(now);
  } else {
    pings_.on_timeout(now);
    return disconnect("the server does not answer");
  }
  // The next ping can be due before the end of this wait, if the answer comes at once.
  check_connection_by(std::min(pings_.due(open), now + keep_alive_));
}

void Channel::on_closed(std::string_view reason) {
  const std::string text(reason);
  deliver_all();
  disconnect(text);
}

void Channel::drop_connection() {
  ++attempt_;
  leaves_ = false;
  connection_.reset();
  grpc_.reset();
  connector_.drop();
  started_.clear();
  loop_.cancel(std::exchange(keep_alive_timer_, 0));
  next_check_ = Instant::never();
}

void Channel::flush() {
  if (connection_ == nullptr) return;
  const std::string bytes = grpc_->take_output();
  if (bytes.empty()) return;
  Chain chain;
  chain.append(bytes);
  connection_->write(std::move(chain));
}

void Channel::reconnect() {
  loop_.post(guard_.wrap([this, attempt = attempt_] {
    if (attempt == attempt_) disconnect("the client closed the connection");
  }));
}

void Channel::leave() {
  leaves_ = connected();
  loop_.post(guard_.wrap([this] {
    if (is_leaving()) disconnect_if_finished();
  }));
}

void Channel::shut_down() {
  shut_down_ = true;
  reconnect();
}

// Ends all calls that were sent on the connection. Unsent calls wait for the next connection.
void Channel::disconnect(const std::string& reason) {
  drop_connection();
  for (const StreamKey key : keys()) {
    const auto found = calls_.find(key);
    if (found == calls_.end()) continue;
    const bool sent = found->second.started();
    if (!sent && !shut_down_) {
      loop_.post(guard_.wrap([this] { connect(); }));
    } else {
      end(key, {.outcome = sent ? RpcOutcome::Lost : RpcOutcome::NotSent, .error = reason, .message = {}});
    }
  }
}

// ---- Answers ------------------------------------------------------------------------------------

void Channel::deliver_all() {
  for (const wire::StreamId stream : grpc_->take_changed()) {
    const auto found = started_.find(stream);
    if (found != started_.end()) deliver(found->second);
  }
}

void Channel::deliver(StreamKey key) {
  Call& call = calls_.at(key);
  const auto messages = call.unary ? std::vector<std::string>() : grpc_->take_messages(call.stream);
  messages.empty() ? pings_.on_response() : pings_.on_stream_message();
  check_connection_by(loop_.now() + PingSchedule::kEarliestPing);
  for (const std::string& message : messages) {
    // The callback may close the stream, which destroys `call`.
    auto on_message = std::move(call.on_message);
    on_message(message);
    if (!calls_.contains(key)) return;
    call.on_message = std::move(on_message);
  }
  const wire::GrpcAnswer& answer = grpc_->answer(call.stream);
  if (!answer.closed) return;
  RpcResult result{.outcome = RpcOutcome::Answered,
                   .status = answer.status(),
                   .error = answer.message(),
                   .message = answer.messages.empty() ? std::string() : answer.messages.back()};
  // The outcome of a stream that was reset without a status is unknown.
  if (!answer.trailers.contains("grpc-status") && !answer.headers.contains("grpc-status")) {
    result.outcome = answer.reset_code == kRefusedStream ? RpcOutcome::NotSent : RpcOutcome::Lost;
    if (result.error.empty()) result.error = "the server closed the stream";
  }
  // The server's timer for grpc-timeout can run before the timer of the call.
  if (result.status == wire::GrpcStatus::DeadlineExceeded) result = {.error = kNoAnswerInTime, .message = {}};
  if (result.ok()) connector_.on_served();
  grpc_->forget(call.stream);
  end(key, std::move(result));
}

}  // namespace witan::client
