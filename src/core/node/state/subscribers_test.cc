#include "core/node/state/subscribers.h"

#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/node/testing/test_client.h"

namespace witan::node {
namespace {

using Lines = std::vector<std::string>;

store::ChangeBatchPtr empty_batch(int64_t revision) {
  auto batch = std::make_shared<store::ChangeBatch>();
  batch->revision = store::Revision(revision);
  return batch;
}

struct SubscribersTest : ::testing::Test {
  explicit SubscribersTest(size_t max_backlog_bytes = 1 << 20) : subscribers(loop, max_backlog_bytes) {
    subscribers.add(first.address());
    subscribers.add(second.address());
    subscribers.attach(0, Attached{store::Revision(1), View{}});
    loop.run_for({});
    first.take();
  }
  Function<void(int)> note(testing::TestClient& client) {
    return [&client](int value) { client.add(fmt::format("reply {}", value)); };
  }

  env::testing::TestLoop loop;
  testing::TestClient first{0, loop};
  testing::TestClient second{1, loop};
  Subscribers subscribers;
};

TEST_F(SubscribersTest, ChangesAndRepliesArriveInTheirOrder) {  // core F1
  subscribers.deliver_changes(empty_batch(2));
  subscribers.reply_to(0, note(first))(2);
  subscribers.deliver_changes(empty_batch(3));
  subscribers.deliver_to_all(SessionNews{store::LeaseId(7), 0});
  subscribers.reply_to(0, note(first))(3);
  loop.run_for({});
  EXPECT_EQ(first.take(), (Lines{"changes 2", "reply 2", "changes 3", "session 7", "reply 3"}));
}

TEST_F(SubscribersTest, ClientReceivesRepliesButNoChangesBeforeItIsAttached) {
  subscribers.deliver_changes(empty_batch(2));
  subscribers.deliver_to_all(View{});
  subscribers.reply_to(1, note(second))(2);
  loop.run_for({});
  EXPECT_EQ(second.take(), Lines{"reply 2"});
  subscribers.deliver_stop();
  loop.run_for({});
  EXPECT_EQ(second.take(), Lines{"stop"});
}

TEST_F(SubscribersTest, SkippedChangesAreReportedAsAGap) {
  subscribers.skip_changes(store::Revision(4), store::Revision(9));
  subscribers.flush();
  loop.run_for({});
  EXPECT_EQ(first.take(), Lines{"gap 5-9"});
}

struct SmallBacklog : SubscribersTest {
  SmallBacklog() : SubscribersTest(1) {}
};

TEST_F(SmallBacklog, SlowLoopReceivesAGapForTheChangesThatItMissed) {  // core F4
  for (const int revision : {2, 3, 4}) subscribers.deliver_changes(empty_batch(revision));
  subscribers.flush();
  loop.run_for({});
  EXPECT_EQ(first.take(), Lines{"changes 2"});
  for (const int revision : {5, 6}) subscribers.deliver_changes(empty_batch(revision));
  subscribers.flush();
  loop.run_for({});
  EXPECT_EQ(first.take(), (Lines{"gap 3-5", "changes 6"}));
}

TEST_F(SmallBacklog, GapIsReportedWithoutAFurtherChange) {
  for (const int revision : {2, 3, 4}) subscribers.deliver_changes(empty_batch(revision));
  subscribers.report_gaps();
  loop.run_for({});
  EXPECT_EQ(first.take(), (Lines{"changes 2", "gap 3-4"}));
}

TEST_F(SmallBacklog, ReplyDoesNotOvertakeAGap) {  // core F1
  for (const int revision : {2, 3}) subscribers.deliver_changes(empty_batch(revision));
  Lines before_reply;
  subscribers.deliver(0, Task([&] { before_reply = first.take(); }));
  loop.run_for({});
  EXPECT_EQ(before_reply, (Lines{"changes 2", "gap 3-3"}));
}

store::ChangeBatchPtr batch_of(int64_t revision, std::string_view key) {
  auto batch = std::make_shared<store::ChangeBatch>();
  batch->revision = store::Revision(revision);
  batch->changes.push_back({Blob(key), {}, {}});
  return batch;
}

// The client needs only the keys from "m" to "n" at once.
struct QuietChanges : SubscribersTest {
  QuietChanges() { subscribers.wake_for(0, {{"m", "n"}}); }
  Lines after(const store::ChangeBatchPtr& batch) {
    subscribers.deliver_changes(batch);
    subscribers.flush();
    return arrived();
  }
  Lines arrived() {
    loop.run_for({});
    return first.take();
  }
};

TEST_F(QuietChanges, ArriveWithTheNextChangeThatIsNeeded) {  // core F6
  EXPECT_EQ(after(batch_of(2, "a")), Lines{});
  EXPECT_EQ(after(batch_of(3, "m1")), (Lines{"changes 2", "changes 3"}));
}

TEST_F(QuietChanges, ArriveBeforeTheNextReply) {
  EXPECT_EQ(after(batch_of(2, "a")), Lines{});
  subscribers.reply_to(0, note(first))(2);
  EXPECT_EQ(arrived(), (Lines{"changes 2", "reply 2"}));
}

TEST_F(QuietChanges, ArriveAfterASecond) {
  EXPECT_EQ(after(batch_of(2, "a")), Lines{});
  loop.run_for(seconds(1));
  subscribers.end_old_page();
  EXPECT_EQ(arrived(), Lines{"changes 2"});
}

TEST_F(QuietChanges, ArriveWhenTheClientBeginsToWatch) {
  EXPECT_EQ(after(batch_of(2, "a")), Lines{});
  subscribers.wake_for(0, {store::KeyRange::all()});
  EXPECT_EQ(arrived(), Lines{"changes 2"});
}

TEST_F(QuietChanges, WakeTheLoopLongBeforeTheyCauseAGap) {
  const std::string key(100'000, 'a');
  EXPECT_EQ(after(batch_of(2, key)), Lines{});
  EXPECT_EQ(after(batch_of(3, key)), (Lines{"changes 2", "changes 3"}));
}

TEST_F(QuietChanges, DoNotIncludeAChangedAccessList) {
  auto batch = std::make_shared<store::ChangeBatch>();
  batch->revision = store::Revision(2);
  batch->znode_events = std::make_unique<std::vector<store::ZnodeEvent>>();
  batch->znode_events->push_back({.path = Blob("m1"), .only_acl = true});
  EXPECT_EQ(after(batch), Lines{"changes 2"});
}

}  // namespace
}  // namespace witan::node
