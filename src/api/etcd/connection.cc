#include "api/etcd/connection.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "api/etcd/gateway/gateway.h"
#include "api/etcd/gateway/routes.h"
#include "api/etcd/handlers.h"
#include "api/etcd/http.h"
#include "api/etcd/page_calls.h"
#include "api/etcd/reads_many.h"
#include "foundation/base/utf8.h"
#include "foundation/wire/http1.h"
#include "services/status/cluster_status.h"
#include "services/status/stall_errors.h"

namespace witan::api::etcd {
namespace {

// Unsent bytes in the socket above which output stays in the session, where it still counts against its stream.
constexpr size_t kSocketHigh = size_t{256} << 10;
// Time for a client to read the remaining output of a connection that is being closed.
constexpr Duration kCloseWithin = seconds(10);
// Time for a new client to complete the HTTP/2 handshake.
constexpr Duration kSpeakWithin = seconds(10);
// Bytes of requests without an answer above which a connection stops reading.
constexpr size_t kMaxUnansweredBytes = size_t{16} << 20;
// The memory of an open call in the connection, in nghttp2 and in its handler, about.
constexpr size_t kBytesOfCall = 1024;

wire::GrpcServerOptions session_options(const Options& options) {
  // The low-water mark is below the watch buffer, so that a watch that stopped at a full buffer is resumed.
  const size_t low_water = std::min(size_t{64} << 10, options.watch_buffer_bytes / 2);
  const size_t max_message = options.max_request_bytes + kMessageOverhead;
  return {.max_message = max_message,
          .max_http1_body = max_json_request(max_message),
          .max_streams = options.max_streams,
          .large_message = env::MemoryBudget::kSmall,
          .low_water = low_water,
          .handshake_timeout = kSpeakWithin};
}

Status above_max_answer(const Chain& message) {
  return {wire::GrpcStatus::ResourceExhausted,
          fmt::format("grpc: trying to send message larger than max ({} vs. {})", message.size(), kMaxAnswer)};
}

// True for the calls by which `witan status` finds the other members, which a learner serves, too.
bool is_inquiry(const wire::GrpcCall& call) {
  return (call.path == "/etcdserverpb.Cluster/MemberList" || call.path == "/etcdserverpb.Auth/Authenticate") &&
         wire::find_metadata(call.metadata, health::kInquiryHeader).has_value();
}

// True for the calls with which a client of etcd resumes its streams after the death of its member. Go's client ends a
// watch for good at "no leader", and reconnects just when our members begin their election. Witan's library, which
// sends no user agent, tries another member instead.
bool resumes_stream(const wire::GrpcCall& call, const Method& method) {
  return (method.open != nullptr || call.path == "/etcdserverpb.Auth/Authenticate") &&
         wire::find_metadata(call.metadata, "user-agent").has_value();
}

}  // namespace

Connection::Connection(Service& service, ConnectionOwner& owner, uint32_t id, std::unique_ptr<env::Connection> socket,
                       PortKind port)
    : service_(service), owner_(owner), id_(id), port_(port), socket_(std::move(socket)),
      session_(session_options(service.options()), *this, service.loop().now()), large_reads_(session_) {}

Connection::~Connection() {
  service_.loop().cancel(timer_);
  gone_ = true;
  session_.on_disconnect();
}

void Connection::start() {
  socket_->start(*this);
  flush();
}

// ---- env::ConnectionHandler ---------------------------------------------------------------------

void Connection::on_bytes(std::string_view bytes) {
  in_turn_ = true;
  received_ = service_.loop().now();
  account_.on_received(bytes.size());
  session_.on_bytes(received_, bytes);
  in_turn_ = false;
  flush();
}

// Unary calls are still answered. Streams and waiting lock calls are cancelled, because the input of a client that died
// ends in the same way, and a dead client must not be granted a lock. For the same reason, writes no longer wait for a
// leader (core P6).
bool Connection::on_input_ended() {
  const Instant now = service_.loop().now();
  input_ended_ = now;
  for (auto& [stream, call] : calls_) call.source.end_input(now, now - call.received);
  if (pages_ != nullptr) pages_->on_input_ended();
  end_streams({wire::GrpcStatus::Cancelled, "the client has ended its side of the connection"});
  close_by_ = std::min(close_by_, now + kCloseWithin);
  flush();
  return true;
}

void Connection::on_closed(std::string_view reason) {
  if (gone_) return;
  gone_ = true;
  service_.log().debug("connection of {}: {}", socket_->peer().remote, reason);
  session_.on_disconnect();
  owner_.closed(id_);
}

void Connection::flush() {
  if (gone_) return;
  in_turn_ = true;
  begin_waiting();
  while (socket_->unsent() < kSocketHigh) {
    if (gateway_ != nullptr) gateway_->resume();
    large_requests_.admit(unanswered_);
    if (!session_.wants_write()) break;
    Chain output = session_.take_output();
    account_.on_written(output.size());
    socket_->write(std::move(output));
  }
  in_turn_ = false;
  ended_.clear();
  reserve_body();
  uncounted_output_ = 0;
  account_.update();
  const bool over = session_.wants_close() || (input_ended_ && session_.open_streams() == 0);
  if (over && !session_.wants_write()) begin_close();
  const bool pause = !session_.wants_read() || has_enough_requests() || body_memory_.is_waiting();
  if (pause != paused_) {
    paused_ = pause;
    socket_->pause_reading(pause);
  }
  arm_timer();
}

size_t Connection::backlog() const {
  const size_t json = gateway_ != nullptr ? gateway_->memory() : 0;
  return socket_->unsent() + session_.memory() + large_reads_.waiting_bytes() + json;
}

MemoryHolder::Buffers Connection::buffers() const {
  const size_t json = gateway_ != nullptr ? gateway_->memory() - gateway_->waiting_answers() : 0;
  const size_t incomplete = session_.input_memory() + json + (pages_ != nullptr ? pages_->memory() : 0);
  const size_t reserved = large_requests_.reserved() + body_memory_.size();
  const bool waits_for_member =
      has_enough_requests() || body_memory_.is_waiting() || (gateway_ != nullptr && gateway_->is_behind());
  // A paused stream waits for the member, and has at most its first window.
  const size_t of_paused = std::min(incomplete, large_requests_.paused() * env::MemoryBudget::kSmall);
  const size_t receiving = std::max(incomplete - of_paused, reserved);
  return {
      .input = of_paused + receiving - reserved + large_reads_.waiting_bytes() + session_.open_streams() * kBytesOfCall,
      .output = unsent() + session_.memory() - session_.input_memory(),
      .awaited = waits_for_member ? 0 : receiving};
}

void Connection::reserve_body() {
  const size_t expected = session_.expected_body();
  if (expected == 0 && (gateway_ == nullptr || !gateway_->is_behind())) return body_memory_.release();
  if (expected <= env::MemoryBudget::kSmall || !body_memory_.is_idle()) return;
  const std::string subject = callers_.subject_of_headers(session_.headers_of_body());
  const std::string_view sender = sender_of(subject, socket_->peer());
  body_memory_.request(service_.accounts().requests(), sender, expected, [this](bool granted) {
    granted ? touched() : evict("no memory for a large request became free in time");
  });
}

// Renewals must not wait behind writes. So their connection continues, and refusal() limits its other calls.
bool Connection::has_enough_requests() const {
  if (unanswered_ <= env::MemoryBudget::kSmall || renewal_streams_ > 0) return false;
  return unanswered_ > kMaxUnansweredBytes || !service_.options().memory.welcomes_requests();
}

void Connection::count_output(size_t bytes, size_t shared) {
  account_.on_shared_output(shared);
  uncounted_output_ += bytes;
  if (uncounted_output_ <= env::MemoryBudget::kSmall) return;
  uncounted_output_ = 0;
  account_.update();
}

// Bytes of answers that are no longer, or not yet, in the session.
size_t Connection::unsent() const {
  return socket_->unsent() + (gateway_ != nullptr ? gateway_->waiting_answers() : 0);
}

void Connection::on_refused(std::string_view why) {
  service_.refusals().add_request(service_.loop().now(), socket_->peer().remote, why);
}

void Connection::begin_close() {
  if (closing_) return;
  closing_ = true;
  const std::string_view why = session_.close_reason();
  service_.log().debug("closing the connection of {}: {}", socket_->peer().remote,
                       why.empty() ? "closed by peer" : why);
  close_by_ = service_.loop().now() + kCloseWithin;
  socket_->close_after_flush();
}

// The timer is only moved to an earlier time: a timer that fires too early costs less than moving it at every request.
void Connection::arm_timer() {
  const Instant wanted = std::min(session_.next_deadline(), close_by_);
  if (wanted >= timer_at_) return;
  service_.loop().cancel(timer_);
  timer_at_ = wanted;
  timer_ = service_.loop().call_at(wanted, [this] { on_timer(); });
}

void Connection::on_timer() {
  timer_ = 0;
  timer_at_ = Instant::never();
  const Instant now = service_.loop().now();
  if (now >= close_by_) return on_closed("the client did not read the remaining output in time");
  in_turn_ = true;
  session_.on_timer(now);
  in_turn_ = false;
  flush();
}

// ---- calls --------------------------------------------------------------------------------------

// The checks run in the order of etcd's interceptors (server/etcdserver/api/v3rpc/interceptor.go).
std::optional<Status> Connection::refusal(const wire::GrpcCall& call, const Method* method, bool require_leader) const {
  if (port_ == PortKind::Probes) {
    return Status{wire::GrpcStatus::Unimplemented, "witan: this port serves only health checks and metrics"};
  }
  if (method == nullptr) return unknown_method(call.path);
  const bool floods =
      renewal_streams_ > 0 && unanswered_ > kMaxUnansweredBytes && !service_.options().memory.welcomes_requests();
  if ((floods || account_.is_overdrawn()) && method->open != lease_keep_alive) return status_of(Error::TooManyRequests);
  const node::View view = service_.client().view();
  if (view.is_plain_learner() && !method->for_learners && !is_inquiry(call)) {
    return status_of(Error::NotSupportedForLearner);
  }
  const auto version = wire::find_metadata(call.metadata, "client-api-version");
  if (version && !is_utf8(*version)) return status_of(Error::InvalidClientVersion);
  if (!require_leader || service_.client().has_working_leader()) return std::nullopt;
  if (service_.expects_leader_soon() && resumes_stream(call, *method)) return std::nullopt;
  return status_of(Error::NoLeader);
}

void Connection::on_call(const wire::GrpcCall& call) {
  const Method* method = find_method(call.path);
  const bool require_leader = wire::find_metadata(call.metadata, "hasleader") == "true";
  if (method != nullptr) call.tag = service_.counts().started(*method, received_);
  if (const auto status = refusal(call, method, require_leader)) {
    if (status->code == wire::GrpcStatus::Unavailable) send_away_if_stalled();
    return send_status(call.stream, *status);
  }
  Call& entry = calls_[call.stream.value];
  entry.method = method;
  if (method->open == lease_keep_alive) ++renewal_streams_;
  entry.require_leader = require_leader;
  entry.inquires_members = method->unary == cluster_member_list && is_inquiry(call);
  const auto user_agent = method->open != nullptr ? wire::find_metadata(call.metadata, "user-agent") : std::nullopt;
  entry.has_user_agent = user_agent.has_value();
  entry.is_of_go = user_agent && user_agent->contains("grpc-go/");
  entry.began = entry.received = received_;
  if (input_ended_) entry.source.half_close(*input_ended_);
  const std::string_view token = token_of_call(call.metadata);
  if (method->gate != Gate::Open && service_.access().may_lag_behind(token)) {
    return admit_after_sync(call.stream, std::string(token));
  }
  admit(call.stream, entry, call.metadata);
}

void Connection::admit(wire::StreamId stream, Call& call, const wire::Metadata& metadata) {
  if (const auto error = callers_.admit(stream, *call.method, metadata)) return finish(stream, status_of(*error));
  if (call.method->open != nullptr) call.handler = call.method->open(service_, CallKey{id_, stream});
  if (call.has_user_agent) call.handler->on_user_agent();
}

void Connection::admit_after_sync(wire::StreamId stream, std::string token) {
  pause_reading(stream, true);
  service_.client().sync(guard_.wrap([this, stream, token = std::move(token)](const auto& /*synced*/) {
    const auto it = calls_.find(stream.value);
    if (it == calls_.end()) return;
    pause_reading(stream, false);
    admit(stream, it->second, {{"token", token}});
  }));
}

wire::PlainCallHandler* Connection::plain_call_handler(const wire::PlainRequest& request) {
  if (port_ != PortKind::Clients) return nullptr;
  if (service_.options().pages != nullptr && is_page_target(request.path)) {
    if (pages_ == nullptr) pages_ = std::make_unique<PageCalls>(service_, id_, socket_->peer());
    return pages_.get();
  }
  if (!service_.options().gateway || !is_gateway_target(request.path)) return nullptr;
  if (gateway_ == nullptr) {
    gateway_ = std::make_unique<Gateway>(Gateway::Parts{.loop = service_.loop(),
                                                        .session = session_,
                                                        .calls = *this,
                                                        .on_output = [this] { touched(); },
                                                        .max_message = session_options(service_.options()).max_message,
                                                        .turns = service_.turns(),
                                                        .sender = remote()});
  }
  return gateway_.get();
}

bool Connection::is_json(wire::StreamId stream) const { return gateway_ != nullptr && gateway_->has(stream); }

std::optional<wire::PlainAnswer> Connection::on_plain_request(const wire::PlainRequest& request) {
  serve_http(service_, CallKey{id_, request.stream}, request);
  return std::nullopt;
}

std::string Connection::date() const { return wire::http_date(service_.loop().wall()); }

void Connection::on_message(wire::StreamId stream, std::string_view message) {
  large_requests_.remove(stream);
  service_.counts().bytes_received += message.size();
  service_.counts().clients.add(received_, client_, message.size());
  const auto it = calls_.find(stream.value);
  if (it == calls_.end()) return;
  if (const auto error = callers_.on_request(stream, message)) return finish(stream, status_of(*error));
  Call& call = it->second;
  call.received = received_;
  if (call.handler != nullptr) return call.handler->on_message(message);
  if (call.has_request) return;
  call.has_request = true;
  const Method* method = call.method;
  if (reads_many(*method, message)) return begin_or_wait(stream, message);
  call.request_bytes = message.size();
  unanswered_ += message.size();
  const UnaryHandler serve = call.inquires_members ? cluster_member_inquiry : method->unary;
  serve(service_, CallKey{id_, stream}, message);
}

// Each paused stream keeps its first window. These windows must not take the memory that their messages wait for.
void Connection::on_large_message(wire::StreamId stream, size_t bytes) {
  const env::MemoryBudget& memory = service_.options().memory;
  if (large_requests_.paused() > 0 && memory.used(env::MemoryUse::Buffers) > memory.capacity() / 2 &&
      memory.is_short()) {
    return resume_large_message(stream, false);
  }
  session_.pause_reading(stream, true);
  large_requests_.add(stream, sender_of(callers_.subject(stream), socket_->peer()), bytes);
}

void Connection::resume_large_message(wire::StreamId stream, bool has_memory) {
  has_memory ? pause_reading(stream, false) : abort(stream, status_of(Error::TooManyRequests));
}

void Connection::begin_or_wait(wire::StreamId stream, std::string_view message) {
  if (large_reads_.may_begin(unsent())) return begin_read(stream, message);
  if (!large_reads_.wait(stream, message)) finish(stream, status_of(Error::TooManyRequests));
}

void Connection::begin_read(wire::StreamId stream, std::string_view message) {
  const Method* method = calls_.at(stream.value).method;
  large_reads_.begin(stream);
  calls_.at(stream.value).request_bytes = message.size();
  unanswered_ += message.size();
  method->unary(service_, CallKey{id_, stream}, message);
}

// Starts large reads that waited for the limit. Reads whose calls have ended meanwhile are dropped.
void Connection::begin_waiting() {
  while (const auto read = large_reads_.take_waiting(unsent())) {
    if (calls_.contains(read->stream.value)) begin_read(read->stream, read->message);
  }
}

void Connection::on_half_close(wire::StreamId stream) {
  const auto it = calls_.find(stream.value);
  if (it == calls_.end()) return;
  if (it->second.handler != nullptr) return it->second.handler->on_half_close();
  if (it->second.has_request) return;
  finish(stream, {wire::GrpcStatus::Internal, "EOF"});  // a unary call without its request
}

void Connection::on_cancel(wire::StreamId stream) {
  large_reads_.on_cancel(stream);
  callers_.end(stream, {wire::GrpcStatus::Cancelled, {}});
  const auto it = calls_.find(stream.value);
  if (it == calls_.end()) return;
  it->second.handler != nullptr ? it->second.handler->on_cancel() : send_away_if_stalled();
  end(stream);
}

void Connection::on_writable(wire::StreamId stream) {
  if (StreamHandler* open = handler(stream)) open->on_writable();
}

StreamHandler* Connection::handler(wire::StreamId stream) {
  const auto it = calls_.find(stream.value);
  return it == calls_.end() ? nullptr : it->second.handler.get();
}

node::Requester Connection::requester(wire::StreamId stream) {
  const auto it = calls_.find(stream.value);
  return it == calls_.end() ? node::RequesterSource::departed() : it->second.source.requester();
}

void Connection::end(wire::StreamId stream) {
  const auto it = calls_.find(stream.value);
  if (it == calls_.end()) return;
  if (it->second.handler != nullptr) {
    ended_.push_back(std::move(it->second.handler));
    touched();
  }
  large_requests_.remove(stream);
  unanswered_ -= it->second.request_bytes;
  if (it->second.method->open == lease_keep_alive) --renewal_streams_;
  calls_.erase(it);
}

template <class Filter>
std::vector<int32_t> Connection::calls_where(Filter matches) const {
  std::vector<int32_t> streams;
  for (const auto& [stream, call] : calls_) {
    if (matches(call)) streams.push_back(stream);
  }
  std::ranges::sort(streams);
  return streams;
}

// The calls that have a handler or wait for one, in order.
std::vector<int32_t> Connection::streams() const {
  return calls_where([](const Call& call) { return call.method->open != nullptr; });
}

void Connection::on_access() {
  for (const int32_t stream : streams()) {
    if (StreamHandler* open = handler(wire::StreamId(stream))) open->on_access();
  }
}

void Connection::try_out() {
  for (const int32_t stream : streams()) {
    if (StreamHandler* open = handler(wire::StreamId(stream))) open->try_out();
  }
}

void Connection::abort(wire::StreamId stream, const Status& status) {
  if (StreamHandler* open = handler(stream)) open->on_cancel();
  finish(stream, status);
}

void Connection::end_streams(const Status& status) {
  for (const int32_t stream : streams()) abort(wire::StreamId(stream), status);
}

// ---- a member without progress ------------------------------------------------------------------

// GOAWAY leaves together with the failure. Otherwise the client would repeat its call here, and wait once more.
//
// A connection that was made during the episode stays at its first failure. Go's client with a list of members always
// comes back, and each new connection restarts its round at a random member. So it could wait here many times in a row.
void Connection::send_away_if_stalled() {
  const node::MemberProgress progress = service_.client().progress();
  if (is_sent_away_ || progress.serves()) return;
  if (accepted_ > progress.episode_began && !std::exchange(has_failed_, true)) return;
  if (!owner_.may_send_away(accepted_)) return;
  is_sent_away_ = true;
  session_.go_away(service_.loop().now());
  touched();
}

// The state ends the unary calls, because only the state knows whether a write has left the member. Without a leader, a
// stream that has not asked for one is no reason to leave, as in etcd.
void Connection::end_unserved_calls() {
  const node::MemberProgress progress = service_.client().progress();
  const Instant limit = progress.gives_up_before(service_.loop().now());
  const auto has_waited = [&](const Call& call) {
    if (call.began >= limit) return false;
    if (!call.method->is_ongoing) return progress.stall == node::Stall::Apply;
    const bool needs_leader = call.require_leader || call.method->open == lease_keep_alive;
    return progress.is_behind() || (progress.stall == node::Stall::NoLeader && needs_leader);
  };
  const auto end_calls = [this](const std::vector<int32_t>& streams) {
    for (const int32_t stream : streams) {
      if (calls_.contains(stream)) abort(wire::StreamId(stream), unserved_status(calls_.at(stream)));
    }
  };
  end_calls(calls_where(has_waited));
  // The streams follow the other calls to the next member. Reads of this member's own state, such as a backup, finish.
  if (is_sent_away_) end_calls(calls_where([](const Call& call) { return call.method->is_ongoing; }));
}

// Go's client ends a watch for good at "no leader", and resumes the watch at another member after any other text. If no
// member has a leader, the refusal of the new stream has the text of etcd.
Status Connection::unserved_status(const Call& call) const {
  if (!call.method->is_ongoing) return status_of(Error::Timeout);
  if (call.require_leader && call.method->streaming && !call.is_of_go) return status_of(Error::NoLeader);
  return {wire::GrpcStatus::Unavailable, health::stall_error(service_.client().progress().stall)};
}

void Connection::stop() {
  session_.go_away(service_.loop().now());
  end_streams(status_of(Error::Stopped));
  touched();
}

// ---- answers ------------------------------------------------------------------------------------

void Connection::touched() {
  if (!in_turn_ && !gone_) owner_.flush_later(id_);
}

void Connection::answer(wire::StreamId stream, const wire::PlainAnswer& answer) {
  session_.answer_plain(stream, answer);
  touched();
}

void Connection::send(wire::StreamId stream, Chain&& message) {
  if (message.size() > kMaxAnswer) return finish(stream, above_max_answer(message));
  service_.counts().bytes_sent += message.size();
  const size_t bytes = message.size();
  const size_t shared = message.shared_size();
  is_json(stream) ? gateway_->send_message(stream, std::move(message))
                  : session_.send_message(stream, std::move(message));
  count_output(bytes, shared);
  touched();
}

void Connection::send_status(wire::StreamId stream, const Status& status) {
  is_json(stream) ? gateway_->finish(stream, status) : session_.finish(stream, status.code, status.text);
}

size_t Connection::pending(wire::StreamId stream) const {
  return is_json(stream) ? gateway_->pending_bytes(stream) : session_.pending_bytes(stream);
}

// After resuming, the next flush() delivers the messages that arrived meanwhile.
void Connection::pause_reading(wire::StreamId stream, bool paused) {
  is_json(stream) ? gateway_->pause_reading(stream, paused) : session_.pause_reading(stream, paused);
  touched();
}

void Connection::finish(wire::StreamId stream, const Status& status) {
  // A call that was cancelled has counted as a failure already.
  if (status.code == wire::GrpcStatus::Unavailable && calls_.contains(stream.value)) send_away_if_stalled();
  large_reads_.on_answer(stream, 0);
  send_status(stream, callers_.end(stream, status));
  end(stream);
  touched();
}

void Connection::reply(wire::StreamId stream, Chain&& message) {
  if (message.size() > kMaxAnswer) return finish(stream, above_max_answer(message));
  large_reads_.on_answer(stream, message.size());
  service_.counts().bytes_sent += message.size();
  callers_.end(stream);
  account_.on_shared_output(message.shared_size());
  if (is_json(stream)) {
    gateway_->send_message(stream, std::move(message));
    gateway_->finish(stream, {});
  } else {
    session_.reply(stream, std::move(message));
  }
  end(stream);
  touched();
}

void Connection::reply(wire::StreamId stream, std::string_view message) {
  if (is_json(stream)) {
    Chain bytes;
    bytes.append(message);
    return reply(stream, std::move(bytes));
  }
  large_reads_.on_answer(stream, message.size());
  service_.counts().bytes_sent += message.size();
  callers_.end(stream);
  session_.reply(stream, message);
  end(stream);
  touched();
}

}  // namespace witan::api::etcd
