#include "core/node/state/upkeep.h"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "core/node/state/snapshot_trigger.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::node {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;

// A leader whose proposals are recorded, and applied by apply_proposals().
struct UpkeepTest : ::testing::Test {
  void apply(const store::Body& body, WallTime stamp = {}) {
    store.apply(++index, store::Command{.header = {.stamp = stamp}, .body = body}, false);
  }
  void put(std::string_view key, size_t bytes, WallTime stamp = {}) {
    const std::string value(bytes, 'v');
    apply(store::Put{.key = key, .value = value}, stamp);
  }
  // Returns the number of proposals since the last call.
  size_t apply_proposals() {
    const std::vector<Blob> commands = std::exchange(proposed, {});
    for (const Blob& command : commands) apply(store::decode(command.view())->body);
    return commands.size();
  }
  void pass(Duration time) {
    loop.run_for(time);
    upkeep.run(store);
  }

  env::testing::TestLoop loop;
  store::Store store;
  uint64_t index = 0;
  std::vector<Blob> proposed;
  bool reachable = true;
  WallTime clock{1'000'000};
  Upkeep upkeep{{.self = MemberId(1), .auto_compaction = seconds(100), .settings = {.lease_keys_at_once = 5}},
                loop,
                {.propose =
                     [this](const store::Body& body, Function<void(bool)> done) {
                       if (reachable) proposed.push_back(store::encode(store::Command{.header = {}, .body = body}));
                       done(reachable);
                     },
                 .ask_time = [this](Function<void(WallTime)> done) { done(clock); }},
                Logger()};
};

TEST_F(UpkeepTest, DefaultQuotaIsNotLoweredBelowTheStoredData) {
  const auto quota_after = [this](int64_t own_mib, int64_t kept_mib) {
    const auto propose = [this](const store::Body& body, Function<void(bool)> /*done*/) { apply(body); };
    const UpkeepOptions options{.settings = {.memory_quota_bytes = own_mib << 20}, .max_kept_quota = kept_mib << 20};
    Upkeep(options, loop, {.propose = propose}, Logger()).lead(store);
    return store.settings().memory_quota_bytes >> 20;
  };
  ASSERT_EQ(quota_after(16, 0), 16);
  put("k", 3 * kMiB);
  EXPECT_EQ(quota_after(2, 32), 16);
  EXPECT_EQ(quota_after(2, 8), 8) << "the machine has become smaller";
  EXPECT_EQ(quota_after(4, 32), 4) << "the data fits";
  EXPECT_EQ(quota_after(2, 0), 2) << "the operator has set the quota";
}

TEST_F(UpkeepTest, NewLeaderProposesItsSettingsIfTheyDiffer) {  // core C3
  upkeep.lead(store);
  EXPECT_EQ(apply_proposals(), 1u);
  EXPECT_EQ(store.settings().lease_keys_at_once, 5);
  upkeep.lead(store);
  EXPECT_EQ(apply_proposals(), 0u);
}

TEST_F(UpkeepTest, AlarmIsRaisedAboveTheQuotaAndClearedWhenATenthIsFree) {  // core S3
  apply(store::SettingsChange{.memory_quota_bytes = 100'000, .history_bytes = 1});
  put("large", 100'000);
  upkeep.check_quota(store);
  upkeep.check_quota(store);
  EXPECT_EQ(apply_proposals(), 1u) << "an alarm on its way is not proposed again";
  ASSERT_EQ(store.alarms().size(), 1u);
  EXPECT_EQ(store.alarms()[0].member, MemberId(1));
  upkeep.check_quota(store);
  EXPECT_EQ(apply_proposals(), 0u);
  apply(store::DeleteRange{.range = {.begin = "large", .single = true}});
  apply(store::Compact{store.revision()});
  upkeep.check_quota(store);
  EXPECT_EQ(apply_proposals(), 1u);
  EXPECT_TRUE(store.alarms().empty());
}

TEST_F(UpkeepTest, AlarmFollowsDataThatChangesInTheSameBatchAsTheAlarm) {
  const auto has_alarm_after_a_check = [&] {
    loop.run_for(seconds(1));
    upkeep.check_quota(store);
    apply_proposals();
    return !store.alarms().empty();
  };
  apply(store::SettingsChange{.memory_quota_bytes = 100'000, .history_bytes = 1});
  put("large", 100'000);
  ASSERT_TRUE(has_alarm_after_a_check());
  apply(store::DeleteRange{.range = {.begin = "large", .single = true}});
  apply(store::Compact{store.revision()});
  ASSERT_FALSE(has_alarm_after_a_check());
  put("large", 100'000);
  ASSERT_TRUE(has_alarm_after_a_check());
  apply(store::AlarmChange{.member = MemberId(1), .kind = store::AlarmKind::NoSpace, .active = false});
  EXPECT_TRUE(has_alarm_after_a_check());
}

TEST_F(UpkeepTest, AlarmThatIsOnItsWayWhenTheLeadershipIsConfirmedIsCleared) {
  apply(store::SettingsChange{.memory_quota_bytes = 100'000, .history_bytes = 1});
  put("large", 100'000);
  upkeep.check_quota(store);
  upkeep.lead(store);
  apply(store::DeleteRange{.range = {.begin = "large", .single = true}});
  apply(store::Compact{store.revision()});
  apply_proposals();
  ASSERT_EQ(store.alarms().size(), 1u);
  upkeep.check_quota(store);
  apply_proposals();
  EXPECT_TRUE(store.alarms().empty());
}

TEST_F(UpkeepTest, AlarmOfAClientIsNotCleared) {
  apply(store::SettingsChange{.memory_quota_bytes = 100'000});
  apply(store::AlarmChange{.member = MemberId(2), .kind = store::AlarmKind::NoSpace, .active = true});
  upkeep.check_quota(store);
  EXPECT_EQ(apply_proposals(), 0u);
}

TEST_F(UpkeepTest, HistoryIsCompactedByTheTimeOfTheClusterAndNotByThisMembersClock) {
  for (int i = 0; i < 5; ++i) put("key", 10, clock);
  pass(seconds(2));
  EXPECT_EQ(apply_proposals(), 0u);
  clock.ms += 200'000;
  put("key", 10, clock);
  pass(seconds(2));
  EXPECT_EQ(apply_proposals(), 0u) << "a step of the time deletes no young history";
  pass(seconds(100));
  pass(seconds(2));
  EXPECT_EQ(apply_proposals(), 1u) << "a compaction on its way is not proposed again";
  EXPECT_GT(store.compacted(), store::Revision(1));
}

TEST_F(UpkeepTest, CompactionThatWasNotAppendedIsProposedAgain) {
  for (int i = 0; i < 5; ++i) put("key", 10, clock);
  clock.ms += 200'000;
  reachable = false;
  pass(seconds(2));
  reachable = true;
  pass(seconds(2));
  EXPECT_EQ(apply_proposals(), 1u);
}

TEST_F(UpkeepTest, CorruptAlarmIsRaisedOnceForEachMember) {  // core S7
  upkeep.raise_corrupt(store, {MemberId(1), MemberId(2)});
  EXPECT_EQ(apply_proposals(), 2u);
  upkeep.raise_corrupt(store, {MemberId(1), MemberId(2)});
  EXPECT_EQ(apply_proposals(), 0u);
}

TEST(SnapshotTrigger, SnapshotIsDueAfterEntriesOrBytes) {
  SnapshotTrigger trigger(3, 100);
  EXPECT_FALSE(trigger.due(0, 0));
  trigger.applied(10);
  trigger.applied(10);
  EXPECT_FALSE(trigger.due(0, 0));
  trigger.applied(10);
  EXPECT_TRUE(trigger.due(0, 0));
  trigger.reset(0);
  EXPECT_FALSE(trigger.due(0, 0));
  trigger.applied(100);
  EXPECT_TRUE(trigger.due(0, 0));
}

TEST(SnapshotTrigger, DefaultSizeFollowsTheLastSnapshotUpToAQuarterOfTheQuota) {
  SnapshotTrigger trigger(1000, 0);
  trigger.applied(100 * kMiB);
  EXPECT_TRUE(trigger.due(0, 0));
  EXPECT_FALSE(trigger.due(200 * kMiB, 0));
  EXPECT_TRUE(trigger.due(200 * kMiB, static_cast<int64_t>(400 * kMiB)));
}

TEST(SnapshotTrigger, KeptEntriesTakeNoMoreThanThoseBetweenTwoSnapshots) {
  SnapshotTrigger trigger(1'000'000, 0, 5000);
  for (int i = 0; i < 6000; ++i) trigger.applied(100);
  EXPECT_EQ(trigger.kept_entries(0, 0), 5000U);
  for (int i = 0; i < 1000; ++i) trigger.applied(kMiB);
  EXPECT_EQ(trigger.kept_entries(0, 0), 63U);
  EXPECT_EQ(trigger.kept_entries(200 * kMiB, static_cast<int64_t>(400 * kMiB)), 99U);
}

TEST(SnapshotTrigger, AStateThatCompressesWellIsNotWrittenAfterEveryShortLog) {
  SnapshotTrigger trigger(1000, 0);
  trigger.reset(int64_t{600} << 20);
  trigger.applied(size_t{200} << 20);
  EXPECT_FALSE(trigger.due(1000, 0));
  trigger.applied(size_t{100} << 20);
  EXPECT_TRUE(trigger.due(1000, 0));
}

}  // namespace
}  // namespace witan::node
