// LoanReturner: makes the memory that clients have borrowed from the state usable for the state again (core P5).
//
// The allocator keeps freed pages for ten seconds, and the scattered pages of many watches cannot hold a large value.
// A state that grows quickly would therefore need its memory twice. So this class gives the allocator's free pages to
// the system, but only after clients have held more than the budget now allows, or while the process is close
// to the limit of its memory.
//
// The allocator looks at its clock only while the process allocates much. So this class also makes it release the
// pages whose ten seconds are over, or a quiet member would keep the memory of its compacted history.
#pragma once

#include <cstddef>
#include <cstdint>

#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/memory_budget.h"
#include "foundation/os/thread_pool.h"
#include "foundation/os/worker.h"

namespace witan::server {

class LoanReturner {
 public:
  // `loop` must be closed before this object is destroyed.
  LoanReturner(os::ThreadPool& pool, env::Loop& loop, env::MemoryBudget budget);

  // Call it once, on the loop.
  void start() { check(); }

 private:
  void check();
  void check_after(Duration pause);

  env::Loop& loop_;
  os::Worker worker_;  // the release of a gigabyte takes too long for a loop
  const env::MemoryBudget budget_;
  const uint64_t tight_from_;  // resident bytes; 0: the limit is unknown
  size_t peak_ = 0;            // the most that clients have held since the last release
  Instant next_decay_;
};

}  // namespace witan::server
