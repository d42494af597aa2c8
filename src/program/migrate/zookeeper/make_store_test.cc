#include "program/migrate/zookeeper/make_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/store/testing/tester.h"
#include "program/migrate/zookeeper/owner.h"

namespace witan::migrate::zookeeper {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr int64_t kThirdEpoch = int64_t{3} << 32;
constexpr int64_t kSession = static_cast<int64_t>(0xfe00'0000'1234'5678);
const AclList kOpen = {{.permissions = 31, .scheme = "world", .id = "anyone"}};
const AclList kConfig = {{.permissions = 1, .scheme = "world", .id = "anyone"}};
const AclList kMixed = {{.permissions = 9, .scheme = "digest", .id = "u:h"},
                        {.permissions = 1, .scheme = "ip", .id = "10.0.0.0/8"}};

Znode znode(std::string path, int64_t zxid, uint32_t children = 0, int32_t cversion = 0) {
  return {.path = std::move(path),
          .data = Blob("data"),
          .children = children,
          .stat = {.czxid = zxid,
                   .mzxid = zxid,
                   .ctime_ms = 1'700'000'000'000 + zxid % 1000,
                   .mtime_ms = 1'700'000'000'000 + zxid % 1000,
                   .cversion = cversion,
                   .pzxid = zxid}};
}

Znode given(std::string path, uint32_t children, int32_t cversion, int64_t pzxid) {
  Znode out = znode(std::move(path), 0, children, cversion);
  out.data = Blob("");
  out.stat = {.cversion = cversion, .pzxid = pzxid};
  return out;
}

// A tree with every kind of znode, sorted by path.
Imported everything() {
  Imported out{
      .acls = {kOpen, kConfig, kMixed}, .sessions = {{kSession, 4000}, {77, 30'000}}, .last_zxid = kThirdEpoch + 50};
  out.znodes.push_back(given("/", 3, 9, kThirdEpoch + 5));
  Znode a = znode("/a", kThirdEpoch + 1, 2, 6);
  a.data = Blob();
  a.acl = 2;
  a.stat.mzxid = kThirdEpoch + 50;
  a.stat.pzxid = kThirdEpoch + 40;
  a.stat.version = 7;
  a.stat.aversion = 3;
  out.znodes.push_back(a);
  Znode container = znode("/a/c", kThirdEpoch + 2);
  container.kind = Kind::Container;
  container.stat.ephemeral_owner = kContainerOwner;
  out.znodes.push_back(container);
  Znode mine = znode("/a/e", kThirdEpoch + 2);
  mine.kind = Kind::Ephemeral;
  mine.stat.ephemeral_owner = kSession;
  out.znodes.push_back(mine);
  Znode ttl = znode("/t", kThirdEpoch + 3);
  ttl.kind = Kind::Ttl;
  ttl.ttl_ms = 5000;
  ttl.stat.ephemeral_owner = ttl_owner(5000);
  ttl.stat.version = INT32_MIN;  // the counter has overflowed
  out.znodes.push_back(ttl);
  out.znodes.push_back(given("/zookeeper", 2, 0, 0));
  Znode config = given("/zookeeper/config", 0, 0, 0);
  config.acl = 1;
  config.stat.aversion = -1;
  out.znodes.push_back(config);
  out.znodes.push_back(given("/zookeeper/quota", 1, 1, kThirdEpoch + 6));
  out.znodes.push_back(znode("/zookeeper/quota/a", kThirdEpoch + 6, 2, 2));
  out.znodes.back().stat.pzxid = kThirdEpoch + 8;
  out.znodes.push_back(znode("/zookeeper/quota/a/zookeeper_limits", kThirdEpoch + 7));
  out.znodes.back().data = Blob("count=5,bytes=-1");
  out.znodes.push_back(znode("/zookeeper/quota/a/zookeeper_stats", kThirdEpoch + 8));
  return out;
}

std::string error_of(Imported imported) {
  const auto store = make_store(imported);
  return store ? "" : store.error().message;
}

TEST(MakeStore, AnswersLikeTheImportedZooKeeper) {
  Imported imported = everything();
  const auto store = make_store(imported);
  ASSERT_TRUE(store) << store.error().message;
  EXPECT_THAT(imported.report.notes, IsEmpty());
  EXPECT_EQ((*store)->revision(), store::Revision(kThirdEpoch + 51));
  const auto same = compare(**store, imported);
  EXPECT_TRUE(same) << same.error().message;
  const auto again = store::restore(store::snapshot_of(**store));
  ASSERT_TRUE(again) << again.error().message;
  EXPECT_TRUE(compare(**again, imported));
  EXPECT_EQ((*again)->lease_keys(store::LeaseId(kSession)).size(), 1u);
}

TEST(MakeStore, ExportedImpliedZnodeGetsAKeyOnlyIfItNeedsOne) {
  Znode written = given("/written", 1, 1, 5);
  written.stat.mzxid = 9;
  written.stat.version = 1;
  Imported imported{.znodes = {given("/", 3, 3, 5), given("/emptied", 0, 1, 8), given("/kept", 1, 1, 4),
                               given("/kept/a", 1, 1, 4), znode("/kept/a/b", 4), written, znode("/written/a", 5)},
                    .acls = {kMixed},
                    .last_zxid = 9};
  const auto made = make_store(imported);
  ASSERT_TRUE(made) << made.error().message;
  const auto store = store::restore(store::snapshot_of(**made)).value();
  EXPECT_TRUE(compare(*store, imported));
  EXPECT_FALSE(store->get("/kept"));
  EXPECT_FALSE(store->get("/kept/a"));
  EXPECT_EQ(store->get("/emptied")->create_revision, store::Revision(8));
  EXPECT_EQ(store->get("/written")->create_revision, store::Revision(9));
}

// compare() finds a difference in everything that a client can see.
TEST(MakeStore, CompareFindsEveryDifference) {
  Imported imported = everything();
  const auto store = make_store(imported);
  ASSERT_TRUE(store);
  const auto found = [&](auto&& change) {
    Imported changed = everything();
    change(changed);
    const auto same = compare(**store, changed);
    return same ? "" : same.error().message;
  };
  EXPECT_EQ(found([](Imported&) {}), "");
  EXPECT_THAT(found([](Imported& i) { ++i.znodes[1].stat.czxid; }), HasSubstr("in the czxid of /a."));
  EXPECT_THAT(found([](Imported& i) { ++i.znodes[1].stat.mzxid; }), HasSubstr("mzxid"));
  EXPECT_THAT(found([](Imported& i) { ++i.znodes[0].stat.pzxid; }), HasSubstr("in the pzxid of /."));
  EXPECT_THAT(found([](Imported& i) { ++i.znodes[2].stat.ctime_ms; }), HasSubstr("ctime"));
  EXPECT_THAT(found([](Imported& i) { ++i.znodes[2].stat.mtime_ms; }), HasSubstr("mtime"));
  EXPECT_THAT(found([](Imported& i) { ++i.znodes[4].stat.version; }), HasSubstr("in the version of /t."));
  EXPECT_THAT(found([](Imported& i) { ++i.znodes[0].stat.cversion; }), HasSubstr("cversion"));
  EXPECT_THAT(found([](Imported& i) { ++i.znodes[1].stat.aversion; }), HasSubstr("aversion"));
  EXPECT_THAT(found([](Imported& i) { i.znodes[3].stat.ephemeral_owner = 77; }), HasSubstr("in the owner of /a/e."));
  EXPECT_THAT(found([](Imported& i) { i.znodes[1].data = Blob(""); }), HasSubstr("content"));
  EXPECT_THAT(found([](Imported& i) { i.znodes[1].acl = 0; }), HasSubstr("list of ACLs"));
  EXPECT_THAT(found([](Imported& i) { i.znodes.pop_back(); }), HasSubstr("number of descendants"));
  EXPECT_THAT(found([](Imported& i) { i.znodes[4].path = "/u"; }), HasSubstr("in the existence of /u."));
  EXPECT_THAT(found([](Imported& i) { i.sessions.pop_back(); }), HasSubstr("number of sessions"));
  EXPECT_THAT(found([](Imported& i) { ++i.sessions[0].timeout_ms; }), HasSubstr("session 0xfe00000012345678"));
}

// ZooKeeper 3.4 has no /zookeeper/config, and a directory without writes may not even have /zookeeper.
TEST(MakeStore, ConvertsTreesWithoutTheNodesOfLaterVersions) {
  Imported old{.acls = {kOpen}, .last_zxid = 0};
  old.znodes = {given("/", 1, 0, 0), given("/zookeeper", 1, 0, 0), given("/zookeeper/quota", 0, 0, 0)};
  auto store = make_store(old);
  ASSERT_TRUE(store) << store.error().message;
  EXPECT_EQ((*store)->revision(), store::Revision(2));
  EXPECT_TRUE(compare(**store, old)) << compare(**store, old).error().message;
  EXPECT_TRUE(store::restore(store::snapshot_of(**store)));

  Imported bare{.acls = {kOpen}, .last_zxid = 9};
  bare.znodes = {given("/", 0, 0, 0)};
  store = make_store(bare);
  ASSERT_TRUE(store) << store.error().message;
  EXPECT_TRUE(compare(**store, bare));
}

TEST(MakeStore, ReportsWhatItChanges) {
  Imported imported = everything();
  imported.znodes[1].stat.cversion = 1;
  imported.znodes[6].acl = 2;
  const auto store = make_store(imported);
  ASSERT_TRUE(store) << store.error().message;
  EXPECT_THAT(imported.report.notes,
              ::testing::ElementsAre(HasSubstr("/a has 2 children, but its counter of created children was 1"),
                                     HasSubstr("/zookeeper/config")));
  EXPECT_TRUE(compare(**store, imported));
}

TEST(MakeStore, RefusesTreesThatTheStoreCannotHold) {
  Imported imported = everything();
  imported.znodes[2].path = "/a/" + std::string(5000, 'x');
  EXPECT_THAT(error_of(imported), HasSubstr("has an invalid path"));
  imported = everything();
  imported.znodes[1].stat.mzxid = kThirdEpoch + 51;
  EXPECT_THAT(error_of(imported), HasSubstr("/a was changed at 0x300000033"));
  imported = everything();
  imported.sessions[0].id = 0;
  EXPECT_THAT(error_of(imported), HasSubstr("nothing was imported"));
  imported = everything();
  imported.last_zxid = INT64_MAX;
  EXPECT_THAT(error_of(imported), HasSubstr("last zxid"));
}

}  // namespace
}  // namespace witan::migrate::zookeeper
