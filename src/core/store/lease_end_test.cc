// Tests of leases that end with more keys than one revision deletes (core L4b).
#include <gtest/gtest.h>

#include "core/store/testing/tree.h"

namespace witan::store {
namespace {

constexpr LeaseId kLease(7);

Reason failure_of(const Applied& applied) { return applied.reply.failure.reason; }

struct Ending : Tester {
  // Grants a lease with `keys`. Each entry deletes at most two of them.
  explicit Ending(std::string_view keys = "abcde") {
    must(SettingsChange{.lease_keys_at_once = 2});
    grant(kLease.value);
    for (size_t i = 0; i < keys.size(); ++i) put(keys.substr(i, 1), "1", kLease.value);
  }
  Reason clean_up() { return failure_of(apply(LeaseCleanup{.id = kLease})); }
};

TEST(LeaseEnd, FewKeysAreDeletedInOneRevision) {
  Ending t("ab");
  const int64_t at = t.must(LeaseRevoke{.id = kLease});
  EXPECT_EQ(t.watch(at), fmt::format("{}:-a(1)-b(1)", at));
  EXPECT_FALSE(t.store.is_ending(kLease));
  EXPECT_FALSE(t.store.next_ending(LeaseId(0)));
  EXPECT_EQ(t.clean_up(), Reason::LeaseNotFound);
}

TEST(LeaseEnd, ManyKeysAreDeletedInSeveralRevisionsInKeyOrder) {
  Ending t;
  const int64_t at = t.must(LeaseRevoke{.id = kLease});
  EXPECT_EQ(t.watch(at), fmt::format("{}:-a(1)-b(1)", at));
  EXPECT_TRUE(t.store.is_ending(kLease));
  EXPECT_EQ(t.store.next_ending(kLease), kLease) << "starts again at the lowest id";
  EXPECT_EQ(t.clean_up(), Reason::None);
  EXPECT_EQ(t.list(), "e=1");
  EXPECT_EQ(t.clean_up(), Reason::None);
  EXPECT_EQ(t.list(), "");
  EXPECT_EQ(t.store.revision().value, at + 2);
  EXPECT_FALSE(t.store.is_ending(kLease));
  t.grant(kLease.value);  // the id is free again
}

TEST(LeaseEnd, EndingLeaseCannotBeReadOrUsed) {
  Ending t;
  t.must(LeaseRevoke{.id = kLease});
  EXPECT_FALSE(t.store.lease(kLease));
  EXPECT_TRUE(t.store.leases(std::nullopt, 10).empty());
  EXPECT_TRUE(t.store.lease_keys(kLease).empty());
  EXPECT_EQ(failure_of(t.apply(Put{.key = "x", .lease = kLease})), Reason::LeaseNotFound);
  EXPECT_EQ(failure_of(t.apply(LeaseRevoke{.id = kLease})), Reason::LeaseNotFound);
  EXPECT_EQ(failure_of(t.apply(LeaseGrant{.id = kLease, .ttl_ms = 5000})), Reason::LeaseExists);
  const Digest digest = t.store.digest();
  t.must(LeaseCheckpoint{{{kLease, 100}}});
  EXPECT_EQ(t.store.digest(), digest);
  EXPECT_EQ(t.list(), "c=1 d=1 e=1");
}

TEST(LeaseEnd, KeysThatGotAnotherLeaseOrNoneStay) {
  Ending t;
  t.grant(8);
  t.must(LeaseRevoke{.id = kLease});
  t.put("c", "2");
  t.put("d", "2", 8);
  t.must(Put{.key = "e", .value = "2", .ignore_lease = true});
  EXPECT_EQ(t.clean_up(), Reason::None);
  EXPECT_EQ(t.list(), "c=2 d=2");
  EXPECT_FALSE(t.store.is_ending(kLease));
  EXPECT_EQ(t.store.lease(LeaseId(8))->keys, 1u);
}

TEST(LeaseEnd, LeaseWithoutRemainingKeysIsDeletedWithoutARevision) {
  Ending t("abc");
  const int64_t at = t.must(LeaseRevoke{.id = kLease}) + 1;
  t.put("c", "2");
  EXPECT_EQ(t.must(LeaseCleanup{.id = kLease}), at);
  EXPECT_FALSE(t.store.is_ending(kLease));
}

TEST(LeaseEnd, SnapshotsAndNewClustersKeepEndingLeases) {
  Ending t;
  t.must(LeaseRevoke{.id = kLease});
  for (const bool founded : {false, true}) {
    auto restored = restore(snapshot_of(t.store));
    ASSERT_TRUE(restored) << restored.error().message;
    Store& copy = **restored;
    EXPECT_EQ(copy.digest(), t.store.digest());
    if (founded) {
      ASSERT_TRUE(copy.begin_cluster(7, 0));
    }
    EXPECT_EQ(copy.next_ending(LeaseId(0)), kLease);
    while (copy.is_ending(kLease)) copy.apply(copy.applied_index() + 1, {.body = LeaseCleanup{kLease}}, false);
    EXPECT_EQ(copy.usage().keys, 0u);
    EXPECT_EQ(copy.usage().leases, 0u);
  }
}

TEST(LeaseEnd, CleanupFailsDuringACorruptAlarm) {
  Ending t;
  t.must(LeaseRevoke{.id = kLease});
  t.must(AlarmChange{.member = MemberId(1), .kind = AlarmKind::Corrupt, .active = true});
  EXPECT_EQ(t.clean_up(), Reason::CorruptCluster);
  t.must(AlarmChange{});
  EXPECT_EQ(t.clean_up(), Reason::None);
}

TEST(LeaseEnd, EndingSessionCannotBeUsed) {
  Tree t;
  t.must(SettingsChange{.lease_keys_at_once = 2});
  t.open();
  for (const char* path : {"/a", "/b", "/zookeeper/quota/c", "/d"}) {
    EXPECT_EQ(t.create_ephemeral(path), Reason::None) << path;
  }
  const LeaseId id = t.session;
  t.run(LeaseRevoke{.id = id, .kind = LeaseKind::ZooKeeper, .generation = t.generation});
  EXPECT_EQ(t.events, "-/a -/b");
  EXPECT_EQ(t.create("/x"), Reason::SessionExpired);
  EXPECT_EQ(failure_of(t.apply(SessionAttach{.id = id})), Reason::SessionExpired);
  EXPECT_TRUE(t.read(ZnodeQuery::Ephemerals, "/").names.empty());
  EXPECT_EQ(t.store.usage().sessions, 0u);
  EXPECT_EQ(t.store.usage().session_keys, 2u);
  const auto restored = restore(snapshot_of(t.store));
  ASSERT_TRUE(restored) << restored.error().message;
  EXPECT_EQ((*restored)->digest(), t.store.digest());
  t.leave();
  t.run(LeaseCleanup{.id = id});
  EXPECT_EQ(t.events, "-/d -/zookeeper/quota/c");
  EXPECT_EQ(t.store.usage().session_keys, 0u);
  EXPECT_FALSE(t.store.is_ending(id));
}

}  // namespace
}  // namespace witan::store
