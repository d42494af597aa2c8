// Helpers for the tests of the checkers.
#pragma once

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/kv.h"
#include "simulation/verify/truth.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

inline Instant at_ms(int64_t ms) { return Instant{} + milliseconds(ms); }

// Applies the operation to the latest revision and returns the reply of a correct server.
inline Reply commit(Truth& truth, const Operation& operation, Instant when) {
  Effect effect = evaluate(truth, operation, truth.revision());
  if (!effect.changes.empty()) truth.append(truth.revision() + 1, std::move(effect.changes), when);
  return effect.reply;
}

// Names of the broken rules.
inline std::set<std::string> broken(const std::vector<Violation>& violations) {
  std::set<std::string> rules;
  for (const Violation& violation : violations) rules.insert(violation.rule);
  return rules;
}

// Formats violations for the message of a failed expectation.
inline std::string told(const std::vector<Violation>& violations) {
  std::string text;
  for (const Violation& violation : violations) text += describe(violation) + "\n";
  return text;
}

using Rules = std::set<std::string>;

// Succeeds if exactly `rules` are broken, and each violation shows a part of the history.
inline ::testing::AssertionResult breaks(const std::vector<Violation>& violations, const Rules& rules) {
  if (broken(violations) != rules) return ::testing::AssertionFailure() << "violations:\n" << told(violations);
  for (const Violation& violation : violations) {
    if (violation.window.empty()) return ::testing::AssertionFailure() << violation.rule << " shows no history";
  }
  return ::testing::AssertionSuccess();
}

}  // namespace witan::verify

#define EXPECT_BROKEN(violations, ...) EXPECT_TRUE(breaks(violations, Rules{__VA_ARGS__}))
#define EXPECT_ACCEPTED(violations) EXPECT_TRUE(breaks(violations, {}))
