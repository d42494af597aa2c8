#include "core/node/first_level.h"

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/node/membership.h"
#include "core/store/feature_level.h"
#include "foundation/env/testing/memory_disk.h"

namespace witan::node::first_level_test {
namespace {

constexpr uint32_t kUndecided = 0;

// Writes a log as a release of the given level does, whose clients see the state of that release.
struct Release {
  explicit Release(uint32_t level) { store.assume_first_level(level); }

  void append(raft::EntryKind kind, Blob data) {
    entries.push_back({.term = term, .index = raft::Index(entries.size() + 1), .kind = kind, .data = std::move(data)});
  }
  store::Reply run(store::Body body) {
    const store::Command command{.header = {.stamp = now}, .body = std::move(body)};
    append(raft::EntryKind::Command, store::encode(command));
    return store.apply(entries.size(), command, true).reply;
  }
  void found() {
    raft::Configuration configuration = initial_configuration({{.name = "n1", .peer_url = "http://h:1"}}, "t");
    append(raft::EntryKind::Membership, Blob(raft::encode(configuration)));
    if (store.level() == 2) ++configuration.version;
    append(raft::EntryKind::Membership, Blob(raft::encode(configuration)));
  }
  void connect_without_space() {
    run(store::AlarmChange{.member = MemberId(1), .kind = store::AlarmKind::NoSpace, .active = true});
    run(store::SessionOpen{.member_number = 1, .ttl_ms = 1000});
    run(store::AlarmChange{});
  }
  store::LeaseId lease_with(int keys) {
    const store::LeaseId id = std::get<store::LeaseGrantResult>(run(store::LeaseGrant{}).result).id;
    for (int i = 0; i < keys; ++i) run(store::Put{.key = fmt::format("k{}", i), .lease = id});
    return id;
  }

  uint32_t settled(uint32_t written_at = 0) {
    env::testing::MemoryDisk disk;
    const auto files = wal::SnapshotFiles::open(disk, "snapshots", Logger()).value();
    auto opened = std::make_unique<store::Store>();
    const auto result = settle_first_level(opened, {*files, entries, applied, written_at});
    if (result) return opened->first_level();
    EXPECT_THAT(result.error().message, ::testing::HasSubstr("--written-by"));
    return kUndecided;
  }

  store::Store store;
  std::vector<raft::Entry> entries;
  std::optional<AppliedState> applied;
  raft::Term term{1};
  WallTime now{1};
};

TEST(FirstLevel, EqualResultsNeedNoDecision) {
  Release release(4);
  release.run(store::LeaseRevoke{.id = release.lease_with(1000)});
  EXPECT_EQ(release.settled(), 2u);
  EXPECT_EQ(release.settled(4), 2u);
}

TEST(FirstLevel, OnlyTheFlagDecidesWithoutEvidence) {
  Release release(2);
  release.connect_without_space();
  EXPECT_EQ(release.settled(), kUndecided);
  EXPECT_EQ(release.settled(2), 2u);
  EXPECT_EQ(release.settled(4), 4u);
}

TEST(FirstLevel, ALeaseThatAClientNamesShowsTheRelease) {
  for (const uint32_t level : {2u, 4u}) {
    Release release(level);
    release.connect_without_space();
    release.lease_with(1);
    EXPECT_EQ(release.settled(), level);
    EXPECT_EQ(release.settled(level == 2 ? 4 : 2), level);
  }
}

TEST(FirstLevel, ClientsThatSawDifferentStatesLeaveTheDecisionOpen) {
  Release older(2);
  older.connect_without_space();
  older.lease_with(1);
  Release newer(4);
  for (const raft::Entry& entry : older.entries) newer.run(store::decode(entry.data.view())->body);
  newer.term = raft::Term(2);
  newer.lease_with(1);
  EXPECT_EQ(newer.settled(), kUndecided);
}

TEST(FirstLevel, TheOlderFounderIsCertainOnlyUntilItsRestart) {
  for (const uint32_t level : {2u, 4u}) {
    Release release(level);
    release.found();
    release.connect_without_space();
    EXPECT_EQ(release.settled(), level);
    release.term = raft::Term(2);
    release.append(raft::EntryKind::Empty, {});
    EXPECT_EQ(release.settled(), level == 2 ? kUndecided : level);
  }
}

TEST(FirstLevel, ACleanupShowsTheNewerReleaseAndItsAbsenceTheOlder) {
  Release release(4);
  release.run(store::SettingsChange{.memory_quota_bytes = 1 << 30});
  const store::LeaseId lease = release.lease_with(1001);
  release.run(store::LeaseRevoke{.id = lease});
  EXPECT_EQ(release.settled(), 2u);
  release.run(store::Put{.key = "k999"});
  EXPECT_EQ(release.settled(), kUndecided);
  release.now = WallTime{5000};
  release.run(store::Put{.key = "later"});
  EXPECT_EQ(release.settled(), 2u);
  release.run(store::LeaseCleanup{lease});
  EXPECT_EQ(release.settled(), 4u);
}

TEST(FirstLevel, ADecisionIsKeptByTheAppliedStateAndByTheFirstMark) {
  for (const uint32_t level : {2u, 4u}) {
    Release release(level);
    release.connect_without_space();
    release.applied = AppliedState{.index = release.entries.back().index, .first_level = level};
    EXPECT_EQ(release.settled(), level);
    release.applied.reset();
    release.append(raft::EntryKind::Command, store::encode_mark(level));
    release.append(raft::EntryKind::Command, store::encode_mark(store::kFeatureLevel));
    EXPECT_EQ(release.settled(), level);
  }
}

}  // namespace
}  // namespace witan::node::first_level_test
