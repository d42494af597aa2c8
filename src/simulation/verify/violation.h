// Violation: report of a checker that a recorded history breaks a rule. An empty list of violations means that the
// history keeps all rules.
//
// The checkers of this module are pure functions of a finished history. Times in a history are instants of the
// simulated world's virtual clock, so instants of different members can be compared.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/time.h"

namespace witan::verify {

struct Violation {
  std::string rule;                 // short name; the checker's header lists its rules
  std::string what;                 // one sentence with the numbers
  std::vector<std::string> window;  // the smallest part of the history that shows the violation, one line each
};

// Outcome of a call as its client knows it (core P2).
enum class CallOutcome : uint8_t {
  Ok,       // applied, and the reply has the result
  Failed,   // certainly not applied, neither then nor later
  Unknown,  // may be applied, possibly after the client stopped waiting
};

std::string_view outcome_name(CallOutcome outcome);

// Collects at most kMost violations. One fault can break thousands of calls, and the first few are enough to find it.
class Findings {
 public:
  static constexpr size_t kMost = 10;

  void add(std::string rule, std::string what, std::vector<std::string> window = {});
  bool full() const { return violations_.size() >= kMost; }
  // Returns the violations and clears the list.
  std::vector<Violation> take() { return std::exchange(violations_, {}); }

 private:
  std::vector<Violation> violations_;
};

// Formats a violation for people: rule and sentence, then the window, one indented line each.
std::string describe(const Violation& violation);

// Formats an instant in milliseconds with six decimals.
std::string describe(Instant instant);

// Quotes `bytes`. Unprintable bytes are escaped, and the middle of a long string is replaced by its length.
std::string printable(std::string_view bytes);

}  // namespace witan::verify
