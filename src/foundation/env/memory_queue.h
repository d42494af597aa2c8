// MemoryQueue: work that waits in fair turns until its memory is reserved (core P5).
//
// The order is that of fair queueing: each piece of work gets a ticket with a virtual finish time from MemoryTurns, and
// the lowest finish time is next. Each loop has its own queue, and *announces* its first finish time and its waiting
// bytes to the queues of the other loops.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "foundation/base/result.h"
#include "foundation/env/activity.h"
#include "foundation/env/loop.h"
#include "foundation/env/memory_budget.h"
#include "foundation/env/memory_turns.h"
#include "foundation/env/metrics.h"
#include "foundation/env/timer.h"

namespace witan::env {

// Belongs to one loop. All queues of a budget that have the same use share their turns. The destructor drops the
// waiting work.
class MemoryQueue {
 public:
  static constexpr Duration kLongestWait = seconds(30);

  struct Work {
    size_t bytes = 0;            // at most MemoryBudget::largest_reservation() of them are reserved
    Function<bool()> is_wanted;  // null: always
    // Runs once. Errors: Exhausted after kLongestWait; Unavailable if the work is not wanted or is cancelled.
    Function<void(Result<Reservation>)> start;
  };

  MemoryQueue(Loop& loop, MemoryBudget budget, MemoryUse use)
      : loop_(loop), budget_(std::move(budget)), use_(use), turns_(budget_.turns(use)), timer_(loop) {}
  ~MemoryQueue();
  MemoryQueue(const MemoryQueue&) = delete;
  MemoryQueue& operator=(const MemoryQueue&) = delete;

  // Starts the work within this call if there is room and no work waits in any queue.
  void add(std::string_view sender, Work work);
  void cancel_all();

  size_t size() const { return queue_.size(); }
  void measure(MetricPage& page) const;

 private:
  struct Waiting {
    Work work;
    Instant since;
    std::string sender;
    MemoryTurns::Ticket ticket;
  };

  using Queue = std::multimap<uint64_t, Waiting>;  // by the finish of the ticket

  // The size of the reservation, which depends on the present capacity.
  size_t bytes_of(const Work& work) const;
  void start(Work work);
  // Removes work from the queue. The caller ends its ticket.
  Waiting take(Queue::iterator place);
  // Shows the state of this queue to the other queues.
  void announce();
  // Starts the work that fits. Runs again soon while work waits, because other loops return memory without a notice.
  void poll();
  // Ends the work that is not wanted, or has waited for too long.
  void drop_stale();

  Loop& loop_;
  const MemoryBudget budget_;
  const MemoryUse use_;
  MemoryTurns& turns_;
  MemoryTurns::Announcement* announcement_ = nullptr;  // null while the queue is empty
  Queue queue_;
  size_t bytes_ = 0;  // of the tickets in queue_
  SlowedSenders slowed_;
  Timer timer_;
  Instant next_drop_;
};

// Adds the metrics of a queue whose requests wait for `cause`.
void measure_waiting(MetricPage& page, std::string_view cause, size_t waiting, uint64_t slowed);
// Adds the metrics of the budget. Only one loop calls this.
void measure_budget(MetricPage& page, const MemoryBudget& budget);

}  // namespace witan::env
