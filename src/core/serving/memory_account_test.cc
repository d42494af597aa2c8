#include <algorithm>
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
    account.resize_watches({});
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
  large.now.output = 9 * kMebibyte;
  loop.run_for(seconds(60));
  EXPECT_TRUE(large.evicted);
  EXPECT_FALSE(small.evicted);
  EXPECT_EQ(budget.used(), 2 * kMebibyte);
}

TEST_F(ClientMemory, AConnectionThatReadsStaysDuringAShortage) {
  Holder reader(accounts, 12 * kMebibyte);
  for (int i = 0; i < 20; ++i) {
    reader.account.on_written(2 * kMebibyte);
    loop.run_for(seconds(1));
  }
  EXPECT_FALSE(reader.evicted);
}

TEST_F(ClientMemory, RareSmallBurstsDoNotProtectASlowReader) {
  Holder reader(accounts, 12 * kMebibyte);
  for (int i = 0; i < 4; ++i) {
    reader.account.on_written(2 * kMebibyte);
    loop.run_for(seconds(3));
  }
  EXPECT_TRUE(reader.evicted);
}

TEST_F(ClientMemory, ASlowReaderStaysUntilAnotherAnswerLacksItsMemory) {
  Holder reader(accounts, 8 * kMebibyte);
  loop.run_for(seconds(600));
  EXPECT_FALSE(reader.evicted);
  EXPECT_FALSE(env::MemoryShare(budget).resize(9 * kMebibyte));
  loop.run_for(seconds(2));
  EXPECT_TRUE(reader.evicted);
}

TEST_F(ClientMemory, AShortageForRequestsClosesOnlyStalledSenders) {
  Holder reader(accounts, 3 * kMebibyte);
  Holder sender(accounts, 0);
  for (int i = 0; i < 3; ++i) request("sender", 2 * kMebibyte);
  sender.now.awaited = 2 * kMebibyte;
  sender.account.update();
  loop.run_for(seconds(5));
  EXPECT_TRUE(sender.evicted);
  EXPECT_FALSE(reader.evicted);
}

TEST_F(ClientMemory, TheWatchesOfOneConnectionLeaveRoomForTheFirstOfOthers) {
  Holder greedy(accounts, 0);
  Holder other(accounts, 0);
  EXPECT_TRUE(greedy.account.resize_watches({.own = 8 * kMebibyte}));
  EXPECT_FALSE(greedy.account.resize_watches({.own = 8 * kMebibyte + 1}));
  EXPECT_TRUE(other.account.resize_watches({.own = env::MemoryBudget::kSmall}));
}

TEST_F(ClientMemory, TheUserWithTheMostWatchesIsRefusedAndClosedFirstOnAnyApi) {
  MemoryAccounts of_other_api(loop, budget, Logger());
  std::deque<Holder> leaky;
  for (int i = 0; i < 8; ++i) {
    EXPECT_TRUE(leaky.emplace_back(accounts, 0).account.resize_watches({.own = kMebibyte, .subject = "ann"}));
  }
  EXPECT_FALSE(Holder(of_other_api, 0).account.resize_watches({.own = kMebibyte, .subject = "ann"}));
  Holder modest(of_other_api, 0);
  EXPECT_TRUE(modest.account.resize_watches({.own = 2 * kMebibyte, .subject = "bob"}));
  EXPECT_FALSE(modest.account.resize_watches({.own = 3 * kMebibyte, .subject = "bob"}));
  loop.run_for(seconds(10));
  EXPECT_EQ(std::ranges::count(leaky, true, &Holder::evicted), 1);
  EXPECT_FALSE(modest.evicted);
  EXPECT_TRUE(modest.account.resize_watches({.own = 3 * kMebibyte, .subject = "bob"}));
  leaky.clear();
  EXPECT_EQ(budget.watches_by_sender().largest(), 3 * kMebibyte);
}

TEST_F(ClientMemory, WatchesUseTheMemoryOfASmallStateUntilTheStateGrows) {
  budget.borrow_from_state(64 * kMebibyte);
  budget.on_state_size(0);
  Holder cache(accounts, 0);
  EXPECT_TRUE(cache.account.resize_watches({.own = 24 * kMebibyte}));
  budget.on_state_size(32 * kMebibyte);
  loop.run_for(seconds(10));
  EXPECT_FALSE(cache.evicted);
  budget.on_state_size(100 * kMebibyte);
  EXPECT_EQ(budget.capacity(), budget.limit());
  loop.run_for(seconds(2));
  EXPECT_TRUE(cache.evicted);
}

TEST_F(ClientMemory, AUserInManyQueuesGetsOneShare) {
  std::deque<env::MemoryQueue> queues;
  env::MemoryShare taken(budget, env::MemoryUse::Requests);
  taken.resize(8 * kMebibyte);
  const auto wait_in_new_queue = [&](const std::string& sender) {
    env::MemoryQueue& queue = queues.emplace_back(loop, budget, env::MemoryUse::Requests);
    for (int i = 0; i < 8; ++i) {
      requests.emplace_back().request(queue, sender, kMebibyte, [this, sender](bool) { ends += sender; });
    }
  };
  for (const char* const sender : {"a", "a", "a", "b"}) wait_in_new_queue(sender);
  taken.resize(0);
  loop.run_for(seconds(1));
  std::ranges::sort(ends);
  EXPECT_EQ(ends, "aaaabbbb");

  queues.clear();
  requests.clear();
  EXPECT_FALSE(request("c", kMebibyte).is_waiting()) << "a destroyed queue has returned its tickets";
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
