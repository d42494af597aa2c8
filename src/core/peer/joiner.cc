#include "core/peer/joiner.h"

#include <utility>

#include <fmt/format.h>

namespace witan::peer {

Joiner::Joiner(Context& context, const env::Address& to, Call call, Duration timeout, Function<void(CallResult)> done)
    : context_(context), address_(to), call_(std::move(call)), done_(std::move(done)) {
  // A joining member sends no cluster or member id, even if this member has them.
  Greeting greeting{.purpose = Purpose::Join, .hello = context_.options.self};
  greeting.hello.cluster_id = 0;
  greeting.hello.member = kNoMember;
  greeting.hello.target = kNoMember;
  attempt_ = std::make_unique<Attempt>(context_, to, std::move(greeting),
                                       [this](AttemptResult outcome) { on_attempted(std::move(outcome)); });
  deadline_ = context_.loop.call_at(context_.loop.now() + timeout, [this] { fail_with("no answer in time"); });
}

Joiner::~Joiner() { context_.loop.cancel(deadline_); }

void Joiner::check(Instant now) {
  if (link_ != nullptr) link_->check(now);
}

void Joiner::on_attempted(AttemptResult outcome) {
  context_.deferred.destroy(std::move(attempt_));
  if (!outcome) return fail_with(std::move(outcome.error()));
  if (context_.on_callee) context_.on_callee(address_, outcome->hello);
  link_ = std::move(outcome->link);
  link_->set_owner(*this);
  Chain payload = encode_call(1, call_.kind, call_.payload);
  if (payload.size() > context_.options.max_frame_bytes) return fail_with("the call is too large");
  sent_ = true;
  link_->send(make_frame(FrameType::Call, std::move(payload)));
}

void Joiner::on_frame(const Frame& frame) {
  if (frame.type == FrameType::Reply) {
    const Result<ReplyFrame> reply = decode_reply(frame.payload);
    return reply ? finish(Blob(reply->payload)) : fail_with(reply.error().message);
  }
  if (frame.type == FrameType::NoReply) {
    Result<NoReplyFrame> reply = decode_no_reply(frame.payload);
    if (!reply) return fail_with(std::move(reply.error().message));
    return finish(std::unexpected(CallError{.sent = reply->acted, .message = std::move(reply->message)}));
  }
  fail_with(fmt::format("unexpected frame of type {} instead of an answer", static_cast<int>(frame.type)));
}

void Joiner::on_lost(std::string_view why) { fail_with(fmt::format("the connection closed: {}", why)); }

void Joiner::fail_with(std::string message) {
  if (const std::string address = address_.text(); !message.contains(address)) message.insert(0, address + ": ");
  finish(std::unexpected(CallError{.sent = sent_, .message = std::move(message)}));
}

void Joiner::finish(CallResult result) {
  context_.loop.cancel(std::exchange(deadline_, 0));
  context_.deferred.destroy(std::move(link_));
  context_.deferred.destroy(std::move(attempt_));
  Function<void(CallResult)> done = std::move(done_);
  if (done) done(std::move(result));
}

}  // namespace witan::peer
