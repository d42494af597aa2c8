#include <gtest/gtest.h>

#include "foundation/wire/limits.h"

namespace witan::wire {
namespace {

TEST(TokenBucket, AllowsABurstAndThenTheRate) {
  Instant now{5};
  TokenBucket bucket(3, 10, now);
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(bucket.take(now));
  EXPECT_FALSE(bucket.take(now));
  now = now + milliseconds(99);
  EXPECT_FALSE(bucket.take(now));
  now = now + milliseconds(1);
  EXPECT_TRUE(bucket.take(now));
  EXPECT_FALSE(bucket.take(now));
  now = now + std::chrono::hours(100000);
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(bucket.take(now)) << "never more than the burst";
  EXPECT_FALSE(bucket.take(now));
  EXPECT_FALSE(bucket.take(now - seconds(10))) << "an earlier time adds no tokens";
}

TEST(TokenBucket, ZeroRateAddsNoTokens) {
  TokenBucket bucket(1, 0, Instant{0});
  EXPECT_TRUE(bucket.take(Instant{0}));
  EXPECT_FALSE(bucket.take(Instant{1'000'000'000'000}));
}

TEST(AnswerBudget, AnswersOfUnknownSizeStayWithinTheLimit) {
  AnswerBudget budget(1600);
  EXPECT_TRUE(budget.allows(0));
  budget.asked();
  EXPECT_FALSE(budget.allows(0)) << "the first request runs alone";
  budget.answered(10);
  size_t burst = 0;
  for (int round = 0; round < 10; ++round) {
    for (burst = 0; budget.allows(0); ++burst) budget.asked();
    for (size_t i = 0; i < burst; ++i) budget.answered(10);
  }
  EXPECT_EQ(burst, 16u) << "small answers allow many requests, but not any number";
  budget.asked();
  budget.answered(5000);
  EXPECT_TRUE(budget.allows(1599)) << "one is allowed, however large";
  EXPECT_FALSE(budget.allows(1600)) << "but not to a client that does not read";
  budget.asked();
  EXPECT_FALSE(budget.allows(0));
}

TEST(PingLimiter, ThirdEarlyPingIsRefused) {
  Instant now{0};
  PingLimiter limiter(seconds(5));
  EXPECT_TRUE(limiter.allow(now, true));
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(limiter.allow(now = now + seconds(4), true));
  EXPECT_FALSE(limiter.allow(now + seconds(4), true));
}

TEST(PingLimiter, PingsAtTheMinimumIntervalAreAllowed) {
  PingLimiter limiter(seconds(5));
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(limiter.allow(Instant{0} + i * seconds(5), true));
}

TEST(PingLimiter, MinimumIntervalIsTwoHoursWithoutStreams) {
  PingLimiter limiter(seconds(5));
  Instant now{0};
  EXPECT_TRUE(limiter.allow(now, false));
  EXPECT_TRUE(limiter.allow(now = now + seconds(600), false));
  EXPECT_TRUE(limiter.allow(now = now + seconds(600), false));
  EXPECT_FALSE(limiter.allow(now + seconds(600), false));
}

TEST(PingLimiter, DataFromTheServerAllowsOnePingAndResetsTheStrikes) {
  PingLimiter limiter(seconds(5));
  const Instant now{0};
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(limiter.allow(now, true));
  limiter.reset_strikes();
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(limiter.allow(now, true));
  EXPECT_FALSE(limiter.allow(now, true));
}

}  // namespace
}  // namespace witan::wire
