// Tests of View and LiveView.
#include "services/discovery/view.h"

#include <map>
#include <string>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "services/discovery/testing/test_registry.h"

namespace witan::discovery::view_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using testing::TestRegistry;

struct Recorder final : ViewObserver {
  void on_topics(const std::set<std::string>& changed) override { topics.insert(changed.begin(), changed.end()); }
  void on_key(std::string_view key) override { keys.emplace_back(key); }
  void on_replaced() override { ++replaced; }

  std::set<std::string> topics;
  std::vector<std::string> keys;
  int replaced = 0;
};

bool key_changed_after(const View& view, std::string_view key, store::Revision revision) {
  return view.changed_after(store::KeyRange::single(topic_of(key)), revision);
}

TEST(View, RangeOfAPrefixEndsAfterItsLastKey) {
  EXPECT_EQ(prefix_range("/a/").end, "/a0");
  EXPECT_EQ(prefix_range("a\xff\xff").end, "b");
  EXPECT_EQ(prefix_range("\xff").end, "");
}

TEST(View, HoldsOnlyTheRegistryAndTheEntries) {
  TestRegistry t;
  for (const char* key : {"/consul/a", "/consulate", "/other", "/witan/x"}) t.put(key, "v");
  std::vector<std::string> keys;
  for (const auto& [key, version] : t.view().keys_in(prefix_range("/"))) keys.emplace_back(key.view());
  EXPECT_THAT(keys, ElementsAre("/consul/a", "/witan/x"));
  EXPECT_EQ(t.view().revision(), t.client.store().revision());
}

TEST(View, ChangesOfAPrefixAgreeWithTheListOfAllChanges) {
  TestRegistry t({.max_topics = 30});
  std::map<std::string, store::Revision> last_of_prefix;
  for (int i = 0; i < 150; ++i) {
    const std::string written = fmt::format("/consul/{}/", i * i / 40 % 5);
    t.put(written + std::to_string(i % 13), "v");
    last_of_prefix[written] = t.view().revision();
    for (store::Revision seen = t.view().horizon(); seen <= t.view().revision(); seen = seen + 1) {
      for (const auto& [prefix, last] : last_of_prefix) {
        ASSERT_EQ(t.view().changed_after(prefix_range(topic_of(prefix)), seen), last > seen) << prefix;
      }
    }
  }
}

TEST(View, TopicChangesOnlyWithItsKeyOrItsAttributes) {
  TestRegistry t;
  t.put("/consul/a", "v");
  const store::Revision seen = t.view().revision();
  t.put("/consul/b", "v");
  EXPECT_FALSE(key_changed_after(t.view(), "/consul/a", seen));
  t.put("/witan/kv/consul/a", "{}");
  EXPECT_TRUE(key_changed_after(t.view(), "/consul/a", seen));
  EXPECT_FALSE(key_changed_after(t.view(), "/consul/a", t.view().revision()));
}

TEST(View, ForgottenTopicCountsAsChanged) {
  TestRegistry t({.max_topics = 4});
  const store::Revision start = t.view().revision();
  for (int i = 0; i < 10; ++i) t.put(fmt::format("/consul/{}", i), "v");
  EXPECT_TRUE(key_changed_after(t.view(), "/consul/0", start));
  EXPECT_FALSE(key_changed_after(t.view(), "/consul/0", store::Revision(t.view().revision().value - 1)));
}

TEST(View, DependentsFollowTheSessionsAndTheLocks) {
  TestRegistry t;
  t.put(session_key("s"), encode(Session{.node = "a", .node_checks = {"c"}}));
  t.put("/witan/kv/consul/l", encode(Attributes{.session = "s"}));
  EXPECT_THAT(t.view().dependents(registry::check_key("a", "c")), ElementsAre(session_key("s")));
  EXPECT_THAT(t.view().dependents(session_key("s")), ElementsAre("/witan/kv/consul/l"));
  t.put("/witan/kv/consul/l", encode(Attributes{.flags = 1}));
  t.put(session_key("s"), "unreadable");
  EXPECT_THAT(t.view().dependents(registry::check_key("a", "c")), IsEmpty());
  EXPECT_THAT(t.view().dependents(session_key("s")), IsEmpty());
  EXPECT_THAT(t.view().sessions(), IsEmpty());
}

TEST(LiveView, ObserverLearnsOfChangesAndDeletionsOfCoveredKeys) {
  TestRegistry t;
  Recorder recorder;
  t.live.add(recorder);
  t.put("/consul/a", "v");
  t.put("/other", "v");
  t.erase("/consul/a");
  EXPECT_THAT(recorder.keys, ElementsAre("/consul/a", "/consul/a"));
  EXPECT_THAT(recorder.topics, ElementsAre(topic_of("/consul/a")));
}

TEST(LiveView, GapRebuildsTheViewAndReportsEachKeyOfTheRegistry) {
  TestRegistry t;
  t.put("/consul/gone", "v");
  const store::Revision seen = t.view().revision();
  Recorder recorder;
  t.live.add(recorder);
  t.client.begin_gap();
  t.erase("/consul/gone");
  for (int i = 0; i < 600; ++i) t.put(fmt::format("/witan/nodes/{}", i), "{}");
  EXPECT_TRUE(t.view().find("/consul/gone"));
  t.client.end_gap();
  t.loop.run();
  EXPECT_FALSE(t.view().find("/consul/gone"));
  EXPECT_TRUE(key_changed_after(t.view(), "/consul/gone", seen));
  EXPECT_EQ(recorder.replaced, 1);
  EXPECT_EQ(recorder.keys.size(), 600u);
}

TEST(LiveView, NewSettingsLoadTheKeysOfTheNewRoot) {
  TestRegistry t;
  t.put("/consul/a", "v");
  t.put("/new/a", "v");
  t.put(registry::kSettings, R"({"kv_root": "/new/"})");
  EXPECT_TRUE(t.view().find("/new/a"));
  EXPECT_FALSE(t.view().find("/consul/a"));
}

TEST(LiveView, SyncEndsOnlyWhenTheViewHasTheAcknowledgedWrites) {
  TestRegistry t;
  t.client.begin_gap();
  t.put("/consul/a", "v");
  std::optional<bool> found;
  t.live.sync([&](const Result<>& synced) { found = synced && t.view().find("/consul/a"); });
  t.loop.run();
  EXPECT_EQ(found, true);
}

TEST(LiveView, TimeWithoutALeaderCountsFromItsLoss) {
  TestRegistry t;
  EXPECT_EQ(t.view().membership().leader, "n1");
  for (int i = 0; i < 2; ++i) {
    t.client.set_view({});
    t.loop.run_for(seconds(2));
  }
  EXPECT_EQ(t.live.leaderless(), seconds(4));
  EXPECT_EQ(t.view().membership().leader, "");
  t.client.set_view({.leader = MemberId(7)});
  t.loop.run();
  EXPECT_EQ(t.live.leaderless(), Duration::zero());
}

}  // namespace
}  // namespace witan::discovery::view_test
