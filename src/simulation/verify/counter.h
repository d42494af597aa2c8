// check_counter(): checks the increments and reads of one counter of the client library. The rules:
//
//   lost   a read contains all increments that were acknowledged before the read began
//   twice  a read contains no increment more than once, and none that was certainly not done. Increments with an
//   unknown
//          outcome count once or not at all
//
// For a read after the end of all increments this means: acknowledged <= value <= acknowledged + unknown.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

struct Increment {
  int64_t amount = 1;  // > 0
  Instant invoked;
  Instant returned;
  CallOutcome outcome = CallOutcome::Unknown;
};

struct CounterRead {
  int64_t value = 0;
  Instant invoked;
  Instant returned;
};

struct CounterHistory {
  std::string name;
  std::vector<Increment> increments;
  std::vector<CounterRead> reads;
};

std::vector<Violation> check_counter(const CounterHistory& counter);

}  // namespace witan::verify
