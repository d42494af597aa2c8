// Greedy senders on whole members (core P4a, P7).
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "core/node/consensus/log_hold.h"
#include "core/node/testing/cluster.h"

namespace witan::node::sharing_test {

namespace {

struct Sharing : ::testing::Test {
  Sharing() {
    cluster.start();
    cluster.loop().run_for(seconds(5));
  }

  // The outcome arrives later.
  const std::optional<Outcome>& send(std::string_view remote, const store::Body& body) {
    Caller caller = Caller::of({});
    caller.remote = remote;
    caller.allows_late_reply = true;
    std::optional<Outcome>& slot = outcomes.emplace_back();
    cluster[0].client().propose(caller, body, [this, remote, &slot](Outcome outcome) {
      slot = std::move(outcome);
      order.push_back(remote);
    });
    return slot;
  }
  bool settle() {
    return cluster.run_until([this] { return order.size() == outcomes.size(); });
  }

  const env::MemoryBudget memory{size_t{16} << 20};
  std::deque<std::optional<Outcome>> outcomes;
  std::vector<std::string_view> order;  // the senders of the outcomes
  testing::Cluster cluster{3, [this](Options& options) {
                             options.read_slice = 1;
                             options.client_memory = memory;
                             options.memory_quota = int64_t{64} << 20;
                           }};
};

TEST_F(Sharing, LaterWritesPassTheLongRangeOfATransactionAndDoNotChangeIt) {
  for (int i = 0; i < 50; ++i) cluster.put(cluster[0], fmt::format("k{}", i), "");
  const store::KeyRangeView all{.begin = "k", .end = "l"};
  const store::Txn txn{.success = {{store::Put{.key = "kz"}}, {store::Range{.range = all}}, {store::Put{.key = "a"}}}};
  const auto& outcome = send("greedy", txn);
  send("other", store::DeleteRange{all});
  send("other", store::Compact{store::Revision(53)});
  ASSERT_TRUE(settle());
  EXPECT_EQ(order.back(), "greedy");
  const Done done = std::get<Done>(outcome.value_or(Unknown{}));
  const auto& range = std::get<store::RangeResult>(std::get<store::TxnResult>(done.reply.result).results.at(1).what);
  EXPECT_EQ(range.items.size(), 51U);
  EXPECT_EQ(range.revision, done.reply.revision);
}

TEST_F(Sharing, AFullQueueRefusesOnlyTheSenderThatHasFilledIt) {
  const std::string value(200'000, 'v');
  const store::Put put{.key = "k", .value = value};
  for (int i = 0; i < 100; ++i) send("greedy", put);
  const auto& last = send("greedy", put);
  const auto& modest = send("modest", put);
  ASSERT_TRUE(settle());
  EXPECT_EQ(std::get<NotApplied>(last.value_or(Unknown{})).refusal, Refusal::TooManyRequests);
  EXPECT_TRUE(testing::is_done(modest));
  EXPECT_EQ(order.back(), "greedy");
  EXPECT_EQ(memory.used(), 0U);
}

TEST_F(Sharing, LargeWritesContinueAfterACompactionCloseToTheQuota) {
  const std::string value(size_t{1} << 20, 'v');
  const store::KeyRangeView all{.begin = "k", .end = "l"};
  for (const bool has_reader : {false, true}) {
    for (int i = 0; i < 59; ++i) cluster.put(cluster[0], fmt::format("k{}", i), value);
    const store::Revision before = cluster.status(cluster[0]).revision;
    if (has_reader) send("reader", store::Txn{.success = {{store::Range{.range = all}}}});
    send("other", store::DeleteRange{all});
    send("other", store::Compact{before + 1});
    ASSERT_TRUE(settle());
    const auto& large = send("other", store::Put{.key = "a", .value = value});
    ASSERT_TRUE(settle());
    EXPECT_TRUE(testing::is_done(large)) << has_reader;
  }
}

// An open backup of 3 MiB, on a member with a quota of 8 MiB.
struct SlowBackup : ::testing::Test {
  SlowBackup() {
    cluster.start();
    cluster.loop().run_for(seconds(5));
    for (int i = 0; i < 24; ++i) cluster.put(cluster[0], fmt::format("k{}", i), value);
    cluster[0].client().snapshot(Caller::member(), [this](auto opened) { stream = std::move(*opened); });
    EXPECT_TRUE(cluster.run_until([this] { return stream != nullptr; }));
  }

  // Reads the rest with a pause after each piece of 128 KiB. Returns the error, or "complete".
  std::string read_rest(Duration pause) {
    while (true) {
      std::optional<Answer<Blob>> piece;
      stream->next(value.size(), [&piece](Answer<Blob> answer) { piece = std::move(answer); });
      EXPECT_TRUE(cluster.run_until([&piece] { return piece.has_value(); }));
      if (!piece->has_value()) return piece->error().message;
      if ((*piece)->empty()) return "complete";
      cluster.loop().run_for(pause);
    }
  }
  // Overwrites a key until a write fails. The member's own writes do not wait, but those of `remote` do.
  bool overwrite(int times, std::string_view remote) {
    Caller caller = Caller::of({});
    caller.remote = remote;
    for (int i = 0; i < times; ++i) {
      std::optional<Outcome> outcome;
      cluster[0].client().propose(caller, store::Put{.key = "k0", .value = value},
                                  [&outcome](Outcome result) { outcome = std::move(result); });
      EXPECT_TRUE(cluster.run_until([&outcome] { return outcome.has_value(); }));
      if (!testing::is_done(outcome) || std::get<Done>(*outcome).reply.failure) return false;
      cluster.loop().run_for(milliseconds(50));
    }
    return true;
  }

  const std::string value = std::string(size_t{128} << 10, 'v');
  testing::Cluster cluster{1, [](Options& options) { options.memory_quota = int64_t{8} << 20; }};
  std::unique_ptr<SnapshotStream> stream;
};

TEST_F(SlowBackup, IsCancelledBeforeAWriteTimesOut) {
  EXPECT_TRUE(overwrite(60, "writer"));
  EXPECT_TRUE(read_rest({}).contains("writes needed its memory"));
}

TEST_F(SlowBackup, IsCancelledIfItTricklesAboveTheQuota) {
  EXPECT_TRUE(overwrite(45, ""));
  EXPECT_TRUE(read_rest(seconds(1)).contains("writes needed its memory"));
}

TEST_F(SlowBackup, FinishesAboveTheQuotaIfItBecomesFastJustBeforeItsDeadline) {
  EXPECT_TRUE(overwrite(45, ""));
  cluster.loop().run_for(milliseconds(2500));
  EXPECT_EQ(read_rest(milliseconds(10)), "complete");
}

TEST_F(SlowBackup, FinishesAndDelaysNoWriteWhileItsHistoryFitsTheQuota) {
  EXPECT_TRUE(overwrite(38, "writer"));
  EXPECT_EQ(read_rest(seconds(5)), "complete");
}

TEST(LogHoldTest, EndsOnlyAfterManyCutsAndALongTime) {
  LogHold busy;
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(busy.delay_cut(Instant() + seconds(i)));
  EXPECT_FALSE(busy.delay_cut(Instant() + LogHold::kLeastTime));
  LogHold quiet;
  for (int hour = 0; hour < 9; ++hour) EXPECT_EQ(quiet.delay_cut(Instant() + seconds(3600 * hour)), hour < 8);
}

}  // namespace

}  // namespace witan::node::sharing_test
