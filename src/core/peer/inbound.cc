#include "core/peer/inbound.h"

#include <utility>

#include <fmt/format.h>

#include "core/peer/handshake.h"
#include "core/peer/move_check.h"

namespace witan::peer {
namespace {

constexpr size_t kMaxOpenCalls = 8192;  // per connection; further calls are refused
constexpr size_t kMaxCallBytes = size_t{64} << 20;
constexpr Duration kRefusalTimeout = seconds(2);  // time to send a refusal to a caller that does not read
constexpr Duration kJoinTimeout = seconds(60);    // time for the only call of a joining member

}  // namespace

// The state of a Responder: sends one reply. The destructor sends NoReply if reply() was not called.
class Inbound::PendingCall {
 public:
  PendingCall(Inbound& inbound, uint64_t id) : alive_(inbound.guard_.watch()), inbound_(inbound), id_(id) {}
  ~PendingCall() {
    if (!open_) return;
    finish(make_frame(FrameType::NoReply,
                      encode(NoReplyFrame{.id = id_, .acted = true, .message = "the member did not answer the call"})));
  }
  PendingCall(const PendingCall&) = delete;
  PendingCall& operator=(const PendingCall&) = delete;

  void reply(const Blob& payload) {
    if (open_) finish(make_frame(FrameType::Reply, encode_reply(id_, payload)));
  }

 private:
  void finish(Chain&& frame) {
    open_ = false;
    if (!alive_.expired()) inbound_.finish_call(id_, std::move(frame));
  }

  std::weak_ptr<const char> alive_;
  Inbound& inbound_;
  uint64_t id_;
  bool open_ = true;
};

Inbound::Inbound(Context& context, std::unique_ptr<env::Connection> connection, uint64_t id, Owner& owner)
    : context_(context), id_(id), owner_(owner), link_(context, std::move(connection), Link::Side::Callee, *this),
      state_since_(context.loop.now()) {}

void Inbound::check(Instant now) {
  const Duration age = now - state_since_;
  switch (state_) {
    case State::Handshake:
    case State::Checking:
      if (age >= context_.options.handshake_timeout) close("no handshake in time");
      return;
    case State::Refused:
      if (age >= kRefusalTimeout) close("the refusal was not read in time");
      return;
    case State::Accepted:
      if (caller_.purpose == Purpose::Join && age >= kJoinTimeout)
        return close("a joining member sent no call in time");
      return link_.check(now);
    case State::Closed: return;
  }
}

void Inbound::close(std::string_view why) {
  if (state_ == State::Closed) return;
  // The log line is throttled, because a peer that rejects this member connects and closes repeatedly.
  const Instant now = context_.loop.now();
  if (state_ == State::Accepted && caller_.purpose != Purpose::Join) {
    if (now - state_since_ >= context_.options.max_retry || context_.closing_lines.should_log(from(), why, now)) {
      context_.log.info("the connection from member {} ({}) ended: {}", from(), link_.remote(), why);
    }
    context_.forget_observed_address(from());
  } else if (state_ == State::Handshake && why == kSpeaksTls) {
    if (context_.tls_warnings.should_log(why, now)) {
      context_.log.warn("a connection from {} ended: {}", link_.remote(), why);
    }
  } else if (state_ == State::Handshake) {
    context_.log.debug("a connection from {} ended: {}", link_.remote(), why);
  }
  state_ = State::Closed;
  link_.detach();
  owner_.on_inbound_closed(*this);
}

std::optional<std::string> Inbound::reason_to_refuse() const {
  return refuse_caller(context_.options.self, caller_, context_.find(from()), context_.removed.contains(from()),
                       context_.options.has_cluster_file);
}

bool Inbound::is_unknown() const { return caller_.purpose != Purpose::Join && context_.find(from()) == nullptr; }

void Inbound::recheck() {
  if (state_ != State::Accepted || caller_.purpose == Purpose::Join) return;
  if (const auto why = reason_to_refuse()) close(*why);
}

void Inbound::refuse(const std::string& why, const std::optional<env::Address>& original) {
  state_ = State::Refused;
  state_since_ = context_.loop.now();
  if (context_.refusal_warnings.should_log(from(), why, state_since_)) {
    context_.log.warn("refused a connection from {}: {}", link_.remote(), why);
  }
  // The process of a member ends when it receives Removed. So this frame is sent only to a removed member of this
  // cluster whose Hello names this member as its target.
  const Hello& self = context_.options.self;
  const bool removed = context_.removed.contains(from()) && caller_.hello.cluster_id == self.cluster_id &&
                       caller_.hello.target == self.member;
  link_.send(original ? make_frame(FrameType::Original, original->text())
                      : make_frame(removed ? FrameType::Removed : FrameType::Refuse, why));
  link_.close_after_flush();
}

void Inbound::on_hello(std::string_view payload) {
  Result<Greeting> caller = decode_greeting(payload);
  if (!caller) return close(caller.error().message);
  caller_ = std::move(*caller);
  judge_caller();
}

void Inbound::judge_caller() {
  if (const auto why = reason_to_refuse()) return refuse(*why);
  if (context_.moves->is_credible(caller_.hello, proven_address())) return accept();
  state_ = State::Checking;
  auto checked = [this](const std::optional<env::Address>& original) {
    if (state_ != State::Checking) return;
    original ? refuse(describe_copy(from(), *original), original) : judge_caller();
  };
  context_.moves->find_original(from(), caller_.hello.incarnation, guard_.wrap(checked));
}

// The Hello alone proves nothing, because a copy with the settings of its original announces the original's address.
std::optional<env::Address> Inbound::proven_address() const {
  const Result<env::Address> remote = env::parse_address(link_.remote());
  const std::optional<env::Address>& announced = caller_.hello.reached_at;
  return remote && announced && remote->host == announced->host ? announced : std::nullopt;
}

void Inbound::accept() {
  context_.moves->believe(caller_.hello);
  if (!owner_.admit(*this)) return refuse("too many connections of unknown or joining members; try again later");
  state_ = State::Accepted;
  state_since_ = context_.loop.now();
  link_.welcome(from());
  Greeting mine{.purpose = caller_.purpose, .hello = context_.options.self};
  mine.hello.target = from();
  link_.send(make_frame(FrameType::Welcome, encode(mine)));
  if (caller_.purpose == Purpose::Join) return;
  if (is_unknown()) {
    context_.log.info("unknown member {:x} connected from {}", from().value, link_.remote());
  } else {
    context_.log.debug("member {:x} connected from {}", from().value, link_.remote());
  }
  if (caller_.purpose == Purpose::Snapshot) {
    snapshot_ =
        std::make_unique<SnapshotReceiver>(context_, link_, from(), [this](std::string_view why) { close(why); });
    return;
  }
  if (is_unknown()) return;
  if (context_.learn_address(caller_.hello, link_.remote())) owner_.on_address_changed(from());
}

void Inbound::on_frame(const Frame& frame) {
  if (state_ == State::Handshake) {
    return frame.type == FrameType::Hello ? on_hello(frame.payload) : close("the first frame was not a Hello");
  }
  if (state_ != State::Accepted) return;
  if (snapshot_ != nullptr) return snapshot_->on_frame(frame);
  if (frame.type == FrameType::Call) return on_call(frame.payload);
  if (frame.type == FrameType::Message && caller_.purpose != Purpose::Join) return on_message(frame.payload);
  close(fmt::format("unexpected frame of type {}", static_cast<int>(frame.type)));
}

void Inbound::on_message(std::string_view payload) {
  WallTime clock;
  raft::Levels levels;
  raft::Report report;
  Result<raft::Message> message = decode_message(payload, &clock, &levels, &report);
  if (!message) return close(message.error().message);
  context_.handler.on_message({.from = from(),
                               .to = context_.options.self.member,
                               .message = std::move(*message),
                               .clock = clock,
                               .levels = levels,
                               .report = report});
}

void Inbound::on_call(std::string_view payload) {
  const Result<CallFrame> call = decode_call(payload);
  if (!call) return close(call.error().message);
  if (calls_.contains(call->id)) return close("a call has the id of an open call");
  if (is_unknown()) return refuse_call(call->id, fmt::format("member {:x} is not known here yet", from().value));
  const size_t bytes = call->payload.size();
  if (calls_.size() >= kMaxOpenCalls || call_bytes_ + bytes > kMaxCallBytes) {
    return refuse_call(call->id, "the member has too many open calls");
  }
  calls_.emplace(call->id, bytes);
  call_bytes_ += bytes;
  const Priority priority = caller_.purpose == Purpose::Bulk ? Priority::Bulk : Priority::Control;
  auto pending = std::make_unique<PendingCall>(*this, call->id);
  context_.handler.on_call(from(), Call{.kind = call->kind, .priority = priority, .payload = Blob(call->payload)},
                           [pending = std::move(pending)](const Blob& reply) { pending->reply(reply); });
}

void Inbound::refuse_call(uint64_t call, std::string why) {
  link_.send(
      make_frame(FrameType::NoReply, encode(NoReplyFrame{.id = call, .acted = false, .message = std::move(why)})));
}

void Inbound::send_reply(const raft::Message& message) {
  Chain payload = encode(message, context_.loop.wall(), context_.levels, context_.report);
  // The message is dropped if the send queue is full, as on an outgoing connection. Raft tolerates lost messages.
  if (link_.unsent() + payload.size() > context_.options.max_queue_bytes) return;
  link_.send(make_frame(FrameType::Message, std::move(payload)));
}

void Inbound::finish_call(uint64_t id, Chain&& frame) {
  const auto at = calls_.find(id);
  if (state_ != State::Accepted || at == calls_.end()) return;
  call_bytes_ -= at->second;
  calls_.erase(at);
  // Without this limit, replies that the caller does not read would use unbounded memory.
  if (link_.unsent() + frame.size() > context_.options.max_queue_bytes)
    return close("the member does not read its answers");
  link_.send(std::move(frame));
}

}  // namespace witan::peer
