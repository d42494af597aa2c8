#include "core/peer/attempt.h"

#include <utility>

#include "core/peer/handshake.h"
#include "core/peer/move_check.h"

namespace witan::peer {

Attempt::Attempt(Context& context, const env::Address& address, Greeting greeting, Function<void(AttemptResult)> done)
    : context_(context), address_(address), greeting_(std::move(greeting)), done_(std::move(done)) {
  context_.network.connect(context_.loop, address, context_.options.connect_timeout,
                           guard_.wrap([this](Result<std::unique_ptr<env::Connection>> connection) {
                             on_connected(std::move(connection));
                           }));
}

Attempt::~Attempt() { context_.loop.cancel(deadline_); }

void Attempt::on_connected(Result<std::unique_ptr<env::Connection>> connection) {
  if (!connection) {
    port_closed_ = connection.error().code == Code::Refused;
    return finish(std::unexpected(std::move(connection.error().message)));
  }
  Link::Owner& owner = *this;
  link_ = std::make_unique<Link>(context_, std::move(*connection), Link::Side::Caller, owner);
  deadline_ = context_.loop.call_at(context_.loop.now() + context_.options.handshake_timeout,
                                    [this] { finish(std::unexpected("the handshake was not answered in time")); });
  link_->start();
  link_->send(make_frame(FrameType::Hello, encode(greeting_)));
}

void Attempt::on_frame(const Frame& frame) {
  if (answer_) return;  // a raft reply of a callee that is not believed yet
  if (frame.type == FrameType::Original) return on_original(frame.payload);
  if (frame.type == FrameType::Welcome) return on_welcome(frame.payload);
  refused_ = frame.type == FrameType::Refuse || frame.type == FrameType::Removed;
  if (frame.type == FrameType::Removed) context_.handler.on_removed();
  if (refused_) return finish(std::unexpected("refused: " + printable(frame.payload)));
  finish(std::unexpected("the first frame was not a Welcome"));
}

void Attempt::on_welcome(std::string_view payload) {
  Result<Greeting> answer = decode_greeting(payload);
  if (!answer) return finish(std::unexpected(std::move(answer.error().message)));
  answer_ = std::move(answer->hello);
  judge_callee();
}

void Attempt::judge_callee() {
  if (auto why = refuse_callee(greeting_, *answer_, context_.find(greeting_.hello.target))) {
    refused_ = true;
    return finish(std::unexpected(std::move(*why)));
  }
  const bool joins = greeting_.purpose == Purpose::Join;
  if (joins || context_.moves->is_credible(*answer_, address_)) {
    if (!joins) context_.moves->believe(*answer_);
    link_->welcome(greeting_.hello.target);
    return finish(Established{.link = std::move(link_), .hello = *answer_});
  }
  auto checked = [this](const std::optional<env::Address>& original) {
    if (!done_) return;
    original ? finish(std::unexpected(describe_copy(answer_->member, *original))) : judge_callee();
  };
  context_.moves->find_original(answer_->member, answer_->incarnation, guard_.wrap(checked));
}

void Attempt::on_original(std::string_view payload) {
  const Result<env::Address> original = env::parse_address(printable(payload));
  if (!original || greeting_.purpose == Purpose::Join) return finish(std::unexpected("the refusal is damaged"));
  if (context_.on_original) context_.on_original(*original);
  finish(std::unexpected("refused: " + describe_copy(greeting_.hello.member, *original)));
}

void Attempt::on_lost(std::string_view why) {
  finish(std::unexpected("the connection closed during the handshake: " + std::string(why)));
}

void Attempt::finish(AttemptResult outcome) {
  context_.loop.cancel(std::exchange(deadline_, 0));
  context_.deferred.destroy(std::move(link_));
  // The callback may destroy this object, so no member is used after the call.
  Function<void(AttemptResult)> done = std::move(done_);
  if (done) done(std::move(outcome));
}

}  // namespace witan::peer
