#include "foundation/http/exchange.h"

#include "foundation/base/check.h"

namespace witan::http {

void Connection::on_bytes(std::string_view bytes) {
  if (reader_ != nullptr) return reader_->on_bytes(bytes);
  is_reusable_ = false;
}

bool Connection::on_input_ended() {
  is_reusable_ = false;
  return false;
}

void Connection::on_closed(std::string_view reason) {
  is_reusable_ = false;
  if (reader_ != nullptr) reader_->on_closed(reason);
}

Exchange::Exchange(env::Loop& loop, ExchangeOptions options, Done done)
    : options_(std::move(options)), done_(std::move(done)),
      decoder_(options_.request.view().starts_with("HEAD ") ? "HEAD" : "GET", options_.kept_body), timer_(loop) {
  start_timeout();
}

void Exchange::start_timeout() {
  if (!options_.timeout) return;
  timer_.start(*options_.timeout,
               [this] { finish(fail(connection_ ? Code::Unknown : Code::Unavailable, "no answer in time")); });
}

void Exchange::send(std::unique_ptr<Connection> connection) {
  CHECK(done_ && !connection_);
  connection_ = std::move(connection);
  connection_->reader_ = this;
  connection_->stream_->write(Chain(options_.request));
}

env::Dialer::Done Exchange::send_when_connected() {
  return guard_.wrap([this](Result<std::unique_ptr<env::Connection>> stream) {
    if (!done_) return;  // the caller already knows that the request was not sent
    if (!stream) return finish(fail(Code::Unavailable, stream.error().message));
    send(std::make_unique<Connection>(std::move(*stream)));
  });
}

std::unique_ptr<Connection> Exchange::take_connection() {
  if (connection_) connection_->reader_ = nullptr;
  return std::move(connection_);
}

void Exchange::on_bytes(std::string_view bytes) {
  const Result<bool> complete = decoder_.feed(bytes);
  const Result<bool> enough = options_.has_enough ? options_.has_enough(bytes, decoder_.answer()) : false;
  if (!enough) return finish(enough.error());
  if (!complete) return finish(complete.error());
  if (*complete || *enough) return finish(decoder_.take_answer());
  if (options_.timeout_scope == TimeoutScope::Silence) start_timeout();
}

void Exchange::on_closed(std::string_view reason) {
  if (decoder_.ends_with_connection()) return finish(decoder_.take_answer());
  const std::string_view moment = decoder_.answer().status == 0 ? "" : " before the end of the answer";
  finish(fail(Code::Unknown, std::string(reason).append(moment)));
}

void Exchange::finish(Result<wire::Http1Answer> result) {
  timer_.cancel();
  if (connection_) connection_->reader_ = nullptr;
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace witan::http
