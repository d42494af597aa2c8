#include "client/connection/view_watch.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "client/connection/range_follower.h"
#include "client/connection/server_version.h"
#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace view_watch_test {

using Contents = std::map<std::string, std::string>;

// A cluster, and a view of its keys below /a/ that is compared with the history at each batch.
struct ViewedCluster {
  void open(Completeness completeness) {
    view = states[etcd.revision()];
    revision = etcd.revision();
    const ViewOptions options{
        .key = "/a/", .range_end = "/a0", .start = {.cluster = 1, .revision = revision}, .completeness = completeness};
    watch = std::make_unique<ViewWatch>(
        client.api, options,
        ViewWatch::Handlers{.on_batch = [this](const ViewBatch& batch) { on_batch(batch); },
                            .on_end = [this](const ViewEnd& ended) { end = ended.reason; }});
  }
  void on_batch(const ViewBatch& batch) {
    for (const Event& event : batch.events) {
      view[event.kv.key] = event.kv.value;
      if (event.type == EventType::Delete) view.erase(event.kv.key);
      ++events;
    }
    revision = batch.revision;
    EXPECT_EQ(view, states[revision]) << "at revision " << revision;
    if (batch.confirmed) confirmed = batch.confirmed;
  }
  void put(const std::string& key) {
    Contents state = states[etcd.revision()];
    const std::string value = std::to_string(etcd.revision());
    if (key.starts_with("/a/")) state[key] = value;
    etcd.put(key, value);
    states[etcd.revision()] = state;
  }
  void erase(const std::string& key) {
    Contents state = states[etcd.revision()];
    state.erase(key);
    etcd.erase(key);
    states[etcd.revision()] = state;
  }
  void settle() { loop.run_for(seconds(30)); }

  env::testing::TestLoop loop;
  FakeEtcd etcd{loop};
  TestClient client{loop, etcd, 1};
  std::map<Revision, Contents> states;
  std::unique_ptr<ViewWatch> watch;
  Contents view;
  Revision revision = 0;
  int events = 0;
  std::optional<Instant> confirmed;
  std::optional<ViewEnd::Reason> end;
};

class ViewWatchTest : public testing::Test, public ViewedCluster {};

TEST_F(ViewWatchTest, NoWaitingTimeReplacesALateEvent) {
  put("/a/1");
  open(Completeness::State);
  etcd.hold_history(true);
  erase("/a/1");
  put("/b");
  loop.run_for(seconds(600));
  EXPECT_EQ(revision, 2);
  EXPECT_FALSE(confirmed);
  client.network.cut_all();
  etcd.hold_history(false);
  settle();
  EXPECT_EQ(revision, etcd.revision());
  EXPECT_TRUE(confirmed);
}

TEST_F(ViewWatchTest, QuietRangeOfAnOldEtcdIsProvenByReadsAlone) {
  for (const char* method : {"Put", "DeleteRange", "Txn", "LeaseGrant", "Status"}) etcd.deny(method);
  put("/a/1");
  open(Completeness::State);
  put("/b");
  settle();
  EXPECT_EQ(revision, etcd.revision());
  put("/b");
  etcd.compact(etcd.revision());
  settle();
  EXPECT_EQ(revision, etcd.revision()) << "the number of keys is known without the history";
}

TEST_F(ViewWatchTest, ProofsOfALargeViewPauseUnlessACallerWaits) {
  for (int i = 0; i < 45'000; ++i) etcd.put("/a/" + std::to_string(i), "");
  open(Completeness::State);
  put("/b");
  ASSERT_TRUE(loop.run_until([&] { return revision == etcd.revision(); }));
  put("/b");
  loop.run_for(seconds(4));
  EXPECT_LT(revision, etcd.revision());
  watch->hurry_to(etcd.revision());
  loop.run_for(seconds(1));
  EXPECT_EQ(revision, etcd.revision());
}

TEST_F(ViewWatchTest, VersionIsReadAgainAfterEachConnection) {
  etcd.set_version(FakeEtcd::kNewVersion);
  open(Completeness::Events);
  put("/b");
  settle();
  EXPECT_EQ(revision, 2);
  client.network.cut_all();
  etcd.set_version(FakeEtcd::kOldVersion);
  etcd.hold_history(true);
  put("/a/1");
  erase("/a/1");
  settle();
  EXPECT_EQ(revision, 2);
  etcd.hold_history(false);
  settle();
  EXPECT_EQ(events, 2);
  EXPECT_EQ(etcd.requests("Status"), 2u);
}

TEST_F(ViewWatchTest, EndsWhenTheRightToReadIsRevoked) {
  open(Completeness::Events);
  settle();
  etcd.deny("Range");
  settle();
  EXPECT_EQ(end, ViewEnd::Reason::Refused);
  EXPECT_EQ(etcd.watches(), 0u);
}

TEST_F(ViewWatchTest, EndsWhenTheClusterFallsBelowARevisionThatItHad) {
  open(Completeness::Events);
  put("/b");
  settle();
  etcd.restore(1, 1);
  settle();
  EXPECT_EQ(end, ViewEnd::Reason::Restored);
}

TEST_F(ViewWatchTest, RefusedWatchReachesTheOwnerOfARangeFollower) {
  std::optional<Code> code;
  RangeFollower follower(client.api, std::string(FakeEtcd::kForbidden), "",
                         {.on_change = [](const Event&) {},
                          .on_current = [] {},
                          .on_stale = [] {},
                          .on_error = [&](const Error& error) { code = error.code; },
                          .ends_at_refusal = true});
  settle();
  EXPECT_EQ(code, Code::Refused);
}

TEST(ViewWatchRandomTest, EachBatchHasTheStateOfItsRevisionAndNoEventIsSkipped) {
  for (uint64_t seed = 0; seed < 40; ++seed) {
    SCOPED_TRACE(seed);
    Rng rng(seed);
    ViewedCluster world;
    if (seed % 4 == 0) world.etcd.set_version(FakeEtcd::kNewVersion);
    world.open(Completeness::State);
    int changes = 0;
    Revision sent = 1;
    for (int step = 0; step < 200; ++step) {
      sent = std::min(sent + static_cast<Revision>(rng.below(4)), world.etcd.revision());
      world.etcd.hold_history_after(sent);
      const std::string key = "/a/" + std::to_string(rng.below(2));
      if (rng.chance(1, 3)) {
        world.put("/b");
      } else {
        world.etcd.find(key) != nullptr&& rng.chance(4, 5) ? world.erase(key) : world.put(key);
        ++changes;
      }
      if (rng.chance(1, 20)) world.client.network.cut_all();
      if (rng.chance(1, 2)) world.watch->hurry_to(world.etcd.revision());
      world.loop.run_for(milliseconds(rng.below(rng.chance(1, 2) ? 4000 : 15)));
    }
    world.etcd.hold_history(false);
    world.settle();
    EXPECT_EQ(world.events, changes);
    EXPECT_EQ(world.revision, world.etcd.revision());
  }
}

TEST(ServerVersionTest, OnlyAKnownRepairedVersionOrdersProgress) {
  for (const char* old : {"3.4.23", "3.5.7", "3.5.12", "", "4", "v3.6.0", "3.99999999999.0"}) {
    EXPECT_FALSE(ServerVersion{.text = old}.orders_progress()) << old;
  }
  for (const char* repaired : {"3.5.13", "3.6.0-rc.1", "3.10.0", "4.0.0"}) {
    EXPECT_TRUE(ServerVersion{.text = repaired}.orders_progress()) << repaired;
  }
  EXPECT_EQ(ServerVersion::from_status("\xff").text, "");
}

}  // namespace view_watch_test
}  // namespace witan::client
