#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <gtest/gtest.h>

#include "core/serving/input_reservation.h"
#include "core/serving/memory_account.h"
#include "foundation/env/testing/fake_socket.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::api::memory_account_test {

namespace {

constexpr size_t kMebibyte = size_t{1} << 20;

struct Holder final : MemoryHolder {
  Holder(MemoryAccounts& accounts, size_t output) : now{.output = output}, account(accounts, *this, socket) {
    account.update();
  }
  Buffers buffers() const override { return now; }
  void evict(std::string_view /*reason*/) override {
    evicted = true;
    now = {};
    account.update();
  }

  Buffers now;
  bool evicted = false;
  env::testing::FakeSocket socket{std::make_shared<env::testing::Wire>()};
  MemoryAccount account;
};

struct ClientMemory : ::testing::Test {
  // Adds "+sender" or "-sender" to `ends` when a wait ends.
  InputReservation& request(const std::string& sender, size_t bytes) {
    requests.emplace_back().request(accounts.requests(), sender, bytes,
                                    [this, sender](bool granted) { ends += (granted ? "+" : "-") + sender; });
    return requests.back();
  }

  env::testing::TestLoop loop;
  const env::MemoryBudget budget{16 * kMebibyte};
  MemoryAccounts accounts{loop, budget, Logger()};
  std::deque<InputReservation> requests;
  std::string ends;
};

TEST_F(ClientMemory, AShortageClosesTheLargestStalledConnectionAndNoMore) {
  Holder small(accounts, 2 * kMebibyte);
  loop.run_for(seconds(60));
  Holder large(accounts, kMebibyte);
  loop.run_for(seconds(60));
  EXPECT_FALSE(small.evicted || large.evicted);
  large.now.output = 5 * kMebibyte;
  loop.run_for(seconds(60));
  EXPECT_TRUE(large.evicted);
  EXPECT_FALSE(small.evicted);
  EXPECT_EQ(budget.used(), 2 * kMebibyte);
}

TEST_F(ClientMemory, AConnectionThatReadsStaysDuringAShortage) {
  Holder reader(accounts, 8 * kMebibyte);
  for (int i = 0; i < 20; ++i) {
    reader.account.on_written(kMebibyte);
    loop.run_for(seconds(1));
  }
  EXPECT_FALSE(reader.evicted);
}

TEST_F(ClientMemory, TheWatchesOfOneConnectionLeaveRoomForTheFirstOfOthers) {
  Holder greedy(accounts, 0);
  Holder other(accounts, 0);
  EXPECT_TRUE(greedy.account.resize_watches(4 * kMebibyte));
  EXPECT_FALSE(greedy.account.resize_watches(4 * kMebibyte + 1));
  EXPECT_TRUE(other.account.resize_watches(env::MemoryBudget::kSmall));
}

TEST_F(ClientMemory, RequestsWaitInFairTurnsAndAreRefusedOnlyAfterTheLongestWait) {
  for (int i = 0; i < 7; ++i) EXPECT_EQ(request("greedy", 2 * kMebibyte).is_waiting(), i >= 4);
  request("gone", kMebibyte).release();
  request("other", 2 * kMebibyte);
  requests[0].release();
  requests[1].release();
  loop.run_for(env::MemoryQueue::kLongestWait - seconds(1));
  EXPECT_EQ(std::exchange(ends, ""), "+greedy+other");
  loop.run_for(seconds(2));
  EXPECT_EQ(ends, "-greedy-greedy");
  requests.clear();
  EXPECT_EQ(budget.used(), 0U);
}

}  // namespace

}  // namespace witan::api::memory_account_test
