// Releases: knows the keys and leases that a client is still deleting in the background, so that a program can wait
// for the deletions.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <set>

#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/timer.h"

namespace witan::client {

// All calls and callbacks run on the loop.
class Releases {
 public:
  // The release is under way until the last copy is destroyed. May outlive the Releases.
  using UnderWay = std::shared_ptr<void>;

  explicit Releases(env::Loop& loop) : loop_(loop) {}

  UnderWay begin();

  // Calls `done` when the releases that are under way now have ended, or with Timeout. Ignores the releases at which an
  // earlier wait has timed out, so that one refused deletion does not delay all later waits.
  void await(Duration timeout, Function<void(Result<>)> done);

 private:
  struct Waiter {
    explicit Waiter(env::Loop& loop) : timer(loop) {}

    env::Timer timer;
    uint64_t after = 0;  // waits for the releases with after < number <= last
    uint64_t last = 0;
    Function<void(Result<>)> done;
  };

  // Completes the waiters that have no release left.
  void notify();

  env::Loop& loop_;
  std::set<uint64_t> under_way_;  // the numbers of the releases, which count from 1
  uint64_t last_ = 0;
  uint64_t last_overdue_ = 0;  // <= last_
  std::list<Waiter> waiters_;
  Guard guard_;
};

}  // namespace witan::client
