// Scheduler: the clock and event queue of a simulated world. Everything in a world is an event of this queue, in one
// thread. Equal seeds give equal histories, which the hash verifies.
#pragma once

#include <cstdint>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"

namespace witan::env::testing {

class Scheduler {
 public:
  // With `permute`, events of equal time run in a random order, otherwise in the order of the calls.
  Scheduler(Rng rng, bool permute) : rng_(std::move(rng)), permute_(permute) {}

  Instant now() const { return now_; }
  // Runs `task` at `when`, or now if that time has passed, but never inside this call.
  void at(Instant when, Task task);
  void after(Duration delay, Task task) { at(now_ + delay, std::move(task)); }

  // Runs the next event if it is not later than `end`. Otherwise sets the clock to `end` and returns false.
  bool step(Instant end);

  // Adds a word to the hash of the history, such as a member's action or a number of bytes sent.
  void fold(uint64_t word) { hash_ = (hash_ ^ word) * kPrime; }
  uint64_t hash() const { return hash_; }
  uint64_t events() const { return events_; }
  // The hash after every kWindow events. Two histories diverge in the first window whose hashes differ.
  static constexpr uint64_t kWindow = 1024;
  const std::vector<uint64_t>& windows() const { return windows_; }

 private:
  static constexpr uint64_t kPrime = 0x9E3779B97F4A7C15u;
  struct Event {
    Instant when;
    uint64_t order;   // random order of events of equal time; 0 without `permute`
    uint64_t number;  // number of the call to at()
    size_t slot;      // index in tasks_, because a heap moves its elements
  };

  Rng rng_;
  const bool permute_;
  Instant now_{1'000'000'000};
  std::vector<Event> queue_;  // a heap, the earliest first
  std::vector<Task> tasks_;
  std::vector<size_t> free_;  // slots of tasks_
  uint64_t asked_ = 0;
  uint64_t events_ = 0;
  uint64_t hash_ = 1;
  std::vector<uint64_t> windows_;
};

}  // namespace witan::env::testing
