#include "program/server/loan_returner.h"
#include "foundation/os/machine.h"
#include "foundation/os/memory.h"

#include <algorithm>
#include <cstddef>
#include <utility>

// The control function of jemalloc. It is null in a program with another allocator, such as that of a sanitizer.
extern "C" [[gnu::weak, gnu::visibility("default")]] int mallctl(const char* name, void* old_value, size_t* old_size,
                                                                 void* new_value, size_t new_size);

namespace witan::server {
namespace {

// A state grows by a few tens of mebibytes at most in this time.
constexpr Duration kLoanCheckInterval = milliseconds(200);
// The last quarter of a small member must outlast this time, also while history is written and compacted at once.
constexpr Duration kTightCheckInterval = milliseconds(25);
constexpr Duration kDecayInterval = seconds(1);

void release_free_pages() {
  // For jemalloc, the number 4096 stands for all arenas.
  if (mallctl != nullptr) mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
}

void release_old_pages() {
  if (mallctl != nullptr) mallctl("arena.4096.decay", nullptr, nullptr, nullptr, 0);
}

}  // namespace

LoanReturner::LoanReturner(os::ThreadPool& pool, env::Loop& loop, env::MemoryBudget budget)
    : loop_(loop), worker_(pool, loop, "memory"), budget_(std::move(budget)), tight_from_(os::usable_memory() / 4 * 3) {
}

void LoanReturner::check() {
  if (loop_.now() >= next_decay_) {
    next_decay_ = loop_.now() + kDecayInterval;
    worker_.run(release_old_pages, {});
  }
  const size_t used = budget_.used();
  peak_ = std::max(peak_, used);
  const bool is_tight = tight_from_ != 0 && os::resident_memory() > tight_from_;
  if (peak_ <= budget_.capacity() && !is_tight) return check_after(kLoanCheckInterval);
  peak_ = used;
  worker_.run(release_free_pages, [this] { check_after(kTightCheckInterval); });
}

void LoanReturner::check_after(Duration pause) {
  loop_.call_at(loop_.now() + pause, [this] { check(); });
}

}  // namespace witan::server
