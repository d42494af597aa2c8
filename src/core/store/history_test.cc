// Znode events that are read from history: of selected ranges, and after compaction.
#include "core/store/history.h"

#include <gtest/gtest.h>

#include <vector>

#include "core/store/acl.h"
#include "core/store/testing/tree.h"

namespace witan::store {
namespace {

// The znode events from revision `from` on: "+path" created, "-path" deleted, "~path" changed, with "|" between
// revisions. Events with the access list `hers` are marked "to her".
std::string told(const Store& store, int64_t from, const std::vector<KeyRange>& ranges = {KeyRange::all()},
                 std::string_view hers = {}) {
  const auto slice = store.history(Revision(from), ranges, 100, 1 << 20);
  if (!slice) return "compacted";
  std::string out;
  for (const ChangeBatchPtr& batch : slice->batches) {
    out += out.empty() ? "" : " |";
    for_each_znode_event(*batch, [&](const ZnodeEvent& event) {
      out += fmt::format("{}{}{}{}", out.empty() ? "" : " ", sign_of(event.type), event.path.view(),
                         !hers.empty() && event.acl.view() == hers ? " to her" : "");
    });
  }
  return out;
}

// Simulator seed 200: the batch at the compacted revision has no previous values, so a change was reported as a
// creation.
TEST(ZnodeHistory, EventsAreTheSameAtTheCompactedRevision) {
  Tester t;
  t.must(ZnodeTxn{{{CreateZnode{.path = "/a"}}}});
  t.must(ZnodeTxn{{{CreateZnode{.path = "/b"}}}});
  t.must(ZnodeTxn{{{SetZnode{.path = "/a"}}, {DeleteZnode{.path = "/b"}}, {CreateZnode{.path = "/c"}}}});  // 4
  t.must(ZnodeTxn{{{SetZnode{.path = "/a"}}}});
  const std::string all = "~/a -/b +/c | ~/a";
  EXPECT_EQ(told(t.store, 4), all);
  t.must(Compact{Revision(4)});
  EXPECT_EQ(told(t.store, 4), all);
  t.compact_physically();
  EXPECT_EQ(told(t.store, 4), all);
  const auto again = restore(snapshot_of(t.store));
  ASSERT_TRUE(again.has_value());
  EXPECT_EQ(told(**again, 4), all);
}

TEST(ZnodeHistory, SelectedRangesKeepTheAccessLists) {
  Tester t;
  const std::string hers = encode_acl(std::vector<AclEntry>{{perm::kAll, "digest", "ann"}});
  t.must(ZnodeTxn{{{CreateZnode{.path = "/hers", .acl = hers}}, {CreateZnode{.path = "/open"}}}});
  EXPECT_EQ(told(t.store, 2, {KeyRange::single("/hers")}, hers), "+/hers to her");
  t.compact_all(2);
  EXPECT_EQ(told(t.store, 2, {KeyRange::single("/hers")}, hers), "+/hers to her");
  EXPECT_EQ(told(t.store, 2, {KeyRange::all()}, hers), "+/hers to her +/open");
}

TEST(ZnodeHistory, SelectedRangesKeepTheEventsOfImpliedNodes) {
  Tester t;
  t.must(Txn{.success = {{Put{.key = "/a/b"}}, {Put{.key = "/x"}}}, .failure = {}});
  t.must(Txn{.success = {{Put{.key = "/a"}}, {Put{.key = "/x"}}}, .failure = {}});
  const std::vector<KeyRange> below{KeyRange::single("/a"), {.begin = "/a/", .end = "/a0"}};
  EXPECT_EQ(told(t.store, 2, below), "+/a +/a/b | ~/a");
  t.compact_all(3);
  EXPECT_EQ(told(t.store, 3, below), "~/a");
}

}  // namespace
}  // namespace witan::store
