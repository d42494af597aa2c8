#include "foundation/wire/http1_server.h"

#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>

namespace witan::wire {

void Http1Server::on_bytes(Instant now, std::string_view bytes) {
  decoder_.feed(bytes);
  has_input_ = true;
  serve(now);
}

void Http1Server::serve(Instant now) {
  if (output_.empty() && std::exchange(writable_due_, false)) call_->on_writable(last_request_);
  while (!ended_ && has_input_ && !busy_ && output_.empty()) {
    const Http1Decoder::Input input = decoder_.next(request_);
    if (input == Http1Decoder::Input::More) {
      if (decoder_.take_expectation()) output_.append(kHttp1Continue);
      // The owner may let a large body wait for its memory, for longer than a first request has.
      if (expected_body() > 0 && !std::exchange(has_large_body_, true)) deadline_ = now + options_.http1_idle;
      has_input_ = false;
      return;
    }
    busy_ = true;
    has_large_body_ = false;
    last_request_ = last_request_ + 1;
    deadline_ = Instant::never();
    if (input == Http1Decoder::Input::Bad) {
      request_ = {};
      handler_.on_refused(http1_error_text(decoder_.error_status()));
      const int status = static_cast<int>(decoder_.error_status());
      return respond(now, {.status = status, .body = std::string(http1_error_text(decoder_.error_status())) + '\n'});
    }
    dispatch(now);
  }
}

void Http1Server::dispatch(Instant now) {
  const std::string body = std::move(request_.body);
  const PlainRequest request{.stream = last_request_,
                             .method = request_.method,
                             .path = request_.target,
                             .headers = {request_.headers.begin(), request_.headers.end()}};
  call_ = handler_.plain_call_handler(request);
  if (call_ == nullptr) {
    if (const std::optional<PlainAnswer> answer = handler_.on_plain_request(request)) respond(now, *answer);
    return;
  }
  // Each callback may end the call.
  call_->on_call(request);
  if (call_ != nullptr) call_->on_body(last_request_, body);
  if (call_ != nullptr) call_->on_body_end(last_request_);
}

// The socket is read during a plain call, because only a read shows that the client has left.
bool Http1Server::wants_read() const {
  return call_ != nullptr ? decoder_.waiting() < Http1Decoder::kMaxHeader : !busy_ && output_.empty();
}

void Http1Server::answer(Instant now, StreamId request, const PlainAnswer& answer) {
  if (busy_ && last_request_ == request && body_ == Body::Whole) respond(now, answer);
}

void Http1Server::respond(Instant now, const PlainAnswer& answer) {
  const bool keep = request_.keep_alive && !closes_after_answer_;
  if (!answer.continues) {
    output_.append(encode_http1_response({.status = static_cast<unsigned>(answer.status),
                                          .content_type = answer.content_type,
                                          .allow = answer.allow,
                                          .keep_alive = keep,
                                          .head = request_.method == "HEAD",
                                          .headers = header_lines(answer.headers),
                                          .date = handler_.date()},
                                         answer.body));
    return end_response(now, keep);
  }
  // A client that closes the connection afterwards may speak HTTP/1.0, which has no chunks.
  body_ = request_.keep_alive ? Body::Chunks : Body::UntilClose;
  output_.append(fmt::format("HTTP/1.1 200 OK\r\nContent-Type: {}\r\n{}\r\n\r\n", answer.content_type,
                             body_ == Body::Chunks ? "Transfer-Encoding: chunked" : "Connection: close"));
  Chain first;
  first.append(answer.body);
  send(last_request_, std::move(first));
}

void Http1Server::send(StreamId request, Chain&& bytes) {
  if (request != last_request_ || body_ == Body::Whole || bytes.empty()) return;
  if (body_ == Body::Chunks) output_.append(fmt::format("{:x}\r\n", bytes.size()));
  output_.append(std::move(bytes));
  if (body_ == Body::Chunks) output_.append("\r\n");
  if (output_.size() > options_.low_water) writable_due_ = true;
}

void Http1Server::finish(Instant now, StreamId request) {
  if (request != last_request_ || body_ == Body::Whole) return;
  if (body_ == Body::Chunks) output_.append("0\r\n\r\n");
  end_response(now, body_ == Body::Chunks && !closes_after_answer_);
}

void Http1Server::cancel() {
  writable_due_ = false;
  if (call_ != nullptr) std::exchange(call_, nullptr)->on_cancel(last_request_);
}

void Http1Server::end_response(Instant now, bool keep) {
  call_ = nullptr;
  body_ = Body::Whole;
  busy_ = writable_due_ = false;
  deadline_ = now + options_.http1_idle;
  ended_ = !keep;
}

}  // namespace witan::wire
