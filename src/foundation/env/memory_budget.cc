#include "foundation/env/memory_budget.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace witan::env {

namespace {

// More answers at once would not be finished sooner, because one loop collects them. So a large budget stays unused.
constexpr size_t kAnswersInProgress = size_t{96} << 20;
// An answer of this size, such as a page, does not wait for a very large answer.
constexpr size_t kModerateAnswer = size_t{1} << 20;

}  // namespace

// Two loops may find the same room. The last eighth of the limit allows for that, and for small requests and answers.
bool MemoryBudget::has_room(MemoryUse use, size_t bytes) const {
  const bool fits = used() + bytes <= limit_ - limit_ / 8;
  const size_t of_use = used(use);
  switch (use) {
    case MemoryUse::Answers: {
      const size_t most = std::min(kAnswersInProgress, limit_ / 2);
      return fits && (of_use + bytes <= most || of_use <= most / 4 || bytes <= kModerateAnswer);
    }
    case MemoryUse::Requests: return fits && of_use + bytes <= limit_ / 2;
    case MemoryUse::Watches: return of_use + bytes <= limit_ / 4;  // a watch cannot wait for the other uses
    case MemoryUse::Buffers: break;
  }
  return fits;
}

// Below this mark, the largest reservation fits beside the watches.
size_t MemoryBudget::shortage(size_t uncounted) const {
  const size_t mark = used(MemoryUse::Watches) + limit_ / 4;
  return std::max(used() + uncounted, mark) - mark;
}

bool MemoryShare::resize(size_t bytes) {
  const size_t before = std::exchange(size_, bytes);
  if (bytes == before) return true;
  const size_t change = bytes - before;  // wraps around for a smaller size
  budget_.count_of(use_).fetch_add(change, std::memory_order_relaxed);
  budget_.counts_->total.fetch_add(change, std::memory_order_relaxed);
  return bytes < before || bytes <= MemoryBudget::kSmall || !budget_.is_full();
}

void MemoryShare::take(MemoryShare& other) {
  const size_t bytes = std::exchange(other.size_, 0);
  size_ += bytes;
  if (use_ == other.use_) return;
  budget_.count_of(use_).fetch_add(bytes, std::memory_order_relaxed);
  budget_.count_of(other.use_).fetch_sub(bytes, std::memory_order_relaxed);
}

}  // namespace witan::env
