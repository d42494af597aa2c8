#include "foundation/wire/grpc_server_session.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "foundation/wire/nghttp2_text.h"

namespace witan::wire {
namespace {

constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";  // RFC 9113 3.4
constexpr Duration kSecondGoawayAfter = seconds(1);  // longest wait for the client to see the first GOAWAY
constexpr size_t kMaxQueuedFrames = 500;  // frames that no window limits; nghttp2 fails at 1000 acknowledgements

// The id of the last processed stream is sent, because the client must not take streams that had begun for refused ones
// and repeat them elsewhere.
void submit_goaway(nghttp2_session* session, uint32_t error_code, std::string_view reason) {
  nghttp2_submit_goaway(session, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session), error_code,
                        reinterpret_cast<const uint8_t*>(reason.data()), reason.size());
}

}  // namespace

GrpcServerConnection::Session::Session(const GrpcServerOptions& options, GrpcHandler& handler, Instant now)
    : options_(options), handler_(handler), now_(now), resets_(options.reset_burst, options.reset_rate, now),
      pings_(options.min_client_ping),
      keep_alive_({.idle = options.ping_after_idle, .answer = options.ping_timeout}, now),
      handshake_deadline_(now + options.handshake_timeout) {}

GrpcServerConnection::Session::~Session() { nghttp2_session_del(http2_); }

// ---- bytes in -----------------------------------------------------------------------------------

void GrpcServerConnection::Session::on_bytes(Instant now, std::string_view bytes) {
  now_ = std::max(now, now_);
  keep_alive_.on_input(now_);
  switch (phase_) {
    case Phase::Preface: return read_preface(bytes);
    case Phase::Http1: http1_->on_bytes(now_, bytes); return end_after_last_http1_response();
    case Phase::Http2: return read_http2(bytes);
    case Phase::Closed: return;
  }
}

void GrpcServerConnection::Session::read_preface(std::string_view bytes) {
  const std::string_view expected = kPreface.substr(preface_.size());
  const size_t n = std::min(bytes.size(), expected.size());
  if (bytes.substr(0, n) != expected.substr(0, n)) return begin_http1(std::exchange(preface_, {}).append(bytes));
  preface_.append(bytes.substr(0, n));
  if (preface_.size() < kPreface.size()) return;
  phase_ = Phase::Http2;
  start_http2();
  read_http2(std::exchange(preface_, {}));
  read_http2(bytes.substr(n));
}

void GrpcServerConnection::Session::begin_http1(std::string_view bytes) {
  // A TLS hello or random bytes: the client could not read a response.
  if (bytes[0] < 'A' || bytes[0] > 'Z') {
    close_now("the client does not speak HTTP (TLS to a plain port?)");
    return handler_.on_refused(close_reason_);
  }
  phase_ = Phase::Http1;
  http1_ = std::make_unique<Http1Server>(handler_, output_, options_, handshake_deadline_);
  http1_->on_bytes(now_, bytes);
  end_after_last_http1_response();
}

void GrpcServerConnection::Session::end_after_last_http1_response() {
  if (http1_->ended()) close_now("the last response over HTTP/1 was sent");
}

void GrpcServerConnection::Session::read_http2(std::string_view bytes) {
  if (terminated_) return;
  run_delayed_callbacks();
  const ssize_t n = nghttp2_session_mem_recv(http2_, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  if (n == NGHTTP2_ERR_TOO_MANY_CONTINUATIONS) return terminate(NGHTTP2_ENHANCE_YOUR_CALM, "too_many_continuations");
  // nghttp2 answers an invalid frame with a GOAWAY. If it returns an error, the session cannot continue.
  if (n >= 0) return;
  close_now(nghttp2_strerror(static_cast<int>(n)));
  handler_.on_refused(close_reason_);
}

bool GrpcServerConnection::Session::wants_read() const {
  if (phase_ == Phase::Http1) return http1_->wants_read();
  if (phase_ != Phase::Http2) return phase_ != Phase::Closed;
  return nghttp2_session_get_outbound_queue_size(http2_) <= kMaxQueuedFrames;
}

void GrpcServerConnection::Session::on_ping(bool acknowledges, std::string_view data) {
  if (acknowledges) {
    if (second_goaway_ != Instant::never()) second_goaway_ = now_;  // the client has received the first GOAWAY
    return;
  }
  // Queued messages may wait for the client's window, which only an answer can widen.
  const bool is_held = data == BandwidthPings::kData && queued_ == 0 && bandwidth_pings_.hold(now_);
  if (!is_held) acknowledge_ping(data);
  if (!pings_.allow(now_, streams_.size() > 0)) terminate(NGHTTP2_ENHANCE_YOUR_CALM, "too_many_pings");
}

void GrpcServerConnection::Session::acknowledge_ping(std::string_view data) {
  const int error = nghttp2_submit_ping(http2_, NGHTTP2_FLAG_ACK, reinterpret_cast<const uint8_t*>(data.data()));
  if (error != 0) terminate(NGHTTP2_ENHANCE_YOUR_CALM, "too_many_pings");  // the client reads no answers
}

void GrpcServerConnection::Session::release_held_ping() {
  bandwidth_pings_.release(now_);
  acknowledge_ping(BandwidthPings::kData);
}

// ---- bytes out ----------------------------------------------------------------------------------

Chain GrpcServerConnection::Session::take_output(size_t limit) {
  output_limit_ = limit;
  if (phase_ == Phase::Http1) {
    http1_->serve(now_);
    end_after_last_http1_response();
  }
  while (phase_ == Phase::Http2 && output_.size() < limit && !last_frame_out_) {
    const uint8_t* data = nullptr;
    const ssize_t n = nghttp2_session_mem_send(http2_, &data);
    if (n < 0) {
      close_now(nghttp2_strerror(static_cast<int>(n)));
    } else if (n > 0) {
      output_.append(text_of(data, static_cast<size_t>(n)));
    } else if (queued_ > 0 && bandwidth_pings_.is_holding()) {
      release_held_ping();  // the client's window is too small
    } else if (output_.size() >= limit || !run_delayed_callbacks()) {
      break;
    }
  }
  return std::exchange(output_, Chain());
}

bool GrpcServerConnection::Session::wants_write() const {
  if (!output_.empty()) return true;
  if (phase_ == Phase::Http1) return http1_->has_work();
  if (phase_ != Phase::Http2 || last_frame_out_) return false;
  const bool has_callbacks = !resumed_.empty() || !writable_.empty() || can_release_input();
  return has_callbacks || nghttp2_session_want_write(http2_) != 0;
}

void GrpcServerConnection::Session::on_sent(StreamId id, bool end_stream) {
  pings_.reset_strikes();
  // RFC 9113 8.1: if the response is complete before the request, the server resets the stream with NO_ERROR.
  if (end_stream && nghttp2_session_get_stream_remote_close(http2_, id.value) == 0) {
    nghttp2_submit_rst_stream(http2_, NGHTTP2_FLAG_NONE, id.value, NGHTTP2_NO_ERROR);
  }
}

// ---- timers -------------------------------------------------------------------------------------

void GrpcServerConnection::Session::on_timer(Instant now) {
  now_ = std::max(now, now_);
  if (phase_ == Phase::Closed) return;
  if (phase_ == Phase::Http1) {
    if (now_ >= http1_->deadline()) close_now("no HTTP/1 request in time");
    return;
  }
  if (!settings_seen_ && now_ >= handshake_deadline_) return close_now("no HTTP/2 handshake in time");
  if (phase_ != Phase::Http2) return;
  while (const std::optional<StreamId> id = streams_.take_expired(now_)) {
    if (ServerStream* s = find(*id)) expire_call(*s);
  }
  if (keep_alive_.is_lost(now_)) return close_now("a keep-alive ping was not answered");
  if (keep_alive_.take_ping(now_)) nghttp2_submit_ping(http2_, NGHTTP2_FLAG_NONE, nullptr);
  if (now_ >= bandwidth_pings_.due()) release_held_ping();
  if (now_ >= second_goaway_) {
    second_goaway_ = Instant::never();
    submit_goaway(http2_, NGHTTP2_NO_ERROR, "graceful_stop");
  }
}

Instant GrpcServerConnection::Session::next_deadline() const {
  if (phase_ == Phase::Closed) return Instant::never();
  if (phase_ == Phase::Http1) return http1_->deadline();
  if (!settings_seen_) return handshake_deadline_;
  return std::min({streams_.next_deadline(), keep_alive_.next_deadline(), bandwidth_pings_.due(), second_goaway_});
}

// ---- the end ------------------------------------------------------------------------------------

// RFC 9113 6.8: the first GOAWAY refuses no stream. The second GOAWAY refuses new streams, and is sent when the client
// must have seen the first.
void GrpcServerConnection::Session::go_away(Instant now) {
  now_ = std::max(now, now_);
  if (phase_ == Phase::Http1 && http1_->is_busy()) return http1_->close_after_answer();
  if (phase_ != Phase::Http2) return close_now("stopping");
  if (close_reason_.empty()) close_reason_ = "stopping";
  if (second_goaway_ != Instant::never() || terminated_) return;
  nghttp2_submit_shutdown_notice(http2_);
  nghttp2_submit_ping(http2_, NGHTTP2_FLAG_NONE, nullptr);
  second_goaway_ = now_ + kSecondGoawayAfter;
}

bool GrpcServerConnection::Session::wants_close() const {
  if (phase_ == Phase::Closed || last_frame_out_) return true;
  return phase_ == Phase::Http2 && nghttp2_session_want_read(http2_) == 0;
}

void GrpcServerConnection::Session::terminate(uint32_t error_code, std::string_view reason) {
  if (std::exchange(terminated_, true)) return;
  close_reason_ = reason;
  handler_.on_refused(reason);
  submit_goaway(http2_, error_code, reason);
}

void GrpcServerConnection::Session::close_now(std::string_view reason) {
  phase_ = Phase::Closed;
  if (close_reason_.empty()) close_reason_ = reason;
}

void GrpcServerConnection::Session::on_disconnect() {
  close_now("the client disconnected");
  if (http1_ != nullptr) http1_->cancel();
  streams_.for_each([this](ServerStream& s) {
    report_end(s, GrpcStatus::Cancelled);
    if (!std::exchange(s.ended, true)) report_cancel(s);
  });
}

// ---- sizes --------------------------------------------------------------------------------------

size_t GrpcServerConnection::Session::open_streams() const {
  const bool serves_http1 = http1_ != nullptr && (http1_->is_busy() || http1_->has_input());
  return streams_.size() + (serves_http1 ? 1 : 0);
}

size_t GrpcServerConnection::Session::memory() const { return queued_ + output_.size() + input_memory(); }

size_t GrpcServerConnection::Session::expected_body() const { return http1_ == nullptr ? 0 : http1_->expected_body(); }

Metadata GrpcServerConnection::Session::headers_of_body() const {
  const HttpHeaders& headers = http1_->expected_head().headers;
  return Metadata(headers.begin(), headers.end());
}

size_t GrpcServerConnection::Session::input_memory() const {
  return unfinished_ + preface_.size() + (http1_ == nullptr ? 0 : http1_->buffered());
}

}  // namespace witan::wire
