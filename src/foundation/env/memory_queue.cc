#include "foundation/env/memory_queue.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

namespace witan::env {

namespace {

constexpr Duration kMemoryPollInterval = milliseconds(5);
constexpr Duration kTurnPollInterval = milliseconds(1);  // there is room, but another queue has the turn
constexpr Duration kDropInterval = milliseconds(250);    // drop_stale() visits all work

}  // namespace

MemoryQueue::~MemoryQueue() {
  while (!queue_.empty()) turns_.cancel(take(queue_.begin()).ticket);
}

size_t MemoryQueue::bytes_of(const Work& work) const { return std::min(work.bytes, budget_.largest_reservation(use_)); }

void MemoryQueue::add(std::string_view sender, Work work) {
  const size_t bytes = bytes_of(work);
  if (turns_.is_idle() && budget_.has_room(use_, bytes)) return start(std::move(work));
  if (queue_.empty()) timer_.start(kTurnPollInterval, [this] { poll(); });
  const MemoryTurns::Ticket ticket = turns_.issue(BytesBySender::slot_of(sender), std::max<size_t>(bytes, 1));
  queue_.emplace(ticket.finish, Waiting{std::move(work), loop_.now(), std::string(sender), ticket});
  bytes_ += ticket.bytes;
  announce();
}

void MemoryQueue::start(Work work) {
  auto reservation = std::make_shared<MemoryShare>(budget_, use_);
  reservation->resize(bytes_of(work));
  work.start(std::move(reservation));
}

MemoryQueue::Waiting MemoryQueue::take(Queue::iterator place) {
  Waiting waiting = std::move(place->second);
  queue_.erase(place);
  bytes_ -= waiting.ticket.bytes;
  announce();
  return waiting;
}

void MemoryQueue::announce() {
  if (announcement_ == nullptr) announcement_ = turns_.take_announcement();
  if (announcement_ == nullptr) return;
  if (!queue_.empty()) announcement_->first_finish = queue_.begin()->first;
  announcement_->bytes = bytes_;
  if (queue_.empty()) std::exchange(announcement_, nullptr)->is_taken = false;
}

// Work may pass the earlier tickets of other queues only if all work of those queues fits, too. So a busy loop delays
// no other loop while there is enough memory.
void MemoryQueue::poll() {
  const Instant now = loop_.now();
  if (now >= next_drop_) drop_stale();
  while (!queue_.empty()) {
    const Waiting& first = queue_.begin()->second;
    const size_t bytes = bytes_of(first.work);
    if (!budget_.has_room(use_, bytes)) return timer_.start(kMemoryPollInterval, [this] { poll(); });
    if (!budget_.has_room(use_, bytes + turns_.bytes_before(first.ticket))) {
      return timer_.start(kTurnPollInterval, [this] { poll(); });
    }
    Waiting next = take(queue_.begin());
    turns_.serve(next.ticket);
    slowed_.add(now, next.sender, now - next.since);
    start(std::move(next.work));
  }
}

// The callbacks run after the walk, because a callback may add work.
void MemoryQueue::drop_stale() {
  const Instant now = loop_.now();
  next_drop_ = now + kDropInterval;
  const auto is_late = [now](const Waiting& waiting) { return now - waiting.since >= kLongestWait; };
  std::vector<Waiting> stale;
  for (auto next = queue_.begin(); next != queue_.end();) {
    const auto place = next++;
    Work& work = place->second.work;
    if (is_late(place->second) || (work.is_wanted && !work.is_wanted())) stale.push_back(take(place));
  }
  for (Waiting& waiting : stale) {
    turns_.cancel(waiting.ticket);
    waiting.work.start(is_late(waiting) ? fail(Code::Exhausted, "no memory became free in time")
                                        : fail(Code::Unavailable, "the answer is no longer needed"));
  }
}

void MemoryQueue::cancel_all() {
  std::vector<Waiting> all;
  while (!queue_.empty()) all.push_back(take(queue_.begin()));
  for (Waiting& waiting : all) {
    turns_.cancel(waiting.ticket);
    waiting.work.start(fail(Code::Unavailable, "the work was cancelled"));
  }
}

void MemoryQueue::measure(MetricPage& page) const {
  measure_waiting(page, "memory", queue_.size(), slowed_.count());
  slowed_.report(loop_.now(), page.activity.slowed);
}

void measure_waiting(MetricPage& page, std::string_view cause, size_t waiting, uint64_t slowed) {
  constexpr Metric kWaiting{"witan_waiting_requests", MetricKind::Gauge,
                            "Requests that wait for their turn or for memory."};
  constexpr Metric kSlowed{"witan_slowed_requests_total", MetricKind::Counter,
                           "Requests that waited 20 ms or longer for their turn or for memory."};
  const std::string labels = fmt::format(R"(cause="{}")", cause);
  page.add(kWaiting, static_cast<double>(waiting), labels);
  page.add(kSlowed, static_cast<double>(slowed), labels);
}

void measure_budget(MetricPage& page, const MemoryBudget& budget) {
  constexpr Metric kUsed{"witan_client_memory_bytes", MetricKind::Gauge,
                         "Memory that is reserved or used for clients."};
  constexpr Metric kLimit{"witan_client_memory_limit_bytes", MetricKind::Gauge, "The budget of memory for clients."};
  page.add(kUsed, static_cast<double>(budget.used(MemoryUse::Answers)), R"(use="answers")");
  page.add(kUsed, static_cast<double>(budget.used(MemoryUse::Requests)), R"(use="requests")");
  page.add(kUsed, static_cast<double>(budget.used(MemoryUse::Watches)), R"(use="watches")");
  page.add(kUsed, static_cast<double>(budget.used(MemoryUse::Buffers)), R"(use="buffers")");
  page.add(kLimit, static_cast<double>(budget.capacity()));
}

}  // namespace witan::env
