#include "foundation/env/testing/test_loop.h"

#include <string>

#include <gtest/gtest.h>

namespace witan::env {
namespace {

class TestLoopTest : public ::testing::Test {
 protected:
  Task note(char letter) {
    return [this, letter] { order_ += letter; };
  }

  testing::TestLoop loop_;
  std::string order_;
};

TEST_F(TestLoopTest, PostedTasksRunBeforeDueTimers) {
  loop_.call_at(loop_.now(), note('t'));
  loop_.post(note('a'));
  loop_.post([this] {
    loop_.post(note('c'));
    order_ += 'b';
  });
  EXPECT_EQ(order_, "");
  loop_.run();
  EXPECT_EQ(order_, "abc");
  EXPECT_EQ(loop_.turns(), 3U);
  loop_.run_for(milliseconds(0));
  EXPECT_EQ(order_, "abct");
}

TEST_F(TestLoopTest, TimersRunInOrderAtTheirTime) {
  const Instant start = loop_.now();
  loop_.call_at(start + milliseconds(20), note('b'));
  loop_.call_at(start + milliseconds(10), [this, start] {
    EXPECT_EQ(loop_.now(), start + milliseconds(10));
    order_ += 'a';
  });
  loop_.call_at(start + milliseconds(20), note('c'));
  loop_.cancel(loop_.call_at(start + milliseconds(15), note('x')));
  EXPECT_EQ(loop_.timers(), 3U);
  loop_.run_for(milliseconds(19));
  EXPECT_EQ(order_, "a");
  loop_.run_for(milliseconds(1));
  EXPECT_EQ(order_, "abc");
  EXPECT_EQ(loop_.now(), start + milliseconds(20));
}

TEST_F(TestLoopTest, RunUntilStopsAtTheConditionOrAfterItsPatience) {
  const Instant start = loop_.now();
  loop_.call_at(start + seconds(1), note('a'));
  loop_.call_at(start + seconds(2), note('b'));
  EXPECT_TRUE(loop_.run_until([this] { return order_ == "a"; }, seconds(5)));
  EXPECT_EQ(loop_.now(), start + seconds(1));
  EXPECT_FALSE(loop_.run_until([this] { return order_ == "abc"; }, seconds(5)));
  EXPECT_EQ(loop_.now(), start + seconds(6));
}

TEST_F(TestLoopTest, OtherProcessesShareTheTimeAndCanBePaused) {
  auto& process = loop_.make<testing::TestProcess>(loop_.scheduler);
  const Instant start = loop_.now();
  process.clock.set_skew(seconds(60));
  EXPECT_EQ(process.loop.now(), start);
  EXPECT_EQ(process.loop.wall().ms, loop_.wall().ms + 60'000);
  process.loop.call_at(start + milliseconds(10), note('a'));
  loop_.run_for(milliseconds(10));
  EXPECT_EQ(order_, "a");
  process.set_paused(true);
  process.loop.call_at(loop_.now(), note('c'));
  process.loop.post(note('b'));
  loop_.call_at(loop_.now() + seconds(1), note('x'));
  loop_.run_for(seconds(10));
  EXPECT_EQ(order_, "ax");
  process.set_paused(false);
  loop_.run_for(milliseconds(0));
  EXPECT_EQ(order_, "axbc");
}

TEST_F(TestLoopTest, LagDelaysPostedTasksInOrder) {
  auto& process = loop_.make<testing::TestProcess>(loop_.scheduler);
  process.loop.set_lag(milliseconds(2));
  process.loop.post(note('a'));
  process.loop.post(note('b'));
  loop_.run_for(milliseconds(1));
  process.loop.post(note('c'));
  EXPECT_EQ(order_, "");
  loop_.run_for(milliseconds(1));
  EXPECT_EQ(order_, "ab");
  loop_.run_for(milliseconds(1));
  EXPECT_EQ(order_, "abc");
}

TEST_F(TestLoopTest, QuietTaskWaitsForTheNextTaskOrTimer) {
  loop_.call_at(loop_.now() + milliseconds(10), note('t'));
  loop_.post_quietly(note('a'));
  loop_.run_for(milliseconds(9));
  EXPECT_EQ(order_, "");
  loop_.post(note('b'));
  loop_.post_quietly(note('c'));
  loop_.run_for(milliseconds(1));
  EXPECT_EQ(order_, "abct");
}

}  // namespace
}  // namespace witan::env
