#include "foundation/env/memory_budget.h"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/env/bytes_by_sender.h"
#include "foundation/env/memory_turns.h"

namespace witan::env {

namespace {

// More answers at once would not be finished sooner, because one loop collects them. So a large budget stays unused.
constexpr size_t kAnswersInProgress = size_t{96} << 20;
// An answer of this size, such as a page, does not wait for a very large answer.
constexpr size_t kModerateAnswer = size_t{1} << 20;

}  // namespace

struct MemoryBudget::CountsWithSenders : Counts {
  MemoryTurns answers;
  MemoryTurns requests;
  BytesBySender watches;
};

MemoryBudget::MemoryBudget(size_t limit) : limit_(limit), counts_(std::make_shared<CountsWithSenders>()) {}

MemoryTurns& MemoryBudget::turns(MemoryUse use) const {
  CHECK(use == MemoryUse::Answers || use == MemoryUse::Requests);
  auto& counts = static_cast<CountsWithSenders&>(*counts_);
  return use == MemoryUse::Answers ? counts.answers : counts.requests;
}

BytesBySender& MemoryBudget::watches_by_sender() const { return static_cast<CountsWithSenders&>(*counts_).watches; }

// Half of the state's memory is never lent, so that the usual growth of the state takes nothing back from clients.
// If the state grows further while clients use the loan, large writes find no room until the loan is returned.
void MemoryBudget::on_state_size(size_t bytes) const {
  const size_t most = counts_->state_limit;
  const size_t loan = most - std::clamp(bytes, most / 2, most);
  // All loops read this cache line, and the loan of a small state never changes.
  if (counts_->loan.load(std::memory_order_relaxed) != loan) counts_->loan.store(loan, std::memory_order_relaxed);
}

// Two loops may find the same room. The last eighth allows for that, and for small requests and answers.
bool MemoryBudget::has_room(MemoryUse use, size_t bytes) const {
  const bool fits = used() + bytes <= capacity() / 8 * 7;
  const size_t of_use = used(use);
  switch (use) {
    case MemoryUse::Answers: {
      const size_t most = std::min(kAnswersInProgress, limit_ / 2);
      return fits && (of_use + bytes <= most || of_use <= most / 4 || bytes <= kModerateAnswer);
    }
    case MemoryUse::Requests: return fits && of_use + bytes <= limit_ / 2;
    case MemoryUse::Watches: return of_use + bytes <= capacity() / 2;  // a watch cannot wait for the other uses
    case MemoryUse::Buffers: break;
  }
  return fits;
}

// Below this mark, the largest reservation fits beside the watches.
size_t MemoryBudget::shortage(size_t uncounted) const {
  const size_t mark = std::min(used(MemoryUse::Watches) + capacity() / 4, capacity() / 8 * 5);
  return std::max(used() + uncounted, mark) - mark;
}

bool MemoryShare::resize(size_t bytes) {
  const size_t before = std::exchange(size_, bytes);
  if (bytes == before) return true;
  const size_t change = bytes - before;  // wraps around for a smaller size
  budget_.count_of(use_).fetch_add(change, std::memory_order_relaxed);
  budget_.counts_->total.fetch_add(change, std::memory_order_relaxed);
  if (bytes < before || bytes <= MemoryBudget::kSmall || !budget_.is_full()) return true;
  budget_.counts_->overruns.fetch_add(1, std::memory_order_relaxed);
  return false;
}

void MemoryShare::take(MemoryShare& other) {
  const size_t bytes = std::exchange(other.size_, 0);
  size_ += bytes;
  if (use_ == other.use_) return;
  budget_.count_of(use_).fetch_add(bytes, std::memory_order_relaxed);
  budget_.count_of(other.use_).fetch_sub(bytes, std::memory_order_relaxed);
}

}  // namespace witan::env
