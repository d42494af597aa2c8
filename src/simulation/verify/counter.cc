#include "simulation/verify/counter.h"

#include <fmt/format.h>

namespace witan::verify {

std::vector<Violation> check_counter(const CounterHistory& counter) {
  Findings findings;
  for (const CounterRead& read : counter.reads) {
    int64_t least = 0;
    int64_t most = 0;
    for (const Increment& increment : counter.increments) {
      if (increment.outcome == CallOutcome::Ok && increment.returned < read.invoked) least += increment.amount;
      if (increment.outcome != CallOutcome::Failed && increment.invoked < read.returned) most += increment.amount;
    }
    const std::vector<std::string> window{
        fmt::format("read [{}, {}]", describe(read.invoked), describe(read.returned))};
    if (read.value < least) {
      findings.add("lost", fmt::format("{} is {}, but {} were acknowledged", counter.name, read.value, least), window);
    }
    if (read.value > most) {
      findings.add("twice", fmt::format("{} is {}, but at most {} were added", counter.name, read.value, most), window);
    }
  }
  return findings.take();
}

}  // namespace witan::verify
