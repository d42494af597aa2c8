#include "program/migrate/zookeeper/tree.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "foundation/base/rng.h"
#include "program/migrate/zookeeper/owner.h"
#include "program/migrate/zookeeper/testing/file_builders.h"

namespace witan::migrate::zookeeper {
namespace {

using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

class TreeTest : public ::testing::Test {
 protected:
  TreeTest() {
    EXPECT_TRUE(tree.put_znode({.path = "", .data = Blob("")}));
    tree.put_session({0x100, 4000});
  }

  void put(std::string_view path, std::string_view data = "", Stat stat = {}) {
    const auto done = tree.put_znode({.path = path, .data = Blob(data), .acl_id = -1, .stat = stat});
    EXPECT_TRUE(done.has_value()) << done.error();
  }
  // Replays a transaction with the next zxid.
  void run(Type type, std::string_view body, int64_t session = 0x100) {
    ++zxid;
    auto decoded =
        decode_transaction(payload({.zxid = zxid, .type = type, .session = session, .time_ms = zxid * 10}, body), 0);
    ASSERT_TRUE(decoded.has_value()) << decoded.error().what;
    tree.replay(*decoded);
  }
  void create(std::string_view path, int32_t parent_cversion, bool ephemeral = false, int64_t session = 0x100) {
    run(Type::Create, create_body(path, "d", parent_cversion, ephemeral), session);
  }
  // The imported state of a copy of the tree.
  Imported now() {
    auto imported = Tree(tree).finish(zxid);
    EXPECT_TRUE(imported.has_value()) << imported.error();
    return imported ? std::move(*imported) : Imported();
  }
  Znode znode(std::string_view path) {
    for (Znode& one : now().znodes) {
      if (one.path == path) return std::move(one);
    }
    ADD_FAILURE() << path << " is not there";
    return {};
  }
  std::vector<std::string> paths() {
    std::vector<std::string> all;
    for (const Znode& one : now().znodes) all.push_back(one.path);
    return all;
  }

  Tree tree;
  int64_t zxid = 0;
};

TEST_F(TreeTest, CreateSetsTheStatsOfNodeAndParent) {
  create("/a", 1);
  create("/a/b", 1);
  const Znode a = znode("/a");
  EXPECT_EQ(a.stat, (Stat{.czxid = 1, .mzxid = 1, .ctime_ms = 10, .mtime_ms = 10, .cversion = 1, .pzxid = 2}));
  EXPECT_EQ(a.children, 1u);
  EXPECT_EQ(a.kind, Kind::Ordinary);
  EXPECT_EQ(znode("/").stat.pzxid, 1);
  EXPECT_EQ(znode("/").stat.cversion, 1);
}

TEST_F(TreeTest, CreateWithoutParentCversionIncrementsIt) {
  create("/a", -1);
  create("/b", -1);
  EXPECT_EQ(znode("/").stat.cversion, 2);
}

TEST_F(TreeTest, CreatesEveryKindOfNode) {
  create("/e", 1, true);
  const std::string body = Bytes().text("/c").text("").acl(open_acl()).int32(2).str();
  run(Type::CreateContainer, body);
  run(Type::CreateTtl, Bytes().text("/t").text("").acl(open_acl()).int32(3).int64(5000).str());
  EXPECT_EQ(znode("/e").session(), 0x100);
  EXPECT_EQ(znode("/c").kind, Kind::Container);
  EXPECT_EQ(znode("/t").kind, Kind::Ttl);
  EXPECT_EQ(znode("/t").ttl_ms, 5000);
  EXPECT_EQ(znode("/t").session(), 0);
}

TEST_F(TreeTest, ReadsTheKindsOfNodesInASnapshot) {
  tree.put_session({static_cast<int64_t>(0xff00000000000123), 1000});
  put("/c", "", {.ephemeral_owner = kContainerOwner});
  put("/t", "", {.ephemeral_owner = ttl_owner(77)});
  put("/old", "", {.ephemeral_owner = old_ttl_owner(78)});
  put("/e", "", {.ephemeral_owner = static_cast<int64_t>(0xff00000000000123)});
  EXPECT_EQ(znode("/c").kind, Kind::Container);
  EXPECT_EQ(znode("/t").ttl_ms, 77);
  EXPECT_EQ(znode("/old").kind, Kind::Ttl);
  EXPECT_EQ(znode("/old").ttl_ms, 78);
  EXPECT_EQ(znode("/e").kind, Kind::Ephemeral);
  // A session of server 255.
  EXPECT_EQ(ownership(static_cast<int64_t>(0xff018c0a12340000), false).kind, Kind::Ephemeral);
  // A session of server 128.
  EXPECT_EQ(ownership(static_cast<int64_t>(0x80018c0a12340000), false).kind, Kind::Ephemeral);
}

TEST_F(TreeTest, SetDataSetAclAndDeleteChangeStats) {
  create("/a", 1);
  run(Type::SetData, Bytes().text("/a").null().int32(1).str());
  run(Type::SetAcl, Bytes().text("/a").acl({{1, "ip", "::1"}}).int32(1).str());
  Imported imported = now();
  ASSERT_EQ(imported.znodes.size(), 2u);
  EXPECT_TRUE(imported.znodes[1].data.is_null());
  EXPECT_EQ(imported.znodes[1].stat,
            (Stat{.czxid = 1, .mzxid = 2, .ctime_ms = 10, .mtime_ms = 20, .version = 1, .aversion = 1, .pzxid = 1}));
  EXPECT_EQ(imported.acls[imported.znodes[1].acl], (AclList{{1, "ip", "::1"}}));
  EXPECT_EQ(imported.acls.size(), 2u);
  run(Type::Delete, path_body("/a"));
  EXPECT_THAT(paths(), ElementsAre("/"));
  EXPECT_EQ(znode("/").stat.pzxid, 4);
  EXPECT_EQ(znode("/").stat.cversion, 1);
}

TEST_F(TreeTest, ReconfigSetsTheDataOfItsNode) {
  create("/zookeeper", 1);
  create("/zookeeper/config", 1);
  run(Type::Reconfig, set_data_body("/zookeeper/config", "server.1=", -1));
  run(Type::SetData, set_data_body("/", "root", 1));
  EXPECT_EQ(znode("/zookeeper/config").data, Blob("server.1="));
  EXPECT_EQ(znode("/").data, Blob("root"));
}

TEST_F(TreeTest, CloseSessionDeletesNamedAndOwnedNodes) {
  create("/a", 1, true);
  create("/b", 2, true);
  create("/c", 3, true, 0x200);
  run(Type::CreateSession, Bytes().int32(9000).str(), 0x200);
  run(Type::CloseSession, Bytes().int32(1).text("/a").str());
  EXPECT_THAT(paths(), ElementsAre("/", "/c"));
  EXPECT_EQ(znode("/").stat.pzxid, 5);
  EXPECT_THAT(now().sessions, ElementsAre(Session{0x200, 9000}));
  run(Type::CloseSession, "", 0x200);
  EXPECT_THAT(paths(), ElementsAre("/"));
}

TEST_F(TreeTest, LeavesOutEphemeralNodesOfEndedSessions) {
  create("/dead", 1, true, 0x999);
  create("/alive", 2, true);
  const Imported imported = now();
  EXPECT_EQ(imported.report.dead_ephemerals, 1u);
  EXPECT_THAT(paths(), ElementsAre("/", "/alive"));
  EXPECT_EQ(imported.znodes[0].stat.pzxid, 2);
}

// Fuzzy snapshot 1: the snapshot has a later state of the znode and of its parent.
TEST_F(TreeTest, CreateOfAnExistingNodeChangesOnlyItsAcls) {
  put("/a", "later", {.czxid = 5, .mzxid = 9, .version = 3, .pzxid = 5});
  tree.replay(*decode_transaction(
      payload({.zxid = 5, .type = Type::Create2},
              Bytes().text("/a").text("first").acl({{1, "ip", "::1"}}).boolean(false).int32(1).str()),
      0));
  zxid = 9;
  const Imported imported = now();
  EXPECT_EQ(imported.znodes[1].data, Blob("later"));
  EXPECT_EQ(imported.znodes[1].stat.mzxid, 9);
  EXPECT_EQ(imported.acls[imported.znodes[1].acl], (AclList{{1, "ip", "::1"}}));
  EXPECT_EQ(imported.znodes[0].stat.cversion, 0);  // only ZooKeeper's `create` updates the parent of an existing znode
}

// Fuzzy snapshot 2: the snapshot has the znode, but an older state of its parent.
TEST_F(TreeTest, CreateOfAnExistingNodeUpdatesAnOlderParent) {
  put("/a", "", {.czxid = 5, .pzxid = 5});
  zxid = 4;
  create("/a", 3);
  EXPECT_EQ(znode("/").stat.cversion, 3);
  EXPECT_EQ(znode("/").stat.pzxid, 5);
}

// Fuzzy snapshot 3: the parent has counted this child and later ones.
TEST_F(TreeTest, ReplayNeverLowersCounters) {
  put("/p", "", {.czxid = 1, .cversion = 7, .pzxid = 50});
  zxid = 9;
  create("/p/a", 3);
  run(Type::Delete, path_body("/p/a"));
  EXPECT_EQ(znode("/p").stat.cversion, 7);
  EXPECT_EQ(znode("/p").stat.pzxid, 50);
}

// Fuzzy snapshot 4: the snapshot does not have the deleted znode, but an older state of its parent.
TEST_F(TreeTest, DeleteOfAMissingNodeUpdatesItsParent) {
  put("/p", "", {.czxid = 1, .cversion = 1, .pzxid = 2});
  zxid = 9;
  run(Type::Delete, path_body("/p/gone"));
  EXPECT_EQ(znode("/p").stat.pzxid, 10);
  run(Type::Delete, path_body("/nowhere/gone"));
  run(Type::SetData, set_data_body("/nowhere", "", 1));
  run(Type::SetAcl, Bytes().text("/nowhere").acl(open_acl()).int32(1).str());
  run(Type::CloseSession, Bytes().int32(1).text("/p/too").str());
  EXPECT_EQ(znode("/p").stat.pzxid, 14);
}

// Fuzzy snapshot 5: a parent that is deleted and created again during the replay keeps the children that the snapshot
// has.
TEST_F(TreeTest, AParentThatIsCreatedAgainKeepsItsChildren) {
  put("/a", "", {.czxid = 3, .cversion = 1, .pzxid = 4});
  put("/a/b", "", {.czxid = 4, .mzxid = 4, .pzxid = 4});
  zxid = 1;
  run(Type::Delete, path_body("/a"));
  create("/a", 2);
  create("/a/b", 1);
  EXPECT_THAT(paths(), ElementsAre("/", "/a", "/a/b"));
  EXPECT_EQ(znode("/a").children, 1u);
  EXPECT_EQ(znode("/a").stat.cversion, 1);
}

TEST_F(TreeTest, ANodeWithoutAParentIsAnError) {
  put("/a");
  put("/a/b");
  run(Type::Delete, path_body("/a"));
  const auto imported = std::move(tree).finish(zxid);
  ASSERT_FALSE(imported.has_value());
  EXPECT_EQ(imported.error(), "the node /a/b has no parent");
}

TEST_F(TreeTest, NodesAreSortedByTheBytesOfTheirPaths) {
  for (const char* path : {"/b", "/a", "/a/z", "/a-b", "/a/b", "/a/b/c"}) create(path, -1);
  EXPECT_THAT(paths(), ElementsAre("/", "/a", "/a-b", "/a/b", "/a/b/c", "/a/z", "/b"));
}

TEST_F(TreeTest, ComputesTheStatisticsOfQuotas) {
  create("/zookeeper", 1);
  create("/zookeeper/quota", 1);
  create("/a", 2);
  create("/a/b", 1);
  create("/a-c", 3);
  create("/zookeeper/quota/a", 1);
  create("/zookeeper/quota/a/zookeeper_limits", 1);
  create("/zookeeper/quota/a/zookeeper_stats", 2);
  create("/zookeeper/quota/zookeeper_limits", 2);
  create("/zookeeper/quota/zookeeper_stats", 3);
  EXPECT_EQ(znode("/zookeeper/quota/a/zookeeper_stats").data, Blob("count=2,bytes=2"));
  EXPECT_TRUE(znode("/zookeeper/quota/zookeeper_stats").data.view().starts_with("count=11,"));
  EXPECT_EQ(znode("/zookeeper/quota/a/zookeeper_stats").stat.mzxid, 8);
}

// Compares the digest with its definition after each random transaction.
TEST_F(TreeTest, KeepsTheDigestOfTheTree) {
  Rng rng(1);
  const auto path = [&] {
    std::string text = "/" + std::to_string(rng.below(4));
    if (rng.below(2) == 0) text += "/" + std::to_string(rng.below(4));
    return rng.below(8) == 0 ? "/zookeeper" + text : text;
  };
  create("/zookeeper", 1);
  for (int step = 0; step < 3000; ++step) {
    const std::string at = path();
    bool leaf = true;
    for (const std::string& other : paths()) leaf = leaf && !other.starts_with(at + "/");
    switch (rng.below(6)) {
      case 0: run(Type::SetData, set_data_body(at, std::to_string(step), step)); break;
      case 1: run(Type::SetAcl, Bytes().text(at).acl({{1, "ip", "::1"}}).int32(step).str()); break;
      case 2:
        if (leaf) run(Type::Delete, path_body(at));
        break;
      case 3: run(Type::SetData, set_data_body("/", at, step)); break;
      default: run(Type::Create2, create_body(at, at, -1)); break;
    }
    ASSERT_TRUE(tree.matches(digest_of(now().znodes))) << step;
    ASSERT_FALSE(tree.matches(digest_of(now().znodes) + 1));
  }
}

TEST_F(TreeTest, MatchesDigestsInEveryEncodingOfPaths) {
  create("/k\u00f6nig", 1);
  create("/\u738b", 2);
  const std::vector<Znode> znodes = now().znodes;
  ASSERT_EQ(znodes.size(), 3u);
  const auto sum = [&](const std::string& king, const std::string& wang) {
    return digest_of("", znodes[0], 0) + digest_of(king, znodes[1], 0) + digest_of(wang, znodes[2], 0);
  };
  EXPECT_EQ(znodes[1].path, "/k\u00f6nig");
  EXPECT_TRUE(tree.matches(sum("/k\u00f6nig", "/\u738b")));
  EXPECT_TRUE(tree.matches(sum("/k?nig", "/?")));
  EXPECT_TRUE(tree.matches(sum("/k\xf6nig", "/?")));
  EXPECT_FALSE(tree.matches(sum("/k??nig", "/?")));
  run(Type::Delete, path_body("/\u738b"));
  run(Type::Delete, path_body("/k\u00f6nig"));
  EXPECT_TRUE(tree.matches(digest_of(now().znodes)));
}

TEST_F(TreeTest, MatchesDigestsWithBothMarksOfATtl) {
  run(Type::CreateTtl, Bytes().text("/t").text("").acl(open_acl()).int32(1).int64(5000).str());
  const std::vector<Znode> znodes = now().znodes;
  const uint64_t root = digest_of("", znodes[0], 0);
  EXPECT_TRUE(tree.matches(root + digest_of("/t", znodes[1], ttl_owner(5000))));
  EXPECT_TRUE(tree.matches(root + digest_of("/t", znodes[1], old_ttl_owner(5000))));
  EXPECT_FALSE(tree.matches(root + digest_of("/t", znodes[1], 0)));
}

}  // namespace
}  // namespace witan::migrate::zookeeper
