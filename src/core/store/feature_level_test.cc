#include "core/store/feature_level.h"

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "core/store/snapshot_layout.h"
#include "core/store/testing/tree.h"
#include "foundation/base/coding.h"

namespace witan::store::feature_level_test {
namespace {

void mark(Store& store, uint32_t level) {
  const Blob bytes = encode_mark(level);
  store.apply(store.applied_index() + 1, decode(bytes.view()).value(), false);
}

// The encoder gives level 1 to a kind of command that it has no rule for, and an old member would then fail on it.
TEST(FeatureLevel, EachKindOfCommandStatesTheLevelThatIntroducedIt) {
  const std::vector<std::pair<Body, uint32_t>> rows = {
      {Nothing{}, 1},        {Put{}, 1},          {DeleteRange{}, 1}, {Range{}, 1},           {Txn{}, 1},
      {Compact{}, 1},        {LeaseGrant{}, 1},   {LeaseRevoke{}, 1}, {LeaseCheckpoint{}, 1}, {AlarmChange{}, 1},
      {SettingsChange{}, 1}, {ZnodeTxn{}, 2},     {ZnodeReads{}, 2},  {SessionOpen{}, 2},     {SessionAttach{}, 2},
      {LeaseCleanup{}, 3},   {AccessChange{}, 6}, {QuotaChange{}, 8}, {Revert{}, 9},          {BackupNote{}, 9},
      {RestoreStep{}, 11}};
  ASSERT_EQ(rows.size(), std::variant_size_v<Body>) << "each alternative of store::Body needs a row";
  for (size_t kind = 0; kind < rows.size(); ++kind) {
    const auto& [body, level] = rows[kind];
    EXPECT_EQ(body.index(), kind);
    EXPECT_EQ(needed_level(encode(Command{.body = body}).view()), level) << "alternative " << kind;
  }
}

TEST(FeatureLevel, TheEndOfALargeLeaseIsOneEntryAtLevel2) {
  for (const uint32_t level : {2u, 4u, 5u}) {
    Tester t;
    mark(t.store, level);
    t.grant(7);
    for (int i = 0; i < 1200; ++i) t.put(fmt::format("k{}", i), "v", 7);
    t.must(LeaseRevoke{.id = LeaseId(7)});
    EXPECT_EQ(t.store.usage().keys, level == 2 ? 0u : 200u) << level;
  }
}

TEST(FeatureLevel, NoSessionOpensWithoutSpaceAtLevel2) {
  for (const uint32_t level : {2u, 4u, 5u}) {
    Tester t;
    mark(t.store, level);
    t.must(AlarmChange{.member = MemberId(1), .kind = AlarmKind::NoSpace, .active = true});
    EXPECT_EQ(t.apply(SessionOpen{.member_number = 1, .ttl_ms = 1000}).reply.failure.reason,
              level == 2 ? Reason::NoSpace : Reason::None);
  }
}

TEST(FeatureLevel, OnlyMarkedCommandsPassTheQuotaAndOnlyFromLevel5) {
  const Txn plain{.success = {{Put{.key = "k", .value = "v"}}}};
  const Txn marked{.success = plain.success, .despite_quota = true};
  const LeaseGrant grant{.ttl_ms = 5000, .despite_quota = true};
  for (const uint32_t level : {2u, 4u, 5u}) {
    Tester t;
    mark(t.store, level);
    t.must(AlarmChange{.member = MemberId(1), .kind = AlarmKind::NoSpace, .active = true});
    const Reason expected = level < 5 ? Reason::NoSpace : Reason::None;
    EXPECT_EQ(t.apply(marked).reply.failure.reason, expected) << level;
    EXPECT_EQ(t.apply(grant).reply.failure.reason, expected) << level;
    EXPECT_EQ(t.apply(plain).reply.failure.reason, Reason::NoSpace);
    EXPECT_EQ(t.apply(Txn{.success = {{marked}}}).reply.failure.reason, Reason::NoSpace);
    EXPECT_EQ(t.apply(LeaseGrant{.ttl_ms = 5000}).reply.failure.reason, Reason::NoSpace);
    t.must(AlarmChange{.member = MemberId(1), .kind = AlarmKind::Corrupt, .active = true});
    EXPECT_EQ(t.apply(marked).reply.failure.reason, Reason::CorruptCluster);
  }
}

TEST(FeatureLevel, ACommandThatPassesTheQuotaNeedsLevel5) {
  const auto level_of = [](Body body) { return needed_level(encode(Command{.body = std::move(body)}).view()); };
  EXPECT_EQ(level_of(Txn{}), 1u);
  EXPECT_EQ(level_of(Txn{.despite_quota = true}), 5u);
  EXPECT_EQ(level_of(Txn{.failure = {{Txn{.despite_quota = true}}}}), 5u);
  EXPECT_EQ(level_of(LeaseGrant{.kind = LeaseKind::Consul, .despite_quota = true}), 5u);
}

TEST(FeatureLevel, TheConfigZnodeCannotBeSetAtLevel2) {
  for (const uint32_t level : {2u, 4u, 5u}) {
    Tree t;
    t.who = {"super:"};
    mark(t.store, level);
    ZnodeTxn txn;
    txn.operations.push_back({SetZnode{.path = "/zookeeper/config", .value = "x"}});
    EXPECT_EQ(t.run(txn).reply.failure.reason, level == 2 ? Reason::BadArguments : Reason::None);
  }
}

TEST(FeatureLevel, TheFirstMarkStatesTheLevelAndLaterMarksOnlyRaiseIt) {
  Tester t;
  t.must(Nothing{});
  EXPECT_FALSE(t.store.level_is_marked());
  mark(t.store, 2);
  t.store.assume_first_level(4);
  EXPECT_EQ(t.store.level(), 2u);
  mark(t.store, 5);
  mark(t.store, 4);
  EXPECT_EQ(t.store.level(), 5u);
  const auto restored = restore(snapshot_of(t.store));
  ASSERT_TRUE(restored);
  EXPECT_EQ((*restored)->level(), 5u);
  EXPECT_EQ((*restored)->first_level(), 2u);
}

TEST(FeatureLevel, OnlyTheMarkThatReachesLevel13SkipsLeaseIds) {
  Tester t;
  const auto grant_after_mark = [&t](uint32_t level) {
    t.store.apply(t.store.applied_index() + 1, {.header = {.feature_level = level, .stamp = WallTime{1000}}}, false);
    return std::get<LeaseGrantResult>(t.apply(LeaseGrant{.ttl_ms = 5000}).reply.result).id.value;
  };
  const int64_t first = grant_after_mark(12);
  EXPECT_EQ(first, 0x6d00'0000'0000'0001);
  EXPECT_EQ(grant_after_mark(13), first + 127'001);
  EXPECT_EQ(grant_after_mark(13), first + 127'002);
}

TEST(FeatureLevel, DigestAndSnapshotFormatAreThoseOfTheReleaseOfTheLevel) {
  Store store;
  const Digest unmarked = store.digest();
  for (const auto& [level, format] : {std::pair(2u, 2u), std::pair(4u, 3u), std::pair(5u, 4u)}) {
    mark(store, level);
    EXPECT_EQ(get_fixed32(snapshot_of(store).data() + kSnapshotMagic.size()), format);
    EXPECT_EQ(store.digest() == unmarked, level < 5);
  }
}

TEST(FeatureLevel, ASnapshotOfAHigherLevelIsRefused) {
  Store store;
  store.apply(1, Command{.header = {.feature_level = kFeatureLevel + 1}}, false);
  const auto restored = restore(snapshot_of(store));
  ASSERT_FALSE(restored);
  EXPECT_EQ(restored.error().code, Code::Refused);
}

}  // namespace
}  // namespace witan::store::feature_level_test
