#include "program/server/loan_returner.h"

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

void release_free_pages() {
  // For jemalloc, the number 4096 stands for all arenas.
  if (mallctl != nullptr) mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
}

}  // namespace

LoanReturner::LoanReturner(os::ThreadPool& pool, env::Loop& loop, env::MemoryBudget budget)
    : loop_(loop), worker_(pool, loop, "memory"), budget_(std::move(budget)) {}

void LoanReturner::check() {
  const size_t used = budget_.used();
  peak_ = std::max(peak_, used);
  if (peak_ <= budget_.capacity()) return check_later();
  peak_ = used;
  worker_.run(release_free_pages, [this] { check_later(); });
}

void LoanReturner::check_later() {
  loop_.call_at(loop_.now() + kLoanCheckInterval, [this] { check(); });
}

}  // namespace witan::server
