#include "wire/http1_server.h"

#include <optional>

namespace witan::wire {

void Http1Server::on_bytes(Instant now, std::string_view bytes) {
  decoder_.feed(bytes);
  has_input_ = true;
  serve(now);
}

void Http1Server::serve(Instant now) {
  while (!ended_ && has_input_ && !busy_ && output_.empty()) {
    const Http1Decoder::Input input = decoder_.next(request_);
    if (input == Http1Decoder::Input::More) {
      has_input_ = false;
      return;
    }
    busy_ = true;
    last_request_ = last_request_ + 1;
    deadline_ = Instant::never();
    if (input == Http1Decoder::Input::Bad) {
      request_ = {};
      const int status = static_cast<int>(decoder_.error_status());
      return respond(now, {.status = status, .body = std::string(http1_error_text(decoder_.error_status())) + '\n'});
    }
    const std::optional<PlainAnswer> answer = handler_.on_plain_request(
        {.stream = last_request_, .method = request_.method, .path = request_.target, .content_type = {}});
    if (answer) respond(now, *answer);
  }
}

void Http1Server::answer(Instant now, StreamId request, const PlainAnswer& answer) {
  if (busy_ && last_request_ == request) respond(now, answer);
}

void Http1Server::respond(Instant now, const PlainAnswer& answer) {
  const bool keep = request_.keep_alive && !closes_after_answer_;
  output_.append(encode_http1_response({.status = static_cast<unsigned>(answer.status),
                                        .content_type = answer.content_type,
                                        .allow = answer.allow,
                                        .keep_alive = keep,
                                        .head = request_.method == "HEAD",
                                        .date = handler_.date()},
                                       answer.body));
  busy_ = false;
  deadline_ = now + next_request_;
  ended_ = !keep;
}

}  // namespace witan::wire
