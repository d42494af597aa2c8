#include "core/store/directory.h"

#include <gtest/gtest.h>

#include "core/store/path.h"
#include "core/store/testing/tester.h"

namespace witan::store {
namespace {

TEST(Path, ValidPathsAreThoseOfZooKeeper) {
  for (const char* good :
       {"/", "/a", "/a/b", "/a b/c", "/...", "/.a", "/zookeeper/config", "/h\xc3\xa9", "/\xe4\xb8\xad"}) {
    EXPECT_TRUE(is_path(good)) << good;
  }
  for (const char* bad : {"", "a", "a/b", "//", "/a/", "/a//b", "/.", "/..", "/a/./b", "/a/../b", "/\x01", "/a\x7f",
                          "/\xc3", "/\xff", "/\xed\xa0\x80", "/\xc0\x80", "/\xee\x80\x80", "/\xf0\x9f\x98\x80"}) {
    EXPECT_FALSE(is_path(bad)) << bad;
  }
  EXPECT_FALSE(is_path(std::string_view("/a\0b", 4)));
  std::string deep;
  for (size_t i = 0; i < kMaxPathDepth; ++i) deep += "/x";
  EXPECT_TRUE(is_path(deep));
  EXPECT_FALSE(is_path(deep + "/x"));
  EXPECT_TRUE(is_path("/" + std::string(kMaxPathBytes - 1, 'x')));
  EXPECT_FALSE(is_path("/" + std::string(kMaxPathBytes, 'x')));
}

TEST(Path, ParentOfTopLevelNodeIsRoot) {
  EXPECT_EQ(parent_of("/a/b"), "/a");
  EXPECT_EQ(parent_of("/a"), "/");
}

std::string row(const Store& store, std::string_view path) {
  const Directory d = store.directory(path);
  return fmt::format("{} ever, {} now, @{}", d.created, d.children, d.changed);
}

TEST(Directory, MissingParentsAreImplied) {
  Tester t;
  t.put("/a/b/c");  // 2
  EXPECT_TRUE(t.store.znode_exists("/a/b"));
  EXPECT_TRUE(t.store.znode_exists("/a"));
  EXPECT_FALSE(t.store.get("/a"));
  EXPECT_EQ(row(t.store, "/"), "1 ever, 1 now, @2");
  EXPECT_EQ(row(t.store, "/a"), "1 ever, 1 now, @2");
  t.put("/a/b");  // 3: becomes explicit; its parent does not change
  EXPECT_EQ(row(t.store, "/a"), "1 ever, 1 now, @2");
  t.remove("/a/b/c");  // 4
  EXPECT_TRUE(t.store.znode_exists("/a/b"));
  EXPECT_EQ(row(t.store, "/a/b"), "1 ever, 0 now, @4");
  t.remove("/a/b");  // 5: the implied parent is deleted with its last child
  EXPECT_FALSE(t.store.znode_exists("/a"));
  EXPECT_EQ(row(t.store, "/"), "1 ever, 0 now, @5");
  EXPECT_EQ(row(t.store, "/a/b"), "0 ever, 0 now, @0") << "a node that is created again starts from zero";
}

TEST(Directory, DeletedParentWithChildrenKeepsItsCounter) {
  Tester t;
  t.put("/a");
  t.put("/a/1");
  t.put("/a/2");
  t.remove("/a/1");  // 5
  t.remove("/a");    // 6
  EXPECT_TRUE(t.store.znode_exists("/a"));
  EXPECT_EQ(row(t.store, "/a"), "2 ever, 1 now, @5");
  EXPECT_EQ(row(t.store, "/"), "1 ever, 1 now, @2");
}

TEST(Directory, OverwritesAndInvalidPathsDoNotChangeDirectories) {
  Tester t;
  t.put("/a/b");
  t.put("/a/b");
  t.put("plain");
  t.put("/a//b");
  t.put("/a/");
  EXPECT_EQ(row(t.store, "/a"), "1 ever, 1 now, @2");
  EXPECT_EQ(row(t.store, "/"), "1 ever, 1 now, @2");
  EXPECT_EQ(t.store.usage().directories, 2u);
  EXPECT_FALSE(t.store.znode_exists("/a/"));
}

TEST(Directory, RangeDeleteRemovesSubtrees) {
  Tester t;
  for (const char* key : {"/a", "/a/b", "/a/b/c", "/a/b-x", "/z/y"}) t.put(key);
  t.apply(DeleteRange{.range = {.begin = "/a", .end = "/b"}});
  EXPECT_FALSE(t.store.znode_exists("/a/b"));
  EXPECT_FALSE(t.store.znode_exists("/a"));
  EXPECT_EQ(row(t.store, "/"), "2 ever, 1 now, @7");
}

TEST(Directory, ListingChildrenSkipsSubtreesAndWorksInSlices) {  // core T3, P4
  Tester t;
  for (const char* key : {"/d/x", "/d/x-1", "/d/x/1", "/d/x/2", "/d/y/deep/er", "/d/y!", "/d/z//no", "/d", "/e"})
    t.put(key);
  for (int i = 0; i < 300; ++i) t.put(fmt::format("/d/big/{}", i));
  for (const size_t budget : {1000, 7, 1}) {
    EXPECT_EQ(t.children_in_slices("/d", budget), (std::vector<std::string>{"big", "x", "x-1", "y!", "y"}));
    EXPECT_EQ(t.children_in_slices("/", budget), (std::vector<std::string>{"d", "e", "zookeeper"}));
    EXPECT_TRUE(t.children_in_slices("/nothing", budget).empty());
  }
}

// The walk must not visit deleted keys of the history after it has found all children.
TEST(Directory, ListingChildrenEndsAfterTheLastChild) {
  Tester t;
  t.put("/d/a");
  for (int i = 0; i < 1000; ++i) t.put(fmt::format("/d/b{}", i));
  t.apply(DeleteRange{.range = {.begin = "/d/b", .end = "/d/c"}});
  ZnodeReads reads;
  reads.reads.push_back({.query = ZnodeQuery::Children, .path = "/d"});
  ZnodeReader reader = t.store.start_znodes(std::move(reads), LeaseId(0), {});
  EXPECT_TRUE(reader.step(10));
  EXPECT_EQ(reader.finish().items.at(0).names.strings(), std::vector<std::string>{"a"});
}

}  // namespace
}  // namespace witan::store
