#include "core/peer/outbound.h"
#include "foundation/env/name_service.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace witan::peer {
namespace {

// Longest time between attempts after a refusal, which only an operator or a membership change can resolve.
constexpr Duration kMaxRefusedRetry = seconds(10);

}  // namespace

Outbound::Outbound(Context& context, MemberId to, Priority priority)
    : context_(context), to_(to), priority_(priority), delay_(context.options.min_retry) {
  connect();
}

Outbound::~Outbound() {
  context_.loop.cancel(retry_);
  for (auto& [id, call] : calls_) context_.loop.cancel(call.timeout);
}

std::string Outbound::name() const {
  return fmt::format("member {:x} at {} ({} connection)", to_.value, address_.text(),
                     priority_ == Priority::Control ? "control" : "bulk");
}

void Outbound::connect() {
  const std::vector<env::Address> addresses = context_.addresses_of(to_);
  if (addresses.empty()) return retry_later();
  address_ = addresses[next_address_ % addresses.size()];
  Greeting greeting{.purpose = priority_ == Priority::Control ? Purpose::Control : Purpose::Bulk,
                    .hello = context_.options.self};
  greeting.hello.target = to_;
  attempt_ = std::make_unique<Attempt>(context_, address_, std::move(greeting),
                                       [this](AttemptResult outcome) { on_attempted(std::move(outcome)); });
}

void Outbound::on_attempted(AttemptResult outcome) {
  refused_ = attempt_->refused();
  // A closed port at another address proves nothing, because the member may be reachable at one address only.
  if (address_ == reached_at_) port_closed_ = attempt_->port_closed();
  context_.deferred.destroy(std::move(attempt_));
  if (!outcome) {
    if (throttle_.should_log(outcome.error(), context_.loop.now())) {
      context_.log.warn("cannot reach {}: {}; trying again", name(), outcome.error());
    }
    ++next_address_;
    retry_later();
    return context_.handler.on_unreachable(to_);
  }
  link_ = std::move(outcome->link);
  link_->set_owner(*this);
  reached_at_ = address_;
  port_closed_ = false;
  if (priority_ == Priority::Control) link_->measure_round_trips();
  directory_uuid_ = outcome->hello.directory_uuid;
  connected_at_ = context_.loop.now();
  throttle_ = {};
  context_.log.info("connected to {}", name());
  warn_about_address(outcome->hello);
}

void Outbound::warn_about_address(const Hello& hello) const {
  if (context_.options.has_cluster_file) return;
  const PeerRecord& record = *context_.find(to_);
  if (record.addresses.empty() || std::ranges::find(record.addresses, address_) != record.addresses.end()) return;
  const env::Address& listed = record.addresses.front();
  if (hello.reached_at == listed && !env::is_ip_address(listed.host)) {
    return context_.log.info("member {} is reached at {}, because DNS did not lead to it as {}", to_, address_.text(),
                             listed.host);
  }
  context_.log.warn(
      "member {0:x} is reached at {1}, but its address in the membership is {2}: the member list is outdated; "
      "correct it with witan member update {0:x} --peer-urls={3}",
      to_.value, address_.text(), record.addresses.front().text(), address_.url());
}

void Outbound::retry_later() {
  const int64_t span = delay_.count();
  const Duration wait(context_.rng.between(span / 2, span));
  delay_ = std::min(delay_ * 2, refused_ ? kMaxRefusedRetry : context_.options.max_retry);
  retry_ = context_.loop.call_at(context_.loop.now() + wait, [this] {
    retry_ = 0;
    connect();
  });
}

void Outbound::connect_soon() {
  if (retry_ == 0 || refused_) return;
  context_.loop.cancel(retry_);
  // Not in this turn, because the member may just be sending a refusal to the last attempt.
  delay_ = context_.options.min_retry;
  next_address_ = 0;
  retry_later();
}

void Outbound::disconnect() {
  context_.loop.cancel(std::exchange(retry_, 0));
  context_.deferred.destroy(std::move(link_));
  context_.deferred.destroy(std::move(attempt_));
}

void Outbound::stop() {
  disconnect();
  fail_calls("the member was removed");
}

void Outbound::record_changed() {
  const PeerRecord& record = *context_.find(to_);
  const bool known_address = std::ranges::find(record.addresses, address_) != record.addresses.end();
  const bool was_up = link_ != nullptr;
  if (was_up ? record.directory_uuid.empty() || record.directory_uuid == directory_uuid_ : known_address) {
    if (!known_address) next_address_ = 0;  // for the next attempt
    return;
  }
  reconnect(0);
  if (was_up) fail_calls("the member's directory changed");
}

void Outbound::reconnect(size_t first_address) {
  disconnect();
  refused_ = false;
  next_address_ = first_address;
  delay_ = context_.options.min_retry;
  connect();
}

void Outbound::try_new_address() {
  if (link_ != nullptr) return;
  const auto seen = context_.seen_addresses.find(to_);
  if (seen == context_.seen_addresses.end()) return;
  const std::vector<env::Address> addresses = context_.addresses_of(to_);
  const auto announced = std::ranges::find(addresses, seen->second.announced);
  if (address_ != *announced) reconnect(static_cast<size_t>(announced - addresses.begin()));
}

void Outbound::on_lost(std::string_view why) {
  context_.log.warn("lost {}: {}", name(), why);
  // The delay is reset only after a long connection, so that a member that closes each one at once is not tried too
  // often. The first attempts come at once, because their refusal starts the failover (core E1).
  constexpr int kHaste = 16;
  if (context_.loop.now() - connected_at_ >= context_.options.max_retry) delay_ = context_.options.min_retry / kHaste;
  disconnect();
  fail_calls("the connection broke");
  retry_later();
  context_.handler.on_unreachable(to_);
}

void Outbound::check(Instant now) {
  if (link_ != nullptr) link_->check(now);
}

std::optional<Instant> Outbound::connected_since() const {
  if (link_ == nullptr) return {};
  return connected_at_;
}

bool Outbound::full(size_t more) const { return link_->unsent() + more > context_.options.max_queue_bytes; }

void Outbound::send(const raft::Message& message) {
  if (link_ == nullptr) return count_dropped();
  Chain payload = encode(message, context_.loop.wall(), context_.levels, context_.report);
  if (payload.size() > context_.options.max_frame_bytes) {
    return context_.log.error("dropped a raft message of {} bytes for {}: the limit is {}", payload.size(), name(),
                              context_.options.max_frame_bytes);
  }
  if (full(payload.size())) {
    if (dropped_++ == 0)
      context_.log.warn("{} bytes for {} are unsent; raft messages are dropped", link_->unsent(), name());
    return count_dropped();
  }
  dropped_ = 0;
  link_->send(make_frame(FrameType::Message, std::move(payload)));
}

void Outbound::count_dropped() {
  if (Traffic* const traffic = context_.traffic_with(to_)) ++traffic->dropped;
}

void Outbound::fail_later(Function<void(CallResult)> done, CallError error) {
  context_.loop.post(context_.guard.wrap(
      [done = std::move(done), error = std::move(error)]() mutable { done(std::unexpected(std::move(error))); }));
}

void Outbound::call(Call call, Duration timeout, Function<void(CallResult)> done) {
  if (link_ == nullptr) {
    return fail_later(std::move(done), {.sent = false, .message = fmt::format("not connected to {}", name())});
  }
  Chain payload = encode_call(last_call_ + 1, call.kind, call.payload);
  if (payload.size() > context_.options.max_frame_bytes) {
    return fail_later(std::move(done), {.sent = false,
                                        .message = fmt::format("a call of {} bytes exceeds the limit of {}",
                                                               payload.size(), context_.options.max_frame_bytes)});
  }
  if (full(payload.size())) {
    return fail_later(std::move(done), {.sent = false, .message = fmt::format("too many unsent bytes for {}", name())});
  }
  const uint64_t id = ++last_call_;
  const env::TimerId timer = context_.loop.call_at(context_.loop.now() + timeout, [this, id] {
    finish_call(id,
                std::unexpected(CallError{.sent = true, .message = fmt::format("{} did not answer in time", name())}));
  });
  calls_.emplace(id, OpenCall{.done = std::move(done), .timeout = timer});
  link_->send(make_frame(FrameType::Call, std::move(payload)));
}

void Outbound::finish_call(uint64_t id, CallResult result) {
  const auto at = calls_.find(id);
  if (at == calls_.end()) return;  // the call has already timed out
  OpenCall call = std::move(at->second);
  calls_.erase(at);
  context_.loop.cancel(call.timeout);
  call.done(std::move(result));
}

void Outbound::fail_calls(std::string_view why) {
  std::map<uint64_t, OpenCall> calls = std::move(calls_);
  calls_.clear();
  for (auto& [id, call] : calls) {
    context_.loop.cancel(call.timeout);
    fail_later(std::move(call.done), {.sent = true, .message = fmt::format("{}: {}", name(), why)});
  }
}

void Outbound::on_reply(std::string_view payload) {
  const Result<ReplyFrame> reply = decode_reply(payload);
  if (!reply) return on_lost(reply.error().message);
  finish_call(reply->id, Blob(reply->payload));
}

void Outbound::on_no_reply(std::string_view payload) {
  Result<NoReplyFrame> frame = decode_no_reply(payload);
  if (!frame) return on_lost(frame.error().message);
  finish_call(frame->id, std::unexpected(CallError{.sent = frame->acted, .message = std::move(frame->message)}));
}

void Outbound::on_message(std::string_view payload) {
  WallTime clock;
  raft::Levels levels;
  raft::Report report;
  Result<raft::Message> message = decode_message(payload, &clock, &levels, &report);
  if (!message) return on_lost(message.error().message);
  if (!is_reply(*message)) return on_lost("unexpected raft message that is not a reply");
  context_.handler.on_message({.from = to_,
                               .to = context_.options.self.member,
                               .message = std::move(*message),
                               .clock = clock,
                               .levels = levels,
                               .report = report});
}

void Outbound::on_frame(const Frame& frame) {
  if (frame.type == FrameType::Reply) return on_reply(frame.payload);
  if (frame.type == FrameType::NoReply) return on_no_reply(frame.payload);
  if (frame.type == FrameType::Message) return on_message(frame.payload);
  on_lost(fmt::format("unexpected frame of type {} instead of an answer", static_cast<int>(frame.type)));
}

}  // namespace witan::peer
