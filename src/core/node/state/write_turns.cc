#include "core/node/state/write_turns.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/base/crc32c.h"
#include "foundation/env/memory_queue.h"

namespace witan::node {

void WriteTurns::note_sender(Instant now, std::string_view sender) {
  // A client that sends once in this time never finds a whole window in front of its write.
  constexpr Duration kActiveFor = seconds(5);
  if (sender.empty() || sender == last_sender_) return;
  if (!last_sender_.empty()) shared_until_ = now + kActiveFor;
  last_sender_ = sender;
}

bool WriteTurns::window_has_room(Instant now) const {
  return !closed_ && in_window_ < (now < shared_until_ ? kSharedWindow : kWholeWindow);
}

std::optional<WriteTurns::Pass> WriteTurns::add(Instant now, const Write& write) {
  if (write.sender.empty()) return Pass();
  note_sender(now, write.sender);

  const auto slot = static_cast<uint16_t>(crc32c(write.sender) % light_by_slot_.size());
  const bool is_modest = light_by_slot_[slot] + write.cost <= kLightOfSender && !queue_.has(write.sender);
  const bool may_overtake = (is_modest || write.is_urgent) && !sessions_.contains(write.session);
  if (may_overtake && light_ + write.cost <= kLightWindow) {
    light_ += write.cost;
    light_by_slot_[slot] += static_cast<uint32_t>(write.cost);
    return Pass{write.cost, slot};
  }
  if (queue_.empty() && window_has_room(now)) {
    in_window_ += write.cost;
    return Pass{write.cost, std::nullopt};
  }

  std::string_view sender = write.sender;
  if (write.session != store::LeaseId(0)) {
    WaitingSession& session = sessions_[write.session];
    if (session.writes == 0) session.sender = sender;
    ++session.writes;
    sender = session.sender;
  }
  queue_.push(sender, write.cost, {write.request, write.cost, write.session, now});
  return std::nullopt;
}

std::optional<std::pair<uint64_t, WriteTurns::Pass>> WriteTurns::next(Instant now) {
  if (queue_.empty() || !window_has_room(now)) return std::nullopt;
  note_sender(now, queue_.front_sender());
  slowed_.add(now, queue_.front_sender(), now - queue_.front().since);
  const Waiting write = queue_.pop();
  leave_queue(write);
  in_window_ += write.cost;
  return std::pair(write.request, Pass{write.cost, std::nullopt});
}

void WriteTurns::drop_before(uint64_t request) {
  const auto has_ended = [request](const Waiting& write) { return write.request < request; };
  for (const Waiting& write : queue_.take_if(has_ended)) leave_queue(write);
}

void WriteTurns::leave_queue(const Waiting& write) {
  const auto session = sessions_.find(write.session);
  if (session == sessions_.end()) return;
  --session->second.writes;
  if (session->second.writes == 0) sessions_.erase(session);
}

void WriteTurns::finish(const Pass& pass) {
  size_t& in_flight = pass.light_slot ? light_ : in_window_;
  CHECK(in_flight >= pass.cost, "a pass was returned twice");
  in_flight -= pass.cost;
  if (pass.light_slot) light_by_slot_[*pass.light_slot] -= static_cast<uint32_t>(pass.cost);
}

void WriteTurns::measure(Instant now, env::MetricPage& page) const {
  env::measure_waiting(page, "turn", queue_.size(), slowed_.count());
  slowed_.report(now, page.activity.slowed);
}

}  // namespace witan::node
