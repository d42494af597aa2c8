// GrpcServerConnection's calls: requests, messages and flow control.
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/wire/grpc_server_session.h"

namespace witan::wire {
namespace {

constexpr Duration kRapidReset = milliseconds(100);  // a reset of a younger stream counts as rapid

// Returns never() if adding `timeout` to `now` would overflow.
Instant deadline_after(Instant now, Duration timeout) {
  return timeout.count() >= Instant::never().ns - std::max<int64_t>(now.ns, 0) ? Instant::never() : now + timeout;
}

struct CallRefusal {
  GrpcStatus status;
  std::string message;
};

// Checks the headers of a call, and sets `deadline` to that of the call.
std::optional<CallRefusal> refusal_of(const GrpcRequestHead& head, Instant now, Instant& deadline) {
  if (head.timeout()) {
    const std::optional<Duration> timeout = parse_grpc_timeout(*head.timeout());
    if (!timeout) {
      return CallRefusal{GrpcStatus::Internal, fmt::format("malformed grpc-timeout: \"{}\"", *head.timeout())};
    }
    if (*timeout <= Duration::zero()) return CallRefusal{GrpcStatus::DeadlineExceeded, "context deadline exceeded"};
    deadline = deadline_after(now, *timeout);
  }
  if (head.encoding().empty() || head.encoding() == "identity" || head.encoding() == "gzip") return std::nullopt;
  return CallRefusal{GrpcStatus::Unimplemented,
                     fmt::format("grpc: Decompressor is not installed for grpc-encoding \"{}\"", head.encoding())};
}

}  // namespace

ServerStream* GrpcServerConnection::Session::find(StreamId id) const {
  if (phase_ != Phase::Http2) return nullptr;
  return static_cast<ServerStream*>(nghttp2_session_get_stream_user_data(http2_, id.value));
}

// ---- requests -----------------------------------------------------------------------------------

void GrpcServerConnection::Session::on_request(StreamId id, bool end_stream) {
  if (terminated_) return;
  if (const std::string_view fault = head_.fault(); !fault.empty()) {
    nghttp2_submit_rst_stream(http2_, NGHTTP2_FLAG_NONE, id.value, NGHTTP2_PROTOCOL_ERROR);
    return handler_.on_refused(fault);
  }
  ServerStream& s = streams_.open(id, now_);
  nghttp2_session_set_stream_user_data(http2_, id.value, &s);
  if (!head_.is_grpc()) return on_plain_request(id, s, end_stream);

  // The handler does not learn of a call that is refused because of its headers.
  Instant deadline = Instant::never();
  if (const std::optional<CallRefusal> refusal = refusal_of(head_, now_, deadline)) {
    if (refusal->status != GrpcStatus::DeadlineExceeded)
      handler_.on_refused("its grpc-timeout or grpc-encoding is unknown");
    return end_call(s, refusal->status, refusal->message);
  }
  streams_.set_deadline(s, deadline);
  s.gzip = head_.encoding() == "gzip";
  handler_.on_call(GrpcCall{id, head_.path(), head_.authority(), head_.metadata(), deadline, s.tag});
  if (end_stream) on_end_of_input(s);
}

void GrpcServerConnection::Session::on_plain_request(StreamId id, ServerStream& s, bool end_stream) {
  s.plain = true;
  s.head = head_.method() == "HEAD";
  s.client_done = end_stream;
  PlainRequest request{id, head_.method(), head_.path(), head_.content_type(), head_.metadata()};
  if (!head_.authority().empty()) request.headers.emplace(request.headers.begin(), "host", head_.authority());
  if (head_.timeout()) request.headers.emplace_back("grpc-timeout", *head_.timeout());
  s.plain_call = handler_.plain_call_handler(request);
  if (s.plain_call != nullptr) {
    s.plain_call->on_call(request);
    if (end_stream) on_end_of_input(s);
    return;
  }
  s.ended = true;
  if (const auto answer = handler_.on_plain_request(request)) send_plain(s, *answer);
}

void GrpcServerConnection::Session::answer_plain(StreamId id, const PlainAnswer& answer) {
  if (phase_ == Phase::Http1) {
    http1_->answer(now_, id, answer);
    end_after_last_http1_response();
  } else if (ServerStream* s = find(id); s != nullptr && s->plain && !s->headers_sent) {
    send_plain(*s, answer);
  }
}

void GrpcServerConnection::Session::send_plain(ServerStream& s, const PlainAnswer& answer) {
  s.ended = s.finishing = !answer.continues;
  if (s.ended) drop_input(s);
  if (!s.head) s.output.append(answer.body);
  on_queued(s, s.output.size());
  submit_plain(s, answer);
}

void GrpcServerConnection::Session::on_queued(ServerStream& s, size_t bytes) {
  queued_ += bytes;
  if (s.output.size() > options_.low_water) s.above_low_water = true;
  if (queued_ > options_.max_queued) holds_input_ = true;
}

// ---- messages of the client ---------------------------------------------------------------------

void GrpcServerConnection::Session::on_data(ServerStream* s, StreamId id, std::string_view bytes, bool end_stream) {
  // The connection's window is returned at once, so that a stream that is not read does not stop the others. Only a
  // client that does not read its responses is stopped as a whole, by the connection's window.
  if (holds_input_) {
    unreturned_window_ += bytes.size();
  } else {
    nghttp2_session_consume_connection(http2_, bytes.size());
  }
  if (s == nullptr || s->ended || terminated_) {
    if (!end_stream) nghttp2_session_consume_stream(http2_, id.value, bytes.size());
    return;
  }
  if (s->paused || holds_input_) {
    s->input.hold(bytes);
    s->unreturned_window += bytes.size();
    unfinished_ += bytes.size();
    if (holds_input_) hold_input(*s);
  } else {
    if (!end_stream) nghttp2_session_consume_stream(http2_, id.value, bytes.size());
    deliver_messages(*s, bytes);
  }
  if (unfinished_ > options_.max_unfinished && s->input.buffered() > 0) {
    fail_call(*s, GrpcStatus::ResourceExhausted, "too many bytes of unfinished messages on one connection");
  }
}

// Passes the complete messages in the stored input and `bytes` to the handler, until the handler stops the stream.
void GrpcServerConnection::Session::deliver_messages(ServerStream& s, std::string_view bytes) {
  if (s.plain) return deliver_body(s, bytes);
  deliver_frames(s, bytes);
  while (s.gzip && starts_compressed(s)) {
    const bool expanded = expand_message(s);
    if (!expanded) return;
    deliver_frames(s, {});
  }
}

void GrpcServerConnection::Session::deliver_frames(ServerStream& s, std::string_view bytes) {
  const size_t before = s.input.buffered();
  delivering_ = &s;
  const auto verdict = s.input.feed(bytes, options_.max_message, [&](std::string_view message) {
    s.large_reported = false;
    handler_.on_message(s.id, message);
    return !s.ended && !s.paused && !holds_input_;
  });
  delivering_ = nullptr;
  unfinished_ += s.input.buffered() - before;  // unsigned: the sum is right even if the buffer shrank
  if (s.ended) return drop_input(s);
  if (holds_input_ && s.input.buffered() > 0) hold_input(s);
  switch (verdict) {
    case GrpcDeframer::Verdict::Ok: return await_message(s);
    case GrpcDeframer::Verdict::TooLarge:
      return fail_call(
          s, GrpcStatus::ResourceExhausted,
          fmt::format("grpc: received message larger than max ({} vs. {})", s.input.declared(), options_.max_message));
    case GrpcDeframer::Verdict::Compressed:
      if (s.gzip) return;
      return fail_call(s, GrpcStatus::Internal, "grpc: compressed flag set with identity or empty encoding");
    case GrpcDeframer::Verdict::BadFlag:
      return fail_call(s, GrpcStatus::Internal,
                       fmt::format("grpc: received unexpected payload format {}", s.input.flag()));
  }
}

void GrpcServerConnection::Session::await_message(ServerStream& s) {
  if (options_.large_message == 0 || s.paused || holds_input_) return;
  if (s.input.buffered() < kGrpcPrefix || s.input.declared() <= options_.large_message) return;
  if (!s.large_reported) {
    s.large_reported = true;
    handler_.on_large_message(s.id, s.gzip ? options_.max_message : s.input.declared());
    if (s.ended || s.paused) return;
  }
  s.input.expect_message();
  nghttp2_session_set_local_window_size(http2_, NGHTTP2_FLAG_NONE, s.id.value,
                                        static_cast<int32_t>(options_.stream_window));
}

void GrpcServerConnection::Session::deliver_body(ServerStream& s, std::string_view bytes) {
  unfinished_ -= s.input.buffered();
  const std::string body = s.input.take().append(bytes);
  if (!body.empty()) s.plain_call->on_body(s.id, body);
}

void GrpcServerConnection::Session::on_end_of_input(ServerStream& s) {
  s.client_done = true;
  if (s.ended || s.paused || s.held || s.half_close_reported) return;
  if (s.plain && s.input.buffered() > 0) return;  // the stream has resumed, and gets its held bytes first
  if (s.input.buffered() > 0) return fail_call(s, GrpcStatus::Internal, "unexpected EOF");
  s.half_close_reported = true;
  s.plain ? s.plain_call->on_body_end(s.id) : handler_.on_half_close(s.id);
}

void GrpcServerConnection::Session::drop_input(ServerStream& s) {
  unfinished_ -= s.input.buffered();
  s.input.clear();
  return_window(s);
}

// Returns the flow-control window of the bytes that were received while the input of the stream was stopped.
void GrpcServerConnection::Session::return_window(ServerStream& s) {
  const size_t n = std::exchange(s.unreturned_window, 0);
  if (n > 0 && !s.client_done) nghttp2_session_consume_stream(http2_, s.id.value, n);
}

// ---- stopping and resuming the input ------------------------------------------------------------

void GrpcServerConnection::Session::pause_reading(StreamId id, bool paused) {
  ServerStream* s = find(id);
  if (s == nullptr || s->ended || s->paused == paused) return;
  s->paused = paused;
  if (!paused) resumed_.push_back(id);
}

void GrpcServerConnection::Session::hold_input(ServerStream& s) {
  if (!std::exchange(s.held, true)) held_.push_back(s.id);
}

// True if the client has read enough responses, so that its held messages can be delivered.
bool GrpcServerConnection::Session::can_release_input() const {
  return holds_input_ && queued_ <= options_.max_queued / 2;
}

void GrpcServerConnection::Session::release_input() {
  holds_input_ = false;
  nghttp2_session_consume_connection(http2_, std::exchange(unreturned_window_, 0));
  for (const StreamId id : std::exchange(held_, {})) {
    if (ServerStream* s = find(id)) {
      s->held = false;
      resumed_.push_back(id);
    }
  }
}

// Returns whether there were any callbacks.
bool GrpcServerConnection::Session::run_delayed_callbacks() {
  if (can_release_input()) release_input();
  if (resumed_.empty() && writable_.empty()) return false;
  for (const StreamId id : std::exchange(resumed_, {})) {
    ServerStream* s = find(id);
    if (s == nullptr || s->ended || s->paused || s->held) continue;
    if (holds_input_) {
      hold_input(*s);
      continue;
    }
    return_window(*s);
    deliver_messages(*s, {});
    if (s->client_done) on_end_of_input(*s);
  }
  for (const StreamId id : std::exchange(writable_, {})) {
    ServerStream* s = find(id);
    if (s == nullptr) continue;
    s->writable_queued = false;
    // A stream that has just resumed may have filled its queue again. Then on_writable is called when the queue drains
    // the next time.
    if (s->ended || s->above_low_water) continue;
    s->plain ? s->plain_call->on_writable(id) : handler_.on_writable(id);
  }
  return true;
}

// ---- messages of the server ---------------------------------------------------------------------

template <class Message>
void GrpcServerConnection::Session::send_message(StreamId id, Message&& message) {
  if (phase_ == Phase::Http1) {
    Chain bytes;
    bytes.append(std::forward<Message>(message));
    return http1_->send(id, std::move(bytes));
  }
  ServerStream* s = find(id);
  if (s == nullptr || s->ended) return;
  const size_t before = s->output.size();
  if (!s->plain) {
    std::array<char, kGrpcPrefix> prefix{};
    CHECK(message.size() <= UINT32_MAX, "a gRPC message of {} bytes; the limit is 4 GiB", message.size());
    write_grpc_prefix(prefix.data(), static_cast<uint32_t>(message.size()));
    s->output.append(std::string_view(prefix.data(), prefix.size()));
  }
  s->output.append(std::forward<Message>(message));
  on_queued(*s, s->output.size() - before);
  if (s->headers_sent) {
    resume_output(*s);
  } else {
    submit_headers(*s);
  }
}
template void GrpcServerConnection::Session::send_message(StreamId, Chain&&);
template void GrpcServerConnection::Session::send_message(StreamId, std::string_view&);

size_t GrpcServerConnection::Session::pending_bytes(StreamId id) const {
  if (phase_ == Phase::Http1) return http1_->pending(id);
  const ServerStream* s = find(id);
  return s == nullptr ? 0 : s->output.size();
}

void GrpcServerConnection::Session::on_output_taken(ServerStream& s, size_t bytes) {
  queued_ -= bytes;
  if (!s.above_low_water || s.output.size() > options_.low_water) return;
  s.above_low_water = false;
  if (!s.ended && !std::exchange(s.writable_queued, true)) writable_.push_back(s.id);
}

// ---- the end of a call --------------------------------------------------------------------------

void GrpcServerConnection::Session::finish(StreamId id, GrpcStatus status, std::string_view message) {
  if (phase_ == Phase::Http1) {
    http1_->finish(now_, id);
    return end_after_last_http1_response();
  }
  ServerStream* s = find(id);
  if (s == nullptr || s->ended) return;
  end_call(*s, status, message);
  if (s != delivering_) drop_input(*s);  // otherwise deliver_messages() does it
}

void GrpcServerConnection::Session::end_call(ServerStream& s, GrpcStatus status, std::string_view message) {
  // The only failure of a plain call here is that of too much held input.
  if (s.plain && !s.headers_sent) return send_plain(s, {.status = 429, .body = std::string(message)});
  report_end(s, status);
  s.ended = true;
  s.finishing = true;
  s.status = status;
  percent_encode(message, s.status_message);
  if (s.headers_sent) {
    resume_output(s);
  } else {
    submit_error(s);
  }
}

void GrpcServerConnection::Session::fail_call(ServerStream& s, GrpcStatus status, std::string_view message) {
  if (status != GrpcStatus::DeadlineExceeded) handler_.on_refused(message);
  end_call(s, status, message);
  drop_input(s);
  report_cancel(s);
}

// Ends a call whose deadline has passed. Queued output cannot be removed between frames, so a stream that has some is
// reset.
void GrpcServerConnection::Session::expire_call(ServerStream& s) {
  const bool already_ended = s.ended;
  if (s.output.empty() && !already_ended) {
    return fail_call(s, GrpcStatus::DeadlineExceeded, "context deadline exceeded");
  }
  report_end(s, GrpcStatus::DeadlineExceeded);
  s.ended = true;
  nghttp2_submit_rst_stream(http2_, NGHTTP2_FLAG_NONE, s.id.value, NGHTTP2_CANCEL);
  if (!already_ended) report_cancel(s);
}

void GrpcServerConnection::Session::report_cancel(ServerStream& s) {
  s.plain ? s.plain_call->on_cancel(s.id) : handler_.on_cancel(s.id);
}

void GrpcServerConnection::Session::report_end(ServerStream& s, GrpcStatus status) {
  if (s.tag != 0) handler_.on_ended(std::exchange(s.tag, 0), status);
}

void GrpcServerConnection::Session::on_stream_closed(ServerStream* s, uint32_t error_code) {
  const bool long_lived = s != nullptr && now_ - s->opened >= kRapidReset;
  if (s != nullptr) {
    report_end(*s, GrpcStatus::Cancelled);
    if (!std::exchange(s->ended, true)) report_cancel(*s);
    queued_ -= s->output.size();
    unfinished_ -= s->input.buffered();
    streams_.close(*s);
  }
  // A stream that fails right after it was opened is wasted work, even if the server resets it, because a client can
  // provoke that. A stream that has existed longer took one of max_streams places, so a burst of calls that time out is
  // not an attack.
  if (error_code != NGHTTP2_NO_ERROR && !long_lived && !resets_.take(now_)) {
    terminate(NGHTTP2_ENHANCE_YOUR_CALM, "too_many_resets");
  }
}

}  // namespace witan::wire
