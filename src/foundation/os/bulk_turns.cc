#include "foundation/os/bulk_turns.h"

#include <algorithm>
#include <utility>

namespace witan::os {

bool BulkTurns::admit(size_t bytes) {
  if (is_scheduled_ || admitted_ >= kAtOnce) return false;
  admitted_ += bytes;
  return true;
}

void BulkTurns::wait(env::Loop& loop, Task send_slice) {
  waiting_.push_back(std::move(send_slice));
  if (!is_scheduled_) schedule(loop);
}

void BulkTurns::schedule(env::Loop& loop) {
  is_scheduled_ = true;
  loop.post([this, &loop, posted = loop.now()] { run(loop, loop.now() - posted); });
}

// env::Turns is not used, because its limit of 16 slices in a turn would starve the output of a loop with long turns.
void BulkTurns::run(env::Loop& loop, Duration waited) {
  const Instant end = loop.now() + std::clamp<Duration>(waited, milliseconds(1), milliseconds(50));
  do {
    Task send_slice = std::move(waiting_.front());
    waiting_.pop_front();
    send_slice();
  } while (!waiting_.empty() && loop.now() < end);
  admitted_ = 0;
  is_scheduled_ = false;
  if (!waiting_.empty()) schedule(loop);
}

}  // namespace witan::os
