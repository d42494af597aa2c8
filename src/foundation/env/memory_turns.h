// MemoryTurns: one fair order for the work that waits in the MemoryQueues of all APIs and loops (core P5a).
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "foundation/env/bytes_by_sender.h"

namespace witan::env {

// Weighted fair queueing with the virtual time of FairQueue. A FairQueue belongs to one loop, so a user would get one
// share for each API and loop. Here the work stays on its loop, and the loops share only numbers: each piece of work
// gets a ticket, and each queue announces its first ticket. A queue leaves room for the queues with earlier tickets.
//
// All methods may be called on any loop. A race can only change the order of two tickets.
class MemoryTurns {
 public:
  struct Ticket {
    uint64_t finish = 0;  // the virtual time at which the sender has received this work and its other waiting work
    BytesBySender::Slot sender{};
    size_t bytes = 0;  // > 0
  };
  // The state of one queue, which only that queue writes.
  struct Announcement {
    std::atomic<bool> is_taken{false};
    std::atomic<uint64_t> first_finish{0};
    std::atomic<size_t> bytes{0};  // of all its work; 0 while is_taken is false
  };

  // True if no work waits in any queue.
  bool is_idle() const { return senders_ == 0; }

  // Each ticket must be ended by serve() or cancel().
  Ticket issue(BytesBySender::Slot sender, size_t bytes);
  void serve(const Ticket& ticket);
  void cancel(const Ticket& ticket);

  // Returns null if all announcements are taken. Other queues then leave no room for the queue of the caller.
  Announcement* take_announcement();
  // The bytes that wait in the queues whose first ticket is earlier than `ticket`.
  size_t bytes_before(const Ticket& ticket) const;

 private:
  static constexpr size_t kMaxQueues = 256;  // with waiting work; an API loop has at most four

  BytesBySender waiting_;
  std::atomic<int64_t> senders_{0};  // the slots of waiting_ that are not 0
  std::atomic<uint64_t> time_{0};
  std::array<Announcement, kMaxQueues> queues_;
};

}  // namespace witan::env
