#include "foundation/env/memory_turns.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "foundation/base/check.h"

namespace witan::env {

MemoryTurns::Ticket MemoryTurns::issue(BytesBySender::Slot sender, size_t bytes) {
  CHECK(bytes > 0);
  const size_t of_sender = waiting_.add(sender, bytes);
  if (of_sender == bytes) ++senders_;
  return {.finish = time_ + of_sender, .sender = sender, .bytes = bytes};
}

// The virtual time advances by the share of each waiting sender, so that new tickets do not pass old ones for ever.
void MemoryTurns::serve(const Ticket& ticket) {
  const auto senders = static_cast<size_t>(std::max<int64_t>(senders_, 1));
  time_ += (ticket.bytes + senders - 1) / senders;
  cancel(ticket);
}

void MemoryTurns::cancel(const Ticket& ticket) {
  const size_t left = waiting_.subtract(ticket.sender, ticket.bytes);
  if (left == 0) --senders_;
}

MemoryTurns::Announcement* MemoryTurns::take_announcement() {
  for (Announcement& queue : queues_) {
    const bool was_taken = queue.is_taken.exchange(true);
    if (!was_taken) return &queue;
  }
  return nullptr;
}

size_t MemoryTurns::bytes_before(const Ticket& ticket) const {
  size_t bytes = 0;
  for (const Announcement& queue : queues_) {
    if (queue.first_finish < ticket.finish) bytes += queue.bytes;
  }
  return bytes;
}

}  // namespace witan::env
