#include <gtest/gtest.h>

#include "core/store/testing/tester.h"

namespace witan::store {
namespace {

// Encodes and decodes a snapshot, because the members of a new cluster start from one.
std::unique_ptr<Store> reread(Store& store) {
  auto read = restore(snapshot_of(store));
  EXPECT_TRUE(read) << read.error().message;
  return std::move(*read);
}

TEST(NewCluster, KeepsKeysAndHistoryWithoutABump) {
  Tester t;
  t.put("a", "1");
  t.put("a", "2");
  t.remove("a");
  t.put("b", "1");
  ASSERT_TRUE(t.store.begin_cluster(7, 0));
  EXPECT_EQ(t.list(), "b=1");
  EXPECT_EQ(t.watch(2), "2:+a 3:~a(1) 4:-a(2) 5:+b");
  EXPECT_EQ(reread(t.store)->digest(), t.store.digest());
}

TEST(NewCluster, ABumpCompactsEverythingThatTheOldClusterMayHaveShown) {
  Tester t;
  t.put("/a", "1");
  t.put("/b", "1");
  t.put("/a", "2");
  t.remove("/b");  // 5
  ASSERT_TRUE(t.store.begin_cluster(7, 1000));
  EXPECT_EQ(t.store.revision(), Revision(1005));
  EXPECT_EQ(t.store.compacted(), Revision(1005));
  EXPECT_EQ(t.list(), "/a=2");
  EXPECT_EQ(t.store.get("/a")->mod_revision, Revision(4)) << "keys keep their revisions";
  for (const int64_t seen : {2, 5, 6, 1004}) EXPECT_EQ(t.watch(seen), "failure 5 at 1005");
  EXPECT_EQ(t.watch(1005), "");
  EXPECT_EQ(t.store.usage().keys, 1u);
  const auto read = reread(t.store);
  EXPECT_EQ(read->digest(), t.store.digest());
  EXPECT_EQ(read->usage().history_bytes, t.store.usage().history_bytes) << "equal on all members";
  EXPECT_EQ(t.put("/b", "3"), 1006);
  EXPECT_EQ(t.watch(1006), "1006:+/b");
  t.compact_all(1006);
  EXPECT_EQ(t.list(), "/a=2 /b=3");
}

TEST(NewCluster, AnEmptyStateCanBeBumped) {
  Tester t;
  ASSERT_TRUE(t.store.begin_cluster(7, 1));
  EXPECT_EQ(t.store.revision(), Revision(2));
  EXPECT_EQ(reread(t.store)->revision(), Revision(2));
}

TEST(NewCluster, RefusesRevisionsAboveTheLimit) {
  Tester t;
  const Digest before = t.store.digest();
  EXPECT_EQ(t.store.begin_cluster(7, INT64_MAX).error().code, Code::Invalid);
  EXPECT_EQ(t.store.begin_cluster(7, -1).error().code, Code::Invalid);
  EXPECT_EQ(t.store.digest(), before);
  ASSERT_TRUE(t.store.begin_cluster(7, (int64_t{1} << 61) - 1));
  EXPECT_NE(reread(t.store), nullptr);
}

TEST(NewCluster, LeasesGetTheirFullTtlAndNewLeasesAnUnusedId) {
  Tester old;
  const auto grant = [](Tester& t) {
    const Applied applied = t.apply(LeaseGrant{.ttl_ms = 60'000});
    return std::get<LeaseGrantResult>(applied.reply.result).id;
  };
  const LeaseId kept = grant(old);
  old.put("k", "v", kept.value);
  old.must(LeaseCheckpoint{.items = {{.id = kept, .remaining_ms = 10}}});
  auto restored = restore(snapshot_of(old.store));
  auto again = restore(snapshot_of(old.store));
  ASSERT_TRUE(restored && again);
  const LeaseId lost = grant(old);  // granted after the backup, so the new cluster does not know the lease
  ASSERT_TRUE((*restored)->begin_cluster(7, 0));
  EXPECT_EQ((*restored)->lease(kept)->remaining_ms, 0) << "no checkpoint: the full TTL";
  EXPECT_EQ((*restored)->lease_keys(kept).size(), 1u);
  ASSERT_TRUE((*again)->begin_cluster(8, 0));
  std::vector<LeaseId> fresh;
  for (Store* store : {restored->get(), again->get()}) {
    Command command{.body = LeaseGrant{.ttl_ms = 60'000}};
    const Applied applied = store->apply(store->applied_index() + 1, command, true);
    fresh.push_back(std::get<LeaseGrantResult>(applied.reply.result).id);
  }
  EXPECT_NE(fresh[0], lost);
  EXPECT_NE(fresh[1], lost);
  EXPECT_NE(fresh[0], fresh[1]) << "two clusters from one backup";
}

TEST(NewCluster, AlarmsOfTheOldMembersAreCleared) {
  Tester t;
  t.must(AlarmChange{.member = MemberId(3), .kind = AlarmKind::NoSpace, .active = true});
  ASSERT_TRUE(t.store.begin_cluster(7, 0));
  EXPECT_TRUE(t.store.alarms().empty());
}

}  // namespace
}  // namespace witan::store
