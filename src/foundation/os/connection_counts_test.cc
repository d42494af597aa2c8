#include "foundation/os/connection_counts.h"

#include <atomic>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

namespace witan::os {
namespace {

TEST(ConnectionCountsTest, CountsEachNameSeparately) {
  ConnectionCounts connection_counts;
  EXPECT_TRUE(connection_counts.enter("a", 2));
  EXPECT_TRUE(connection_counts.enter("a", 2));
  EXPECT_FALSE(connection_counts.enter("a", 2));
  EXPECT_TRUE(connection_counts.enter("b", 2));
  EXPECT_EQ(connection_counts.names(), 2u);
  connection_counts.leave("a");
  EXPECT_TRUE(connection_counts.enter("a", 2));
  EXPECT_FALSE(connection_counts.enter("c", 0));
  connection_counts.leave("b");
  EXPECT_EQ(connection_counts.names(), 1u) << "a count of 0 takes no memory";
}

TEST(ConnectionCountsTest, ConcurrentThreadsNeverExceedTheLimit) {
  constexpr int kThreads = 4;
  constexpr int kMost = 3;
  constexpr int kRounds = 20'000;
  ConnectionCounts connection_counts;
  std::atomic<int> inside = 0;
  std::atomic<int> worst = 0;
  std::vector<std::thread> threads;
  for (int t = 0; t < kThreads; ++t) {
    threads.emplace_back([&] {
      for (int round = 0; round < kRounds; ++round) {
        if (!connection_counts.enter("x", kMost)) continue;
        const int now = ++inside;
        for (int seen = worst; now > seen && !worst.compare_exchange_weak(seen, now);) {
        }
        --inside;
        connection_counts.leave("x");
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_LE(worst.load(), kMost);
  EXPECT_EQ(connection_counts.names(), 0u);
}

TEST(ConnectionCountsDeathTest, LeaveWithoutEnterIsFatal) {
  ConnectionCounts connection_counts;
  EXPECT_DEATH(connection_counts.leave("x"), "without enter");
}

}  // namespace
}  // namespace witan::os
