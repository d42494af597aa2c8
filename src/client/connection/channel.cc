#include "client/connection/channel.h"

#include <set>
#include <string_view>
#include <utility>

#include "client/connection/grpc_timeout.h"
#include "foundation/base/chain.h"
#include "foundation/base/check.h"
#include "foundation/env/shared_name.h"
#include "foundation/env/tls_rejection.h"

namespace witan::client {
namespace {

constexpr Duration kConnectTimeout = seconds(2);

// etcd's error text from a learner, which serves no clients. The channel connects to another member after this error.
constexpr std::string_view kLearnerError = "etcdserver: rpc not supported for learner";

// HTTP/2's error code of a stream that the server has certainly not processed (RFC 9113, 8.7).
constexpr uint32_t kRefusedStream = 7;

constexpr char kNoAnswerInTime[] = "no answer in time";

// Whether the first bytes of a server are the answer of a TLS port to plain text: an alert (RFC 8446, 5.1), or an error
// page that names HTTPS.
bool demands_tls(std::string_view bytes) {
  if (bytes.starts_with("\x15\x03")) return true;
  const bool is_bad_request = bytes.starts_with("HTTP/1.0 400") || bytes.starts_with("HTTP/1.1 400");
  return is_bad_request && (bytes.contains("https") || bytes.contains("HTTPS"));
}

// A user may name an endpoint twice. A single name counts as several machines, so that one member with a wrong
// certificate does not end a call.
size_t count_machines(const std::vector<env::Address>& endpoints) {
  if (endpoints.size() == 1) return env::attempts_for(endpoints);
  std::set<std::string> texts;
  for (const env::Address& endpoint : endpoints) texts.insert(endpoint.text());
  return texts.size();
}

}  // namespace

Channel::Channel(env::Loop& loop, env::Network& network, Rng rng)
    : loop_(loop), network_(network), rng_(std::move(rng)) {}

Channel::~Channel() {
  for (const auto& [key, call] : calls_) loop_.cancel(call.timer);
  loop_.cancel(keep_alive_timer_);
}

void Channel::set_endpoints(std::vector<env::Address> endpoints, Choice choice) {
  endpoints_ = std::move(endpoints);
  choice_ = choice;
  next_endpoint_ = 0;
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
  end(key, {.outcome = sent ? RpcOutcome::Lost : RpcOutcome::NotSent, .error = kNoAnswerInTime, .message = {}});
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
  if (call.unary) headers.emplace_back("grpc-timeout", grpc_timeout_text(call.deadline - now));
  call.stream =
      call.unary || call.download ? grpc_->call(call.path, call.request, headers) : grpc_->start(call.path, headers);
  started_.emplace(call.stream, key);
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
  if (connection_ != nullptr || connecting_ || shut_down_) return;
  CHECK(!endpoints_.empty(), "the client has no endpoints");
  connecting_ = true;
  endpoint_ =
      endpoints_[choice_ == Choice::InTurn ? next_endpoint_ % endpoints_.size() : rng_.below(endpoints_.size())];
  machine_ = endpoints_.size() == 1 ? std::to_string(next_endpoint_ % count_machines(endpoints_)) : endpoint_.text();
  ++next_endpoint_;
  network_.connect(loop_, endpoint_, kConnectTimeout,
                   guard_.wrap([this, attempt = ++attempt_](Result<std::unique_ptr<env::Connection>> connection) {
                     if (attempt == attempt_) on_connected(std::move(connection));
                   }));
}

void Channel::on_connected(Result<std::unique_ptr<env::Connection>> connection) {
  connecting_ = false;
  if (!connection) {
    const std::string& reason = connection.error().message;
    if (env::is_tls_rejection(reason)) return on_rejected(reason);
    rejections_.on_unreachable(machine_);
    return disconnect(Unsent::Fail, reason);
  }
  answered_ = false;
  connection_ = std::move(*connection);
  grpc_ = std::make_unique<wire::GrpcClientConnection>();
  connection_->start(*this);
  for (auto& [key, call] : calls_) start(key, call);
  flush();
  last_received_ = loop_.now();
  pinged_ = false;
  if (keep_alive_ > Duration(0)) watch_connection();
}

void Channel::on_bytes(std::string_view bytes) {
  if (!answered_) {
    if (demands_tls(bytes)) {
      return on_rejected(env::tls_rejection(endpoint_.text() + ": it requires TLS",
                                            "use a context, or https:// and the authority (cacert)"));
    }
    answered_ = true;
    rejections_.on_accepted();
  }
  last_received_ = loop_.now();
  pinged_ = false;
  received_bytes_ += bytes.size();
  const bool valid = grpc_->on_bytes(bytes);
  if (!valid) on_protocol_error();
  deliver_all();
  if (!valid) return disconnect(Unsent::Retry, "the server violated the protocol");
  flush();
  if (is_leaving()) disconnect_if_finished();
}

// Unary calls may finish on the old connection. Streams are closed, because they would otherwise stay
// open until the server closes the connection.
void Channel::disconnect_if_finished() {
  for (const auto& [key, call] : calls_) {
    if (call.unary && call.started()) return;
  }
  disconnect(Unsent::Retry, leaves_ ? "the client closed the connection" : "the server is stopping");
}

void Channel::watch_connection() {
  const Instant from = pinged_ || calls_.empty() ? loop_.now() : last_received_;
  keep_alive_timer_ = loop_.call_at(from + keep_alive_, [this] { check_connection(); });
}

void Channel::check_connection() {
  keep_alive_timer_ = 0;
  if (loop_.now() - last_received_ >= keep_alive_ && !calls_.empty()) {
    if (pinged_) return disconnect(Unsent::Retry, "the server does not answer");
    pinged_ = true;
    grpc_->ping();
    flush();
  }
  watch_connection();
}

void Channel::on_closed(std::string_view reason) {
  std::string text(reason);
  if (!answered_ && env::is_tls_rejection(text)) return on_rejected(endpoint_.text() + ": " + text);
  // etcd's TLS port closes a plain connection without an answer. So does a proxy whose servers are down.
  if (!answered_ && !connection_->peer().encrypted) text += " before any answer; a port with TLS needs https://";
  deliver_all();
  disconnect(Unsent::Retry, text);
}

void Channel::on_rejected(const std::string& reason) {
  rejections_.on_rejected(machine_, loop_.now());
  const bool is_final = rejections_.are_final(count_machines(endpoints_), loop_.now());
  drop_connection();
  for (const StreamKey key : keys()) {
    end(key, {.outcome = RpcOutcome::NotSent, .error = reason, .message = {}, .rejected = is_final});
  }
}

void Channel::drop_connection() {
  if (connection_ != nullptr && !answered_) rejections_.on_dropped(machine_);
  ++attempt_;
  connecting_ = false;
  leaves_ = false;
  connection_.reset();
  grpc_.reset();
  started_.clear();
  loop_.cancel(std::exchange(keep_alive_timer_, 0));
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
    if (attempt == attempt_) disconnect(Unsent::Retry, "the client closed the connection");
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

// Ends all calls that were sent on the connection. Unsent calls wait for the next connection or fail, depending on
// `unsent`.
void Channel::disconnect(Unsent unsent, const std::string& reason) {
  drop_connection();
  for (const StreamKey key : keys()) {
    const auto found = calls_.find(key);
    if (found == calls_.end()) continue;
    const bool sent = found->second.started();
    if (!sent && unsent == Unsent::Retry && !shut_down_) {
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
  grpc_->forget(call.stream);
  end(key, std::move(result));
}

}  // namespace witan::client
