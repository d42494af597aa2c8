// check_register(): black-box linearizability check of one register, that is one key. It searches for an order of the
// calls that fits their results and real time, and uses only what clients observed. The search is the algorithm of Wing
// and Gong (1993) with Lowe's memoisation (2017). The worst case is exponential, so the search has a budget; a history
// of a few hundred calls, a handful of them concurrent, takes milliseconds.
//
// The only rule is `linearizability`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

// Value of a register; none if the key does not exist.
using RegisterValue = std::optional<std::string>;

struct RegisterRead {
  RegisterValue value;  // the result
};
struct RegisterWrite {
  std::string value;
};
struct RegisterDelete {};
struct RegisterCompareAndSet {
  RegisterValue expected;
  RegisterValue desired;
  bool swapped = false;  // the result; meaningless if the outcome is Unknown
};

struct RegisterCall {
  std::variant<RegisterRead, RegisterWrite, RegisterDelete, RegisterCompareAndSet> action;
  Instant invoked;
  // Meaningful for an Ok call only. A Failed call never takes effect, an Unknown call at any time after `invoked` or
  // never.
  Instant returned;
  CallOutcome outcome = CallOutcome::Ok;
};

struct RegisterOptions {
  RegisterValue initial;
  uint64_t step_budget = 500'000;  // states to visit; the default takes a few seconds at most
};

enum class Verdict : uint8_t { Linearizable, NotLinearizable, Undecided };

struct RegisterResult {
  Verdict verdict = Verdict::Undecided;
  uint64_t steps = 0;
  // Has one element if NotLinearizable. The window ends with the first call that no order explains, and omits earlier
  // reads that make no difference.
  std::vector<Violation> violations;
};

RegisterResult check_register(const std::vector<RegisterCall>& calls, const RegisterOptions& options = {});

std::string describe(const RegisterCall& call);

}  // namespace witan::verify
