#include "foundation/os/handshakes.h"

#include <algorithm>
#include <utility>

#include "foundation/os/resources.h"

namespace witan::os {
namespace {

constexpr Duration kAlertLinger = seconds(1);  // a refused connection stays open so long, so that the alert arrives
// A begun handshake keeps its place for this long, which allows for a far client and a lost packet.
constexpr Duration kHandshakeGrace = seconds(2);
constexpr Duration kRetryForPlace = milliseconds(5);
constexpr std::string_view kHandshakeTooSlow = "it did not finish the TLS handshake in time";
constexpr std::string_view kTooManyHandshakes = "too many TLS handshakes are unfinished";

// These connections need little memory, but must leave most descriptors to the connected clients.
size_t limit_of_not_begun(const TlsPolicy& policy) {
  return std::clamp<size_t>(descriptor_limit(1) / 4, policy.max_handshakes, 8 * policy.max_handshakes);
}

}  // namespace

Handshakes::Handshakes(env::AcceptTarget target, std::shared_ptr<const TlsPolicy> policy)
    : loop_(*target.loop), on_accept_(std::move(target.on_accept)), policy_(std::move(policy)),
      max_not_begun_(limit_of_not_begun(*policy_)), refusals_(policy_->log, policy_->port_name) {}

std::shared_ptr<Handshakes> Handshakes::make(env::AcceptTarget target, std::shared_ptr<const TlsPolicy> policy) {
  std::shared_ptr<Handshakes> made(new Handshakes(std::move(target), std::move(policy)));
  made->self_ = made;
  return made;
}

Handshakes::HandshakeRef Handshakes::find(uint64_t id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second.lock();
}

void Handshakes::accept(std::unique_ptr<env::Connection> connection, TlsStream::Role role) {
  if (not_begun_.size() >= max_not_begun_) drop(find(not_begun_.oldest_of_busiest_host()), kTooManyHandshakes);
  const uint64_t id = ++last_id_;
  const auto handshake = std::make_shared<Handshake>();
  handshake->id = id;
  handshake->host = RefusalLog::host_of(connection->peer().remote);
  handshake->since = loop_.now();
  handshake->stream = std::make_unique<TlsStream>(loop_, std::move(connection), std::move(role));
  by_id_.emplace(id, handshake);
  not_begun_.add(handshake->host, id);
  drop_after(policy_->handshake, handshake, kHandshakeTooSlow);
  handshake->stream->hold_handshake([this, id] { enqueue(find(id)); });
  handshake->stream->start_handshake(policy_->answer_to_plain,
                                     [this, id](const Result<>& result) { on_done(find(id), result); });
}

// The wait does not count against the client's time. Its limit is by default the 20 s after which gRPC dials again.
void Handshakes::enqueue(const HandshakeRef& handshake) {
  handshake->stage = Stage::Waiting;
  handshake->silence = loop_.now() - handshake->since;
  handshake->since = loop_.now();
  drop_after(2 * policy_->handshake, handshake, kTooManyHandshakes);
  queue_.push(handshake->host, 1, handshake->id);
  if (!is_scheduled_) schedule();
}

void Handshakes::schedule() {
  is_scheduled_ = true;
  loop_.post([self = self_.lock(), posted = loop_.now()] { self->begin_some(self->loop_.now() - posted); });
}

// This step gets an eighth of the time of the loop's other work. A client's certificate and first requests later cost
// about five times as much, so new clients get about half of a busy loop, and the turns do not grow longer and longer.
void Handshakes::begin_some(Duration waited) {
  const Instant end = loop_.now() + std::clamp<Duration>(waited / 8, milliseconds(2), milliseconds(20));
  while (!queue_.empty()) {
    const HandshakeRef next = find(queue_.front());
    if (next == nullptr || next->failed) {
      queue_.pop();
      continue;
    }
    const bool has_room = make_room_for(next->host);
    if (!has_room) {
      loop_.call_at(loop_.now() + kRetryForPlace, [self = self_.lock()] { self->schedule(); });
      return;
    }
    queue_.pop();
    begin(next);
    if (loop_.now() >= end) return schedule();
  }
  is_scheduled_ = false;
}

// A host with most of the places has no grace while another host waits, because that host would otherwise delay all.
bool Handshakes::make_room_for(const std::string& host) {
  if (begun_.size() < policy_->max_handshakes) return true;
  const HandshakeRef oldest = find(begun_.oldest_of_busiest_host());
  const bool others_wait = host != oldest->host || queue_.senders() > 1;
  const bool crowds_out = others_wait && begun_.size_of(oldest->host) > begun_.size() / 2;
  if (!oldest->failed && !crowds_out && loop_.now() - oldest->since < kHandshakeGrace) return false;
  drop(oldest, kTooManyHandshakes);
  return true;
}

void Handshakes::begin(const HandshakeRef& handshake) {
  not_begun_.remove(handshake->host, handshake->id);
  begun_.add(handshake->host, handshake->id);
  handshake->stage = Stage::Begun;
  handshake->since = loop_.now();
  drop_after(policy_->handshake - handshake->silence, handshake, kHandshakeTooSlow);
  handshake->stream->release_handshake();
}

// Called by the stream, so the stream must be destroyed or passed on in a later turn.
void Handshakes::on_done(const HandshakeRef& handshake, const Result<>& result) {
  if (!result) {
    handshake->failed = true;
    // A connection without any bytes is only a check whether the port is open, so it is not logged.
    const bool has_received = handshake->stream->has_received();
    if (has_received) refusals_.add(loop_.now(), handshake->host, result.error().message);
    return drop_after(has_received ? kAlertLinger : Duration(), handshake, {});
  }
  loop_.post([self = self_.lock(), stream = std::move(handshake->stream)]() mutable {
    if (!self->stopped_) self->on_accept_(std::move(stream));
  });
  forget(handshake);
}

void Handshakes::drop_after(Duration delay, const HandshakeRef& handshake, std::string_view why) {
  // The new timer is set first, because the old timer may be the last owner of this object.
  const env::TimerId timer =
      loop_.call_at(loop_.now() + delay, [self = self_.lock(), handshake, why] { self->drop(handshake, why); });
  loop_.cancel(std::exchange(handshake->timer, timer));
}

void Handshakes::drop(const HandshakeRef& handshake, std::string_view why) {
  if (!handshake->failed) refusals_.add(loop_.now(), handshake->host, why);
  forget(handshake);
}

void Handshakes::forget(const HandshakeRef& handshake) {
  (handshake->stage == Stage::Begun ? begun_ : not_begun_).remove(handshake->host, handshake->id);
  by_id_.erase(handshake->id);
  loop_.cancel(handshake->timer);
}

}  // namespace witan::os
