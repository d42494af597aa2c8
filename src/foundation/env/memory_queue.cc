#include "foundation/env/memory_queue.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

namespace witan::env {

namespace {

constexpr Duration kMemoryPollInterval = milliseconds(5);
constexpr Duration kDropInterval = milliseconds(250);  // drop_stale() visits all work

}  // namespace

void MemoryQueue::add(std::string_view sender, Work work) {
  work.bytes = std::min(work.bytes, budget_.largest_reservation());
  if (queue_.empty() && budget_.has_room(use_, work.bytes)) return start(std::move(work));
  if (queue_.empty()) timer_.start(kMemoryPollInterval, [this] { poll(); });
  const size_t cost = std::max<size_t>(work.bytes, 1);
  queue_.push(sender, cost, {std::move(work), loop_.now()});
}

void MemoryQueue::start(Work work) {
  auto reservation = std::make_shared<MemoryShare>(budget_, use_);
  reservation->resize(work.bytes);
  work.start(std::move(reservation));
}

void MemoryQueue::poll() {
  const Instant now = loop_.now();
  if (now >= next_drop_) drop_stale();
  while (!queue_.empty() && budget_.has_room(use_, queue_.front().work.bytes)) {
    slowed_.add(now, queue_.front_sender(), now - queue_.front().since);
    start(queue_.pop().work);
  }
  if (!queue_.empty()) timer_.start(kMemoryPollInterval, [this] { poll(); });
}

void MemoryQueue::drop_stale() {
  const Instant now = loop_.now();
  next_drop_ = now + kDropInterval;
  const auto is_late = [now](const Waiting& waiting) { return now - waiting.since >= kLongestWait; };
  const auto is_stale = [&](Waiting& waiting) {
    return is_late(waiting) || (waiting.work.is_wanted && !waiting.work.is_wanted());
  };
  for (Waiting& waiting : queue_.take_if(is_stale)) {
    waiting.work.start(is_late(waiting) ? fail(Code::Exhausted, "no memory became free in time")
                                        : fail(Code::Unavailable, "the answer is no longer needed"));
  }
}

void MemoryQueue::cancel_all() {
  for (Waiting& waiting : queue_.take_if([](const Waiting&) { return true; })) {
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
  page.add(kLimit, static_cast<double>(budget.limit()));
}

}  // namespace witan::env
