#include "simulation/verify/counter.h"

#include <gtest/gtest.h>

#include "simulation/verify/testing/helpers.h"

namespace witan::verify {
namespace {

// 5 acknowledged, 3 unknown, 7 certainly not done; then one read.
CounterHistory counter_with(int64_t value) {
  return {.name = "counter",
          .increments = {{.amount = 5, .invoked = at_ms(1), .returned = at_ms(2), .outcome = CallOutcome::Ok},
                         {.amount = 3, .invoked = at_ms(2), .returned = at_ms(9), .outcome = CallOutcome::Unknown},
                         {.amount = 7, .invoked = at_ms(3), .returned = at_ms(4), .outcome = CallOutcome::Failed}},
          .reads = {{.value = value, .invoked = at_ms(20), .returned = at_ms(21)}}};
}

TEST(CounterChecker, AcceptsAcknowledgedIncrementsWithAndWithoutUnknownOnes) {
  EXPECT_TRUE(check_counter(counter_with(5)).empty());
  EXPECT_TRUE(check_counter(counter_with(8)).empty());
}

TEST(CounterChecker, RejectsALostIncrement) { EXPECT_EQ(broken(check_counter(counter_with(4))), Rules{"lost"}); }

TEST(CounterChecker, RejectsAnIncrementThatCountsTwice) {
  EXPECT_EQ(broken(check_counter(counter_with(10))), Rules{"twice"});
}

TEST(CounterChecker, AReadDuringAnIncrementMayContainIt) {
  CounterHistory counter = counter_with(0);
  counter.reads[0].invoked = at_ms(1);
  counter.reads[0].returned = at_ms(2);
  EXPECT_TRUE(check_counter(counter).empty());
  counter.reads[0].value = 5;
  EXPECT_TRUE(check_counter(counter).empty());
  counter.reads[0].value = 6;
  EXPECT_EQ(broken(check_counter(counter)), Rules{"twice"});
}

}  // namespace
}  // namespace witan::verify
