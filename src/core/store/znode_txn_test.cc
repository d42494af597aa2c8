// ZooKeeper's operations on znodes: their effects, errors and order of checks (core T). random_test.cc has the
// randomized tests.
#include "core/store/znode_txn.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/store/acl.h"
#include "core/store/testing/tree.h"

namespace witan::store {
namespace {

using testing::ElementsAre;
using testing::UnorderedElementsAre;

using std::string_view_literals::operator""sv;

// ZooKeeper's cversion on the wire.
int64_t cversion(const ZnodeStat& stat) { return 2 * stat.children_ever - stat.children; }

const std::string kAnns = encode_acl(std::vector<AclEntry>{{perm::kAll, "digest", "ann"}});
const std::string kReadable = encode_acl(std::vector<AclEntry>{{perm::kRead, "world", "anyone"}});

// ---- Stat ---------------------------------------------------------------------------------------

TEST(ZnodeStat, AnEmptyTreeHasZooKeepersStats) {
  Tree t;
  const ZnodeStat root = t.stat("/");
  EXPECT_EQ(root.created, Revision(0));
  EXPECT_EQ(root.modified, Revision(0));
  EXPECT_EQ(root.children_changed, Revision(0));
  EXPECT_EQ(root.children, 1);
  EXPECT_EQ(cversion(root), -1);
  EXPECT_EQ(cversion(t.stat("/zookeeper")), -2);
  EXPECT_EQ(t.stat("/zookeeper").children, 2);
  EXPECT_EQ(t.stat("/zookeeper/config").acl_version, -1);
  EXPECT_THAT(t.children("/"), ElementsAre("zookeeper"));
  EXPECT_THAT(t.children("/zookeeper"), UnorderedElementsAre("config", "quota"));
  EXPECT_EQ(t.read(ZnodeQuery::Descendants, "/").count, 3);
  EXPECT_EQ(t.store.usage().keys, 0u);
}

TEST(ZnodeStat, WritingTheRootKeepsItsCzxidAtZero) {
  Tree t;
  EXPECT_EQ(t.set("/", "data"), Reason::None);
  EXPECT_EQ(t.events, "~/");
  const ZnodeStat root = t.stat("/");
  EXPECT_EQ(root.created, Revision(0));
  EXPECT_EQ(root.modified, Revision(2));
  EXPECT_EQ(root.version, 1);
  EXPECT_EQ(t.store.get("/")->create_revision, Revision(2)) << "the key is created now";
  EXPECT_EQ(t.set("/", "more", 1), Reason::None);
  EXPECT_EQ(t.events, "~/");
  EXPECT_EQ(events_of(t.run(DeleteRange{.range = {.begin = "/", .single = true}}).changes), "~/");
  EXPECT_TRUE(t.exists("/"));
}

TEST(ZnodeStat, CversionCountsCreationsAndDeletionsOfChildren) {
  Tree t;
  t.create("/a");
  for (const char* child : {"/a/1", "/a/2", "/a/3", "/a/4", "/a/5"}) t.create(child);
  EXPECT_EQ(cversion(t.stat("/a")), 5);
  EXPECT_EQ(t.stat("/a").children_changed.value, t.now());
  t.del("/a/3");
  const int64_t deleted = t.now();
  t.set("/a/1", "x");
  t.create("/a/1/below");
  EXPECT_EQ(cversion(t.stat("/a")), 6);
  EXPECT_EQ(t.stat("/a").children_changed.value, deleted) << "data and grandchildren do not count";
  EXPECT_EQ(t.stat("/a").children, 4);
  EXPECT_EQ(t.stat("/a").version, 0);
}

TEST(ZnodeStat, SetDataAndSetAclChangeOnlyTheirOwnFields) {
  Tree t;
  t.stamp = 100;
  t.create("/a", "four");
  const ZnodeStat first = t.stat("/a");
  EXPECT_EQ(first.created, Revision(2));
  EXPECT_EQ(first.modified, Revision(2));
  EXPECT_EQ(first.children_changed, Revision(2));
  EXPECT_EQ(first.created_at.ms, 100);
  EXPECT_EQ(first.data_bytes, 4);
  t.stamp = 200;
  EXPECT_EQ(t.set("/a", "more", 0), Reason::None);
  EXPECT_EQ(t.one(SetZnodeAcl{.path = "/a", .acl = kReadable, .expected = 0}), Reason::None);
  const ZnodeStat second = t.stat("/a");
  EXPECT_EQ(second.version, 1);
  EXPECT_EQ(second.acl_version, 1);
  EXPECT_EQ(second.modified, Revision(3)) << "setting an access list keeps mzxid";
  EXPECT_EQ(second.modified_at.ms, 200);
  EXPECT_EQ(second.created_at.ms, 100);
}

TEST(ZnodeStat, NullAndEmptyDataDiffer) {
  Tree t;
  t.one(CreateZnode{.path = "/null", .null_value = true});
  t.create("/empty");
  EXPECT_TRUE(t.read(ZnodeQuery::Data, "/null").value.is_null());
  EXPECT_FALSE(t.read(ZnodeQuery::Data, "/empty").value.is_null());
  const Digest before = t.store.digest();
  const Revision revision = t.store.revision();
  t.one(SetZnode{.path = "/null", .value = ""});
  EXPECT_FALSE(t.read(ZnodeQuery::Data, "/null").value.is_null());
  EXPECT_NE(t.store.digest(), before);
  EXPECT_GT(t.store.revision(), revision);
}

// ---- Order of checks ----------------------------------------------------------------------------

TEST(ZnodeCreate, ChecksRunInZooKeepersOrder) {
  Tree t;
  t.open();
  t.create_ephemeral("/e");
  t.one(CreateZnode{.path = "/anns", .acl = kAnns});
  EXPECT_EQ(t.create("no slash"), Reason::BadArguments);
  EXPECT_EQ(t.create("/a\0b"sv), Reason::BadArguments);
  EXPECT_EQ(t.create("/no/such"), Reason::ZnodeNotFound);
  EXPECT_EQ(t.create("/b/"), Reason::ZnodeNotFound) << "the existence of the parent /b is checked first";
  EXPECT_EQ(t.create("/anns/../x"), Reason::ZnodeNotFound);
  EXPECT_EQ(t.create("/anns/."), Reason::PermissionDenied) << "permission is checked before the rest of the path";
  EXPECT_EQ(t.create("/e/."), Reason::BadArguments) << "the path is checked before the kind of the parent";
  EXPECT_EQ(t.create("/"), Reason::ZnodeExists);
  EXPECT_EQ(t.create("/e"), Reason::ZnodeExists);
  EXPECT_EQ(t.create("/e/child"), Reason::ZnodeIsEphemeral);
  EXPECT_EQ(t.create("/zookeeper"), Reason::ZnodeExists);
  EXPECT_EQ(t.create("/zookeeper/quota"), Reason::ZnodeExists);
  t.who = {"digest:ann"};
  EXPECT_EQ(t.create("/anns/mine"), Reason::None);
  t.leave();
  EXPECT_EQ(t.create_ephemeral("/f"), Reason::BadArguments) << "no session could own the node";
}

TEST(ZnodeDelete, ChecksRunInZooKeepersOrder) {
  Tree t;
  t.one(CreateZnode{.path = "/anns", .acl = kAnns});
  t.who = {"digest:ann"};
  t.create("/anns/x");
  t.who = {};
  t.create("/a");
  t.create("/a/b");
  for (const char* special : {"/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config", "none"}) {
    EXPECT_EQ(t.del(special), Reason::BadArguments) << special;
  }
  EXPECT_EQ(t.del("/no/such"), Reason::ZnodeNotFound);
  EXPECT_EQ(t.del("/anns/none"), Reason::PermissionDenied)
      << "permission on the parent is checked before the existence of the node";
  EXPECT_EQ(t.del("/none", 7), Reason::ZnodeNotFound);
  EXPECT_EQ(t.del("/a", 7), Reason::VersionMismatch) << "the version is checked before the children";
  EXPECT_EQ(t.del("/a", 0), Reason::ZnodeHasChildren);
  EXPECT_EQ(t.del("/a/b", 0), Reason::None);
}

TEST(ZnodeDelete, NeedsPermissionOnlyOnTheParent) {
  Tree t;
  t.one(CreateZnode{.path = "/anns", .acl = kAnns});
  EXPECT_EQ(t.del("/anns"), Reason::None);
}

TEST(ZnodeSet, ChecksExistenceThenPermissionThenVersion) {
  Tree t;
  t.one(CreateZnode{.path = "/r", .acl = kReadable});
  EXPECT_EQ(t.set("/none", "", 3), Reason::ZnodeNotFound);
  EXPECT_EQ(t.set("/r", "", 3), Reason::PermissionDenied);
  EXPECT_EQ(t.one(CheckZnode{.path = "/r", .expected = 3}), Reason::VersionMismatch);
  EXPECT_EQ(t.one(CheckZnode{.path = "/r", .expected = 0}), Reason::None);
  EXPECT_EQ(t.one(CheckZnode{.path = "/none"}), Reason::ZnodeNotFound);
  EXPECT_EQ(t.one(SetZnodeAcl{.path = "/r", .expected = 3}), Reason::PermissionDenied);
  EXPECT_EQ(t.set("bad path"), Reason::BadArguments);
  EXPECT_EQ(t.one(SetZnodeAcl{.path = "/r/"}), Reason::BadArguments);
  t.create("/o");
  EXPECT_EQ(t.set("/o", "", 1), Reason::VersionMismatch);
  EXPECT_EQ(t.one(SetZnodeAcl{.path = "/o", .expected = 1}), Reason::VersionMismatch);
  EXPECT_EQ(t.set("/zookeeper/config"), Reason::PermissionDenied) << "only the superuser may write it";
  t.who = {kSuperPrincipal};
  EXPECT_EQ(t.set("/zookeeper/config"), Reason::None);
  EXPECT_EQ(t.set("/r"), Reason::None);
}

// ---- Sequences ----------------------------------------------------------------------------------

TEST(ZnodeSequence, CountsAllChildrenEverCreated) {
  Tree t;
  t.create("/a");
  EXPECT_EQ(t.sequence("/a/s-"), "/a/s-0000000000");
  EXPECT_EQ(t.sequence("/a/s-"), "/a/s-0000000001");
  t.create("/a/plain");
  EXPECT_EQ(t.sequence("/a/s-"), "/a/s-0000000003");
  t.del("/a/s-0000000003");
  EXPECT_EQ(t.sequence("/a/"), "/a/0000000004") << "a path that ends in a slash";
  t.put("/a/by-etcd");
  EXPECT_EQ(t.sequence("/a/t-"), "/a/t-0000000006");
  EXPECT_EQ(t.sequence("/top-"), "/top-0000000001") << "/zookeeper is not counted";
  EXPECT_EQ(t.sequence("/zookeeper/quota/q"), "/zookeeper/quota/q0000000000");
}

TEST(ZnodeSequence, AFailedTransactionRestoresTheCounter) {  // ZOOKEEPER-1624
  Tree t;
  t.create("/a");
  const Digest before = t.store.digest();
  const Revision revision = t.store.revision();
  EXPECT_EQ(t.multi({{CreateZnode{.path = "/a/s-", .sequential = true}},
                     {CreateZnode{.path = "/a/s-", .sequential = true}},
                     {DeleteZnode{.path = "/none"}},
                     {CreateZnode{.path = "/a/t"}}}),
            Reason::ZnodeNotFound);
  EXPECT_EQ(t.failed_at, 2u);
  EXPECT_EQ(t.events, "nothing");
  EXPECT_EQ(t.store.digest(), before);
  EXPECT_EQ(t.store.revision(), revision);
  EXPECT_EQ(t.sequence("/a/s-"), "/a/s-0000000000");
}

TEST(ZnodeSequence, AnExistingNameIsAnErrorAndIsNotSkipped) {
  Tree t;
  t.create("/a");
  t.create("/a/s-0000000001");
  std::string name;
  EXPECT_EQ(t.sequence("/a/s-", name), Reason::ZnodeExists) << "the counter is 1";
}

// ---- Several operations -------------------------------------------------------------------------

TEST(ZnodeMulti, OperationsSeeEarlierOnes) {
  Tree t;
  t.stamp = 77;
  EXPECT_EQ(t.multi({{CreateZnode{.path = "/a"}},
                     {CreateZnode{.path = "/a/s-", .sequential = true}},
                     {CreateZnode{.path = "/a/s-", .sequential = true}},
                     {SetZnode{.path = "/a", .value = "x", .expected = 0}},
                     {CheckZnode{.path = "/a", .expected = 1}},
                     {DeleteZnode{.path = "/a/s-0000000000"}},
                     {SetZnodeAcl{.path = "/a", .acl = kReadable, .expected = 0}}}),
            Reason::None);
  EXPECT_EQ(t.store.revision(), Revision(2)) << "one revision";
  EXPECT_EQ(t.events, "+/a +/a/s-0000000000 +/a/s-0000000001 ~/a -/a/s-0000000000");
  const ZnodeStat a = t.stat("/a");
  EXPECT_EQ(a.created, Revision(2));
  EXPECT_EQ(a.version, 1);
  EXPECT_EQ(a.modified_at.ms, 77);
  EXPECT_EQ(cversion(a), 3);
  EXPECT_EQ(t.create("/a/more"), Reason::PermissionDenied);
}

TEST(ZnodeMulti, PermissionChecksSeeEarlierAclChanges) {
  Tree t;
  t.create("/a");
  EXPECT_EQ(t.multi({{SetZnodeAcl{.path = "/a", .acl = kReadable}}, {SetZnode{.path = "/a"}}}),
            Reason::PermissionDenied);
  EXPECT_EQ(t.failed_at, 1u);
  EXPECT_EQ(t.stat("/a").acl_version, 0);
  EXPECT_EQ(t.multi({{CreateZnode{.path = "/b", .acl = kReadable}}, {CreateZnode{.path = "/b/c"}}}),
            Reason::PermissionDenied);
  EXPECT_FALSE(t.exists("/b"));
}

TEST(ZnodeMulti, ANodeCanBeDeletedAndCreatedAgain) {
  Tree t;
  t.one(CreateZnode{.path = "/a", .value = "old", .acl = kAnns});
  t.who = {"digest:ann"};
  t.set("/a", "older");
  t.who = {};
  EXPECT_EQ(t.multi({{DeleteZnode{.path = "/a", .expected = 1}}, {CreateZnode{.path = "/a", .value = "new"}}}),
            Reason::None);
  EXPECT_EQ(t.events, "-/a +/a");
  EXPECT_EQ(t.stat("/a").version, 0);
  EXPECT_EQ(t.stat("/a").created.value, t.now());
  EXPECT_EQ(t.read(ZnodeQuery::Data, "/a").value.view(), "new") << "the new node is open to everybody";
  EXPECT_EQ(t.multi({{CreateZnode{.path = "/b"}}, {DeleteZnode{.path = "/b"}}}), Reason::None);
  EXPECT_EQ(t.events, "+/b -/b");
  EXPECT_FALSE(t.exists("/b"));
  EXPECT_EQ(t.store.usage().keys, 1u);
}

TEST(ZnodeMulti, RefuseNodeFailsInItsPlace) {
  Tree t;
  EXPECT_EQ(t.multi({{CreateZnode{.path = "/a"}}, {RefuseZnode{.reason = Reason::InvalidAcl}}}), Reason::InvalidAcl);
  EXPECT_EQ(t.failed_at, 1u);
  EXPECT_EQ(t.multi({{DeleteZnode{.path = "/a"}}, {RefuseZnode{.reason = Reason::InvalidAcl}}}), Reason::ZnodeNotFound);
  EXPECT_EQ(t.failed_at, 0u);
}

TEST(ZnodeMulti, AnEmptyTransactionChangesNothing) {
  Tree t;
  EXPECT_EQ(t.multi({}), Reason::None);
  EXPECT_EQ(t.events, "nothing");
}

TEST(ZnodeMulti, AlarmsRefuseWrites) {
  Tree t;
  t.create("/a");
  t.must(AlarmChange{.member = MemberId(1), .kind = AlarmKind::NoSpace, .active = true});
  EXPECT_EQ(t.create("/b"), Reason::NoSpace);
  EXPECT_EQ(t.set("/a"), Reason::NoSpace);
  EXPECT_EQ(t.one(CheckZnode{.path = "/a"}), Reason::None);
  EXPECT_EQ(t.del("/a"), Reason::None) << "deletions are allowed, because they free memory";
  t.must(AlarmChange{.member = MemberId(1), .kind = AlarmKind::Corrupt, .active = true});
  EXPECT_EQ(t.del("/a"), Reason::CorruptCluster);
}

TEST(ZnodeReads, StopsWhenTheNamesExceedTheLimit) {
  Tree t;
  t.create("/a");
  for (int i = 0; i < 1000; ++i) t.create("/a/" + std::to_string(i) + std::string(1000, '.'));
  ZnodeReads reads;
  for (int i = 0; i < 1000; ++i) reads.reads.push_back({.query = ZnodeQuery::Children, .path = "/a"});
  const size_t read = t.store.read_znodes(reads, {}, {}).items.size();
  EXPECT_GT(read, 10U);
  EXPECT_LT(read, 30U) << "a megabyte each";
  reads.reads.resize(10);
  EXPECT_EQ(t.store.read_znodes(reads, {}, {}).items.size(), 10U);
}

// ---- Implied znodes (core T2) --------------------------------------------------------------------

TEST(ImpliedNode, AppearsAndVanishesWithItsDescendants) {
  Tree t;
  EXPECT_EQ(events_of(t.run(Put{.key = "/a/b/c"}).changes), "+/a +/a/b +/a/b/c");
  EXPECT_EQ(t.stat("/a").created, Revision(0));
  EXPECT_EQ(t.stat("/a").version, 0);
  EXPECT_EQ(t.stat("/a").children_changed, Revision(2));
  EXPECT_EQ(t.create("/a"), Reason::ZnodeExists);
  EXPECT_EQ(t.del("/a"), Reason::ZnodeHasChildren);
  EXPECT_EQ(t.del("/a/b/c"), Reason::None);
  EXPECT_EQ(t.events, "-/a/b/c -/a/b -/a");
  EXPECT_FALSE(t.exists("/a"));
  EXPECT_EQ(cversion(t.stat("/")), 1) << "one child created and deleted, and /zookeeper";
}

TEST(ImpliedNode, SetDataMakesItExplicitWithVersionOne) {
  Tree t;
  t.put("/a/b");
  EXPECT_EQ(t.set("/a", "x", 0), Reason::None);
  EXPECT_EQ(t.events, "~/a");
  EXPECT_EQ(t.stat("/a").version, 1);
  EXPECT_EQ(cversion(t.stat("/")), 0) << "the children of the parent did not change";
  EXPECT_EQ(t.del("/a/b"), Reason::None);
  EXPECT_EQ(t.events, "-/a/b");
  EXPECT_TRUE(t.exists("/a"));
}

TEST(ImpliedNode, AParentThatEtcdDeletesBecomesImplied) {
  Tree t;
  t.one(CreateZnode{.path = "/a", .value = "x", .kind = ZnodeKind::Container});
  t.create("/a/b");
  EXPECT_EQ(events_of(t.run(DeleteRange{.range = {.begin = "/a", .single = true}}).changes), "~/a");
  EXPECT_TRUE(t.exists("/a"));
  EXPECT_EQ(t.read(ZnodeQuery::Data, "/a").value.view(), "");
  EXPECT_EQ(t.sequence("/a/s-"), "/a/s-0000000001") << "the counter is kept";
  t.del("/a/s-0000000001");
  t.del("/a/b");
  EXPECT_FALSE(t.exists("/a"));
}

TEST(ImpliedNode, CanVanishWithinATransaction) {
  Tree t;
  t.put("/a/b/c");
  EXPECT_EQ(t.multi({{DeleteZnode{.path = "/a/b/c"}}, {CreateZnode{.path = "/a/b/d"}}}), Reason::ZnodeNotFound);
  EXPECT_EQ(t.failed_at, 1u);
  EXPECT_EQ(t.multi({{DeleteZnode{.path = "/a/b/c"}},
                     {CreateZnode{.path = "/a"}},
                     {CreateZnode{.path = "/a/s", .sequential = true}}}),
            Reason::None);
  EXPECT_EQ(t.events, "-/a/b/c -/a/b -/a +/a +/a/s0000000000");
  t.put("/x/y");
  EXPECT_EQ(t.multi({{SetZnode{.path = "/x"}}, {DeleteZnode{.path = "/x/y"}}, {CreateZnode{.path = "/x/z"}}}),
            Reason::None);
  EXPECT_EQ(t.events, "~/x -/x/y +/x/z");
}

TEST(ImpliedNode, KeepsItsAccessListUntilItVanishes) {
  Tree t;
  t.put("/a/b");
  EXPECT_EQ(t.one(SetZnodeAcl{.path = "/a", .acl = kReadable}), Reason::None);
  EXPECT_EQ(t.create("/a/c"), Reason::PermissionDenied);
  t.put("/a", "made by etcd");
  EXPECT_EQ(t.create("/a/c"), Reason::PermissionDenied) << "etcd's put ignores and keeps the access list";
  t.remove("/a");
  t.remove("/a/b");
  t.put("/a/b");
  EXPECT_EQ(t.create("/a/c"), Reason::None) << "a new node";
}

// ---- Access lists -------------------------------------------------------------------------------

TEST(ZnodeAcl, SetAclRaisesTheRevisionWithoutAnEvent) {  // core T4
  Tree t;
  t.create("/a");
  ZnodeTxn txn;
  txn.operations.push_back({SetZnodeAcl{.path = "/a", .acl = kReadable}});
  const Applied applied = t.run(txn);
  EXPECT_EQ(applied.reply.revision, Revision(3));
  ASSERT_NE(applied.changes, nullptr);
  EXPECT_TRUE(applied.changes->changes.empty());
  EXPECT_EQ(t.events, "");
  EXPECT_EQ(t.store.get("/a")->mod_revision, Revision(2));
  const auto slice = t.store.history(Revision(1), std::vector{KeyRange::all()}, 100, 1000);
  ASSERT_EQ(slice->batches.size(), 1u);
  EXPECT_EQ(slice->through, Revision(3));
}

TEST(ZnodeAcl, IsDeletedWithItsNode) {
  Tree t;
  const Digest empty = t.store.digest();
  t.one(CreateZnode{.path = "/a", .acl = kAnns});
  EXPECT_EQ(t.read(ZnodeQuery::Data, "/a").reason, Reason::PermissionDenied);
  t.remove("/a");
  t.create("/a");
  EXPECT_EQ(t.read(ZnodeQuery::Data, "/a").reason, Reason::None);
  EXPECT_EQ(t.stat("/a").acl_version, 0);
  EXPECT_NE(t.store.digest(), empty);
}

TEST(ZnodeAcl, EventsContainTheListsOfTheNodeAndItsParent) {  // core C6, F2
  Tree t;
  t.one(CreateZnode{.path = "/p", .acl = kAnns});
  t.who = {"digest:ann"};
  const auto last = [&](const ZnodeOperation& operation) {
    ZnodeTxn txn;
    txn.operations.push_back(operation);
    const Applied applied = t.run(txn);
    EXPECT_EQ(applied.reply.failure.reason, Reason::None);
    ZnodeEvent out;
    for_each_znode_event(*applied.changes, [&](const ZnodeEvent& event) { out = event; });
    return out;
  };
  const ZnodeEvent created = last({CreateZnode{.path = "/p/c", .acl = kReadable}});
  EXPECT_EQ(created.acl.view(), kReadable);
  EXPECT_EQ(created.parent_acl.view(), kAnns);
  t.who = {kSuperPrincipal};
  const ZnodeEvent changed = last({SetZnode{.path = "/p/c"}});
  EXPECT_EQ(changed.acl.view(), kReadable);
  const ZnodeEvent deleted = last({DeleteZnode{.path = "/p/c"}});
  EXPECT_EQ(deleted.acl.view(), kReadable) << "the list before the deletion";
  EXPECT_EQ(deleted.parent_acl.view(), kAnns);
  const ZnodeEvent open = last({CreateZnode{.path = "/open"}});
  EXPECT_TRUE(open.acl.is_null());
  const Applied etcd = t.apply(Put{.key = "/p", .value = "etcd"});
  for_each_znode_event(*etcd.changes, [](const ZnodeEvent& event) { EXPECT_EQ(event.acl.view(), kAnns); });
}

TEST(ZnodeAcl, DeletingNodesFreesTheirSharedList) {
  Tree t;
  const auto used = [&] { return t.store.usage().memory_bytes; };
  const std::string big = encode_acl(std::vector<AclEntry>{{perm::kAll, "digest", std::string(4000, 'x')}});
  t.create("/n99");  // history keeps the last revision, which must be of the same size both times
  t.del("/n99");
  t.compact_all(t.now());
  const int64_t before = used();
  for (int i = 0; i < 50; ++i) t.one(CreateZnode{.path = fmt::format("/n{}", i), .acl = big});
  for (int i = 0; i < 50; ++i) EXPECT_EQ(t.del(fmt::format("/n{}", i)), Reason::None);
  t.compact_all(t.now());
  EXPECT_EQ(used(), before);
}

TEST(ZnodeRead, EachQueryChecksPermissions) {
  Tree t;
  t.one(CreateZnode{
      .path = "/w",
      .acl = encode_acl(std::vector<AclEntry>{{perm::kWrite, "world", "anyone"}, {perm::kAdmin, "digest", "boss"}})});
  for (const ZnodeQuery query :
       {ZnodeQuery::Exists, ZnodeQuery::Data, ZnodeQuery::Acl, ZnodeQuery::Children, ZnodeQuery::Descendants}) {
    EXPECT_EQ(t.read(query, "/w").reason, Reason::PermissionDenied);
    EXPECT_EQ(t.read(query, "/none").reason, Reason::ZnodeNotFound);
    EXPECT_EQ(t.read(query, "no path").reason, Reason::ZnodeNotFound);
  }
  t.who = {"digest:boss"};
  EXPECT_EQ(t.read(ZnodeQuery::Acl, "/w").reason, Reason::None) << "ADMIN permits reading the list";
  EXPECT_TRUE(t.read(ZnodeQuery::Acl, "/w").is_admin);
  EXPECT_EQ(t.read(ZnodeQuery::Data, "/w").reason, Reason::PermissionDenied);
  t.one(CreateZnode{.path = "/r", .acl = kReadable});
  EXPECT_FALSE(t.read(ZnodeQuery::Acl, "/r").is_admin);
  EXPECT_EQ(t.read(ZnodeQuery::Acl, "/r").acl.view(), kReadable);
  EXPECT_EQ(t.read(ZnodeQuery::Acl, "/zookeeper/config").acl.view(), kReadable);
}

TEST(ZnodeRead, AFailedReadDoesNotAffectOthers) {
  Tree t;
  t.create("/a", "data");
  ZnodeReads reads;
  reads.reads = {{ZnodeQuery::Data, "/a"}, {ZnodeQuery::Children, "/none"}, {ZnodeQuery::Children, "/"}};
  const ZnodeReadsResult result = t.store.read_znodes(reads, {}, {});
  ASSERT_EQ(result.items.size(), 3u);
  EXPECT_EQ(result.items[0].value.view(), "data");
  EXPECT_EQ(result.items[1].reason, Reason::ZnodeNotFound);
  EXPECT_THAT(result.items[2].names.strings(), UnorderedElementsAre("a", "zookeeper"));
}

// ---- The hidden table (core T5) -----------------------------------------------------------------

TEST(HiddenNode, IsANodeButNoKey) {
  Tree t;
  t.stamp = 50;
  EXPECT_EQ(t.one(CreateZnode{.path = "/zookeeper/quota/a", .value = "q", .acl = kReadable}), Reason::None);
  EXPECT_EQ(t.events, "+/zookeeper/quota/a");
  EXPECT_EQ(t.create("/zookeeper/quota/a/b"), Reason::PermissionDenied);
  EXPECT_EQ(t.create("/zookeeper/quota/a-b"), Reason::None);
  EXPECT_EQ(t.create("/zookeeper/quota/a-b/c", "v"), Reason::None);
  EXPECT_EQ(t.set("/zookeeper/quota/a-b/c", "w", 0), Reason::None);
  EXPECT_EQ(t.events, "~/zookeeper/quota/a-b/c");
  EXPECT_EQ(t.stat("/zookeeper/quota/a-b/c").version, 1);
  EXPECT_EQ(t.stat("/zookeeper/quota/a").created, Revision(2));
  EXPECT_EQ(t.stat("/zookeeper/quota/a").created_at.ms, 50);
  EXPECT_EQ(t.stat("/zookeeper/quota").children, 2);
  EXPECT_EQ(cversion(t.stat("/zookeeper")), -2);
  EXPECT_THAT(t.children("/zookeeper/quota"), UnorderedElementsAre("a", "a-b"));
  EXPECT_EQ(t.read(ZnodeQuery::Descendants, "/zookeeper/quota").count, 3);
  EXPECT_EQ(t.read(ZnodeQuery::Descendants, "/").count, 6);
  EXPECT_EQ(t.store.usage().keys, 0u);
  EXPECT_EQ(t.list(), "");
  EXPECT_EQ(t.del("/zookeeper/quota/a-b"), Reason::ZnodeHasChildren);
  EXPECT_EQ(t.del("/zookeeper/quota/a-b/c"), Reason::None);
  EXPECT_EQ(t.events, "-/zookeeper/quota/a-b/c");
  EXPECT_EQ(t.del("/zookeeper/quota/a"), Reason::None);
  EXPECT_EQ(t.create("/zookeeper/quota/a"), Reason::None);
  EXPECT_EQ(t.create("/zookeeper/quota/a/b"), Reason::None) << "the list was deleted with the node";
}

// Names with a common prefix that sort between a znode and its children.
TEST(HiddenNode, DescendantCountsExcludeNodesWithASimilarName) {
  Tree t;
  for (const char* path : {"/zookeeper/quota/a", "/zookeeper/quota/a-b", "/zookeeper/quota/a-b/x",
                           "/zookeeper/quota/a/x", "/zookeeper/quota/a/x/y", "/zookeeper/quota/a0"}) {
    ASSERT_EQ(t.create(path), Reason::None);
  }
  EXPECT_EQ(t.read(ZnodeQuery::Descendants, "/zookeeper/quota/a").count, 2);
  for (const char* path : {"/a", "/a-b", "/a-b/x", "/a/x", "/a/x/y", "/a0"}) ASSERT_EQ(t.create(path), Reason::None);
  EXPECT_EQ(t.read(ZnodeQuery::Descendants, "/a").count, 2);
}

TEST(HiddenNode, KeysOfTheSameNameAreNoNodes) {
  Tree t;
  EXPECT_EQ(events_of(t.run(Put{.key = "/zookeeper/quota/x", .value = "v"}).changes), "");
  EXPECT_EQ(t.put("/zookeeper"), 3);
  EXPECT_FALSE(t.exists("/zookeeper/quota/x"));
  EXPECT_EQ(t.stat("/zookeeper").children, 2);
  EXPECT_THAT(t.children("/"), ElementsAre("zookeeper"));
  EXPECT_EQ(t.create("/zookeeper/quota/x", "node"), Reason::None);
  EXPECT_EQ(t.store.get("/zookeeper/quota/x")->value.view(), "v");
  EXPECT_EQ(t.read(ZnodeQuery::Data, "/zookeeper/quota/x").value.view(), "node");
  EXPECT_EQ(t.create("/zookeepers"), Reason::None) << "/zookeepers is not below /zookeeper";
  EXPECT_EQ(t.store.get("/zookeepers")->version, 1);
}

TEST(HiddenNode, IsDeletedWithItsSession) {
  Tree t;
  t.open();
  EXPECT_EQ(t.create_ephemeral("/zookeeper/quota/e"), Reason::None);
  EXPECT_EQ(t.stat("/zookeeper/quota/e").owner, t.session);
  EXPECT_EQ(t.create("/zookeeper/quota/e/child"), Reason::ZnodeIsEphemeral);
  EXPECT_EQ(t.create_ephemeral("/zookeeper/quota/f"), Reason::None);
  EXPECT_EQ(t.create_ephemeral("/a"), Reason::None);
  EXPECT_EQ(t.set("/zookeeper/quota/e", "x"), Reason::None);
  EXPECT_EQ(t.del("/zookeeper/quota/f"), Reason::None);
  EXPECT_THAT(t.read(ZnodeQuery::Ephemerals, "").names.strings(), ElementsAre("/a", "/zookeeper/quota/e"));
  // A key of the same name with an etcd lease is independent of the hidden znode.
  t.grant(7);
  t.put("/zookeeper/quota/e", "key", 7);
  t.run(LeaseRevoke{.id = t.session, .kind = LeaseKind::ZooKeeper});
  t.leave();
  EXPECT_EQ(t.events, "-/a -/zookeeper/quota/e");
  EXPECT_FALSE(t.exists("/zookeeper/quota/e"));
  EXPECT_EQ(t.store.get("/zookeeper/quota/e")->value.view(), "key");
  EXPECT_EQ(t.create("/zookeeper/quota/e", "node"), Reason::None);
  t.run(LeaseRevoke{.id = LeaseId(7)});
  EXPECT_TRUE(t.exists("/zookeeper/quota/e"));
  EXPECT_FALSE(t.store.get("/zookeeper/quota/e"));
}

TEST(HiddenNode, CountsTowardsTheMemoryQuota) {
  Tree t;
  const auto used = [&] { return t.store.usage().data_bytes; };
  const int64_t nothing = used();
  t.create("/zookeeper/quota/a", std::string(1000, 'x'));
  EXPECT_GT(used(), nothing + 1000);
  t.del("/zookeeper/quota/a");
  EXPECT_LT(used(), nothing + 300) << "only the parent's child counter remains";
  t.create("/a");
  const int64_t open = used();
  t.one(SetZnodeAcl{.path = "/a", .acl = encode_acl(std::vector<AclEntry>{{1, "digest", std::string(1000, 'x')}})});
  EXPECT_GT(used(), open + 1000);
}

// ---- Containers and znodes with a time to live ---------------------------------------------------

TEST(IdleNode, AContainerIsIdleOnceItHadChildren) {
  Tree t;
  t.one(CreateZnode{.path = "/c", .kind = ZnodeKind::Container});
  const auto idle = [&] {
    std::string after;
    return t.store.idle_znodes(WallTime{t.stamp}, after, 10, 100);
  };
  const DeleteZnode remove{.path = "/c", .only_if_idle = true};
  EXPECT_TRUE(idle().empty()) << "a container is not idle before its first child";
  EXPECT_EQ(t.one(remove), Reason::VersionMismatch);
  t.create("/c/child");
  EXPECT_TRUE(idle().empty());
  EXPECT_EQ(t.one(remove), Reason::ZnodeHasChildren);
  t.del("/c/child");
  EXPECT_THAT(idle(), ElementsAre("/c"));
  // The container was idle, and is created again before the removal is applied.
  t.del("/c");
  t.one(CreateZnode{.path = "/c", .kind = ZnodeKind::Container});
  EXPECT_EQ(t.one(remove), Reason::VersionMismatch);
  t.create("/c/child");
  t.del("/c/child");
  EXPECT_EQ(t.one(remove), Reason::None);
  EXPECT_EQ(t.events, "-/c");
  EXPECT_EQ(t.one(remove), Reason::ZnodeNotFound);
  EXPECT_TRUE(idle().empty());
}

TEST(IdleNode, SetDataRenewsTheTtl) {
  Tree t;
  t.stamp = 1000;
  t.one(CreateZnode{.path = "/t", .kind = ZnodeKind::Ttl, .ttl_ms = 100});
  const auto idle_at = [&](int64_t ms) {
    std::string after;
    return t.store.idle_znodes(WallTime{ms}, after, 10, 100).size();
  };
  const DeleteZnode remove{.path = "/t", .only_if_idle = true};
  EXPECT_EQ(idle_at(1100), 0u);
  EXPECT_EQ(idle_at(1101), 1u);
  t.stamp = 1100;
  EXPECT_EQ(t.one(remove), Reason::VersionMismatch) << "the entry's stamp decides";
  t.set("/t", "x");
  t.create("/t/child");
  t.stamp = 1300;
  EXPECT_EQ(idle_at(1300), 0u) << "a node with children is not idle";
  EXPECT_EQ(t.one(remove), Reason::ZnodeHasChildren);
  t.del("/t/child");
  EXPECT_EQ(idle_at(1300), 1u) << "children do not renew the TTL";
  // The leader's clock is behind: the largest stamp decides (core C4).
  t.stamp = 1150;
  EXPECT_EQ(t.one(remove), Reason::None);
}

TEST(IdleNode, HugeTtlsDoNotOverflow) {
  Tree t;
  t.stamp = INT64_MIN;
  t.one(CreateZnode{.path = "/t", .kind = ZnodeKind::Ttl, .ttl_ms = 100});
  t.one(CreateZnode{.path = "/for-ever", .kind = ZnodeKind::Ttl, .ttl_ms = INT64_MAX});
  t.stamp = INT64_MAX;
  std::string after;
  EXPECT_THAT(t.store.idle_znodes(WallTime{t.stamp}, after, 10, 100), ElementsAre("/t"));
  EXPECT_EQ(t.one(DeleteZnode{.path = "/for-ever", .only_if_idle = true}), Reason::VersionMismatch);
  EXPECT_EQ(t.one(DeleteZnode{.path = "/t", .only_if_idle = true}), Reason::None);
}

TEST(IdleNode, RemovalNeedsNoPermissionAndKeepsOrdinaryNodes) {
  Tree t;
  t.create("/p");
  t.one(CreateZnode{.path = "/p/c", .kind = ZnodeKind::Container});
  t.create("/p/c/x");
  t.del("/p/c/x");
  t.one(SetZnodeAcl{.path = "/p", .acl = kReadable});
  EXPECT_EQ(t.del("/p/c"), Reason::PermissionDenied);
  EXPECT_EQ(t.one(DeleteZnode{.path = "/p/c", .only_if_idle = true}), Reason::None);
  EXPECT_EQ(t.one(DeleteZnode{.path = "/p", .only_if_idle = true}), Reason::VersionMismatch);
}

// ---- Etcd's commands on znodes -------------------------------------------------------------------

TEST(ZnodeOfEtcd, APutKeepsAclAndKindAndReplacesTheOwner) {  // core L1
  Tree t;
  t.open();
  t.one(CreateZnode{.path = "/e", .acl = kAnns, .ephemeral = true});
  t.one(CreateZnode{.path = "/c", .kind = ZnodeKind::Container});
  t.put("/e", "etcd");
  t.put("/c", "etcd");
  t.who = {"digest:ann"};
  EXPECT_EQ(t.stat("/e").owner, LeaseId(0));
  EXPECT_EQ(t.stat("/e").version, 1);
  t.who = {};
  EXPECT_EQ(t.read(ZnodeQuery::Data, "/e").reason, Reason::PermissionDenied);
  t.create("/c/x");
  t.del("/c/x");
  EXPECT_EQ(t.one(DeleteZnode{.path = "/c", .only_if_idle = true}), Reason::None);
  t.must(LeaseRevoke{.id = t.session, .kind = LeaseKind::ZooKeeper});
  EXPECT_NE(t.store.get("/e").get(), nullptr);
}

TEST(ZnodeOfEtcd, ALeasedKeyIsEphemeralToZooKeeper) {
  Tree t;
  t.grant(7);
  t.put("/k", "v", 7);
  EXPECT_EQ(t.stat("/k").owner, LeaseId(7));
  EXPECT_EQ(t.create("/k/child"), Reason::ZnodeIsEphemeral);
  EXPECT_EQ(t.set("/k", "w"), Reason::None);
  EXPECT_EQ(t.store.get("/k")->lease, LeaseId(7)) << "setData keeps the owner";
}

TEST(ZnodeOfEtcd, EventsOfOneRevisionFollowTheOrderOfOperations) {
  Tree t;
  EXPECT_EQ(events_of(t.run(Txn{.success = {{Put{.key = "/a"}}, {Put{.key = "/b/c"}}, {Put{.key = "plain"}}}}).changes),
            "+/a +/b +/b/c");
  EXPECT_EQ(
      events_of(
          t.run(Txn{.success = {{Put{.key = "/a"}}, {DeleteRange{.range = {.begin = "/", .end = "0"}}}}}).changes),
      "~/a -/a -/b/c -/b");
  EXPECT_EQ(events_of(t.run(Put{.key = "/plain"}).changes), "+/plain");
}

TEST(ZnodeOfEtcd, ZooKeepersNodesAreKeys) {
  Tree t;
  t.create("/a", "v");
  const VersionRef key = t.store.get("/a");
  EXPECT_EQ(key->create_revision, t.stat("/a").created);
  EXPECT_EQ(key->version, 1);
  t.set("/a", "w");
  EXPECT_EQ(t.store.get("/a")->version, 2);
  EXPECT_EQ(t.watch(2), "2:+/a 3:~/a(v)");
}

// ---- Ephemerals ---------------------------------------------------------------------------------

TEST(Ephemeral, AllGoInOneRevisionWithTheirSession) {  // core L4
  Tree t;
  t.open();
  t.create("/p");
  for (const char* path : {"/p/b", "/p/a", "/z"}) EXPECT_EQ(t.create_ephemeral(path), Reason::None);
  EXPECT_EQ(t.stat("/z").owner, t.session);
  EXPECT_THAT(t.read(ZnodeQuery::Ephemerals, "").names.strings(), ElementsAre("/p/a", "/p/b", "/z"));
  EXPECT_THAT(t.read(ZnodeQuery::Ephemerals, "/p").names.strings(), ElementsAre("/p/a", "/p/b"));
  const int64_t before = t.now();
  t.run(LeaseRevoke{.id = t.session, .kind = LeaseKind::ZooKeeper});
  EXPECT_EQ(t.events, "-/p/a -/p/b -/z");
  EXPECT_EQ(t.now(), before + 1);
  EXPECT_EQ(t.create_ephemeral("/late"), Reason::SessionExpired) << "creates after the end are refused";
  EXPECT_THAT(t.read(ZnodeQuery::Ephemerals, "").names.strings(), ElementsAre());
  EXPECT_EQ(t.stat("/p").children_changed.value, before + 1);
}

TEST(Ephemeral, TheEndOfASessionWithoutNodesKeepsTheRevision) {  // core T4
  Tree t;
  const int64_t before = t.now();
  t.open();
  t.run(SessionAttach{.id = t.session});
  t.run(LeaseRevoke{.id = t.session, .kind = LeaseKind::ZooKeeper});
  EXPECT_EQ(t.now(), before);
}

TEST(Ephemeral, BecomesImpliedIfAKeyBelowItExists) {
  Tree t;
  t.open();
  t.create_ephemeral("/e");
  t.put("/e/below");
  t.run(LeaseRevoke{.id = t.session, .kind = LeaseKind::ZooKeeper});
  t.leave();
  EXPECT_EQ(t.events, "~/e");
  EXPECT_EQ(t.stat("/e").owner, LeaseId(0));
  EXPECT_EQ(t.create("/e/more"), Reason::None);
}

}  // namespace
}  // namespace witan::store
