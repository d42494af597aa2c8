#include "core/serving/watch_hub.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/node/testing/fake_client.h"

namespace witan::api {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

store::ChangeBatchPtr batch_of(int64_t revision, const std::vector<std::string>& keys) {
  auto batch = std::make_shared<store::ChangeBatch>();
  batch->revision = store::Revision(revision);
  for (const std::string& key : keys) {
    store::Change& change = batch->changes.emplace_back();
    change.key = Blob(std::string_view(key));
  }
  return batch;
}

// Records its calls as texts. The first call also runs `then`.
class RecordingSink final : public ChangeSink<PlainEvents> {
 public:
  void on_events(uint64_t token, std::span<const EventRef<PlainEvents>> events) override {
    for (const auto& event : events) {
      seen.push_back(fmt::format("{}: {}@{}", token, event.get().key.view(), event.revision().value));
    }
    if (then) std::exchange(then, Task())();
  }
  void on_detached(uint64_t token, store::Revision from) override {
    seen.push_back(fmt::format("{}: detached from {}", token, from.value));
  }

  std::vector<std::string> seen;
  Task then;
};

class WatchHubTest : public ::testing::Test {
 protected:
  void change(int64_t revision, const std::vector<std::string>& keys) {
    const store::ChangeBatchPtr batch = batch_of(revision, keys);
    hub.on_changes({&batch, 1});
  }

  node::testing::TestLoop loop;
  node::testing::FakeClient client{loop};
  WatchHub<> hub{client};
  RecordingSink sink;
};

TEST_F(WatchHubTest, OnlyAttachedWatchersWakeTheLoopAfterManyChanges) {  // core F6
  hub.attach({"/pods/", "/pods0"}, store::Revision(2), sink, 1);
  hub.detach(hub.attach(store::KeyRange::single("/lock"), store::Revision(2), sink, 2));
  for (int64_t revision = 2; revision < int64_t{2 * ChangeInterest::kBatchesUntilRenewal}; ++revision) {
    change(revision, {"/other"});
  }
  EXPECT_TRUE(client.wakes_for("/pods/1"));
  EXPECT_FALSE(client.wakes_for("/lock"));
}

TEST_F(WatchHubTest, ChangesAreDeliveredToTheWatchersOfTheirKeys) {
  const auto single = hub.attach(store::KeyRange::single("b"), store::Revision(2), sink, 1);
  hub.attach({"b", "d"}, store::Revision(4), sink, 2);
  change(2, {"a", "b"});
  EXPECT_THAT(sink.seen, ElementsAre("1: b@2"));
  const std::vector<store::ChangeBatchPtr> batches{batch_of(3, {"c"}), batch_of(4, {"c"}), batch_of(5, {"b", "d"})};
  hub.on_changes(batches);
  EXPECT_THAT(sink.seen, ElementsAre("1: b@2", "2: c@4", "2: b@5", "1: b@5"));
  EXPECT_EQ(hub.revision(), store::Revision(5));
  hub.detach(single);
  change(6, {"b"});
  EXPECT_THAT(sink.seen, ElementsAre("1: b@2", "2: c@4", "2: b@5", "1: b@5", "2: b@6"));
  EXPECT_EQ(hub.size(), 1u);
}

// As a blocking query does: it is answered once, and the client then asks again.
TEST_F(WatchHubTest, SinkMayDetachAndAttachDuringDelivery) {
  WatchHub<>::AttachmentId attachment = hub.attach(store::KeyRange::single("a"), store::Revision(2), sink, 1);
  const auto other = hub.attach(store::KeyRange::single("a"), store::Revision(2), sink, 2);
  sink.then = [&] {
    hub.detach(attachment);
    hub.detach(other);
    attachment = hub.attach(store::KeyRange::single("a"), store::Revision(3), sink, 3);
  };
  change(2, {"a"});
  EXPECT_THAT(sink.seen, ElementsAre("1: a@2")) << "the first sink has detached the second one";
  change(3, {"a"});
  EXPECT_THAT(sink.seen, ElementsAre("1: a@2", "3: a@3"));
  EXPECT_EQ(hub.size(), 1u);
}

TEST_F(WatchHubTest, GapDetachesTheWatchersThatMissedChanges) {
  hub.attach(store::KeyRange::all(), store::Revision(2), sink, 1);
  hub.attach(store::KeyRange::all(), store::Revision(5), sink, 2);
  hub.attach(store::KeyRange::all(), store::Revision(9), sink, 3);
  hub.on_gap(store::Revision(4), store::Revision(8));
  EXPECT_THAT(sink.seen, ElementsAre("1: detached from 4", "2: detached from 5"));
  EXPECT_EQ(hub.revision(), store::Revision(8));
  change(9, {"x"});
  EXPECT_EQ(sink.seen.back(), "3: x@9");
}

TEST_F(WatchHubTest, ChangesWithoutWatchersOnlyRaiseTheRevision) {
  change(7, {"x"});
  EXPECT_THAT(sink.seen, IsEmpty());
  EXPECT_EQ(hub.revision(), store::Revision(7));
}

TEST_F(WatchHubTest, ChangesWakeTheLoopOnlyWhileItHasWatchers) {  // core F6
  change(2, {"a"});
  EXPECT_FALSE(client.wakes_for("b"));
  const auto watcher = hub.attach(store::KeyRange::single("b"), store::Revision(3), sink, 1);
  change(3, {"a"});
  EXPECT_TRUE(client.wakes_for("b"));
  hub.detach(watcher);
  change(4, {"a"});
  EXPECT_FALSE(client.wakes_for("b"));
}

}  // namespace
}  // namespace witan::api
