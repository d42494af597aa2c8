#include "client/connection/watch.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/testing/fake_etcd.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::client {
namespace {

class WatchTest : public testing::Test {
 protected:
  void watch(Revision start = 0, std::string key = "a", std::string range_end = "b") {
    watch_ = std::make_unique<Watch>(
        client_.api, WatchOptions{.key = std::move(key), .range_end = std::move(range_end), .start = start},
        Watch::Handlers{.on_batch =
                            [this](const WatchBatch& batch) {
                              for (const Event& event : batch.events) {
                                EXPECT_GT(event.kv.mod_revision, reached_) << "delivered twice or too late";
                                seen_ += event.kv.key + (event.type == EventType::Put ? event.kv.value : "-") + " ";
                              }
                              EXPECT_GT(batch.revision, reached_);
                              reached_ = batch.revision;
                              ++batches_;
                            },
                        .on_end = [this](WatchEnd end) { end_ = std::move(end); },
                        .on_start = [this](Revision revision) { started_ = revision; }});
    loop_.run_for(milliseconds(100));
  }
  // Returns the events since the last call.
  std::string seen() {
    loop_.run_for(seconds(5));
    return std::exchange(seen_, {});
  }

  env::testing::TestLoop loop_;
  FakeEtcd etcd_{loop_};
  TestClient client_{loop_, etcd_, 1};
  std::unique_ptr<Watch> watch_;
  std::string seen_;
  Revision reached_ = 0;
  int batches_ = 0;
  std::optional<Revision> started_;
  std::optional<WatchEnd> end_;
};

TEST_F(WatchTest, DeliversChangesFromNowOn) {
  etcd_.put("a", "0");
  watch();
  EXPECT_EQ(started_, 2);
  etcd_.put("a", "1");
  etcd_.put("b", "1");
  etcd_.put("a1", "2");
  etcd_.erase("a");
  EXPECT_EQ(seen(), "a1 a12 a- ");
}

TEST_F(WatchTest, EndsWhenTheClusterReturnsToAnOlderState) {
  // The second restore keeps the id of the cluster, as a restore of etcd does.
  for (int attempt = 0; attempt < 2; ++attempt) {
    reached_ = 0;
    end_.reset();
    watch();
    etcd_.put("a", "1");
    etcd_.put("a", "2");
    EXPECT_EQ(seen(), "a1 a2 ");
    etcd_.restore(reached_ - 1, 4711);
    EXPECT_EQ(seen(), "");
    ASSERT_TRUE(end_ && end_->restored) << attempt;
    EXPECT_EQ(end_->error.code, Code::OutOfRange);
  }
}

TEST_F(WatchTest, ResumesAfterEveryLossOfTheConnection) {
  etcd_.put("a", "0");
  watch(2);
  EXPECT_EQ(seen(), "a0 ");
  for (int i = 1; i < 20; ++i) {
    etcd_.put("a", std::to_string(i));
    if (i % 3 == 0) loop_.run_for(milliseconds(i));
    client_.network.cut_all();
    etcd_.put("a", "x");
    if (i % 5 == 0) client_.network.cut_after(client_.network.connections_made() + 1, static_cast<uint64_t>(i * 10));
    EXPECT_EQ(seen(), "a" + std::to_string(i) + " ax ");
  }
}

TEST_F(WatchTest, MemberThatLagsDeliversNothingTwice) {
  watch();
  etcd_.put("a", "1");
  EXPECT_EQ(seen(), "a1 ");
  const size_t other = client_.channel.endpoint() == FakeEtcd::address(0) ? 1 : 0;
  client_.network.cut_all();
  etcd_.erase("nothing");
  etcd_.set_lag(other, true);
  etcd_.put("a", "2");
  EXPECT_EQ(seen(), "");
  EXPECT_EQ(client_.channel.endpoint(), FakeEtcd::address(other));
  etcd_.set_lag(other, false);
  EXPECT_EQ(seen(), "a2 ");
}

TEST_F(WatchTest, WatchFromNowOnDoesNotStartInThePastOfItsClient) {
  for (size_t member = 0; member < FakeEtcd::kMembers; ++member) etcd_.set_lag(member, true);
  etcd_.put("a", "1");
  bool read = false;
  client_.api.range({.key = "a"}, seconds(5), [&](const Result<RangeResponse>&) { read = true; });
  ASSERT_TRUE(loop_.run_until([&] { return read; }));
  watch();
  EXPECT_EQ(started_, 2);
  etcd_.put("a", "2");
  for (size_t member = 0; member < FakeEtcd::kMembers; ++member) etcd_.set_lag(member, false);
  EXPECT_EQ(seen(), "a2 ");
}

TEST_F(WatchTest, WriteThatOvertakesTheWatchIsDelivered) {
  etcd_.fail_next("Watch", Fault::Late);
  watch();
  const auto ignore = [](const auto&) {};
  client_.api.put({.key = "a", .value = "1"}, seconds(5), ignore);
  client_.api.txn({.success = {{PutRequest{.key = "a", .value = "2"}}}}, seconds(5), ignore);
  client_.api.delete_range({.key = "a"}, seconds(5), ignore);
  loop_.run_for(milliseconds(20));
  EXPECT_EQ(etcd_.revision(), 4) << "the writes have waited for the watch";
  EXPECT_EQ(seen(), "a1 a2 a- ");
  EXPECT_EQ(started_, 1);
  EXPECT_EQ(etcd_.watches(), 1u);
}

TEST_F(WatchTest, WriteWithALostResponseIsDeliveredToAWatchThatBeganWithoutAServer) {
  for (int i = 0; i < 4; ++i) etcd_.fail_next("Watch", Fault::LoseRequest);
  etcd_.set_lag(0, true);
  etcd_.put("x", "1");
  watch();
  etcd_.fail_next("Put", Fault::LoseResponse);
  client_.api.put({.key = "a", .value = "1"}, seconds(5), [](const auto& put) { EXPECT_FALSE(put.has_value()); });
  loop_.run_for(seconds(5));
  etcd_.set_lag(0, false);
  EXPECT_EQ(seen(), "a1 ");
}

TEST_F(WatchTest, WriteThatWaitsForTheStartFailsInTimeAndIsNotSent) {
  client_.network.freeze(true);
  watch();
  std::optional<Code> code;
  client_.api.put({.key = "a"}, seconds(60), [](const auto& put) { EXPECT_TRUE(put.has_value()); });
  client_.api.put({.key = "a1"}, seconds(1), [&](const auto& put) { code = put.error().code; });
  loop_.run_for(seconds(1));
  EXPECT_EQ(code, Code::Unavailable);
  client_.network.freeze(false);
  EXPECT_EQ(seen(), "a ");
}

TEST_F(WatchTest, StartedWatchAddsNoRequestToAWrite) {
  watch();
  etcd_.reset_counts();
  client_.api.put({.key = "a", .value = "1"}, seconds(5), [](const auto&) {});
  EXPECT_EQ(seen(), "a1 ");
  EXPECT_EQ(etcd_.requests(), 1u);
}

TEST_F(WatchTest, StartsAndResumesAtTheRevisionOfACompaction) {
  etcd_.set_version("3.7.1");
  etcd_.put("a", "1");
  etcd_.compact(2);
  etcd_.fail_next("Status", Fault::LoseResponse);
  watch(2);
  EXPECT_EQ(seen(), "a1 ");
  client_.network.cut_all();
  etcd_.erase("a");
  etcd_.compact(3);
  EXPECT_EQ(seen(), "a- ");
  EXPECT_FALSE(end_.has_value());
}

TEST_F(WatchTest, OldEtcdDoesNotHideADeletionAtTheRevisionOfACompaction) {
  client_.api.put({.key = "a", .value = "1"}, seconds(5), [](const auto&) {});
  seen();
  etcd_.compact(2);
  watch(2);
  EXPECT_EQ(seen(), "a1 ") << "the revision of an own put has no deletions";
  client_.network.cut_all();
  etcd_.erase("a");
  etcd_.compact(3);
  EXPECT_EQ(seen(), "");
  ASSERT_TRUE(end_.has_value());
  EXPECT_EQ(end_->error.code, Code::OutOfRange);
}

TEST_F(WatchTest, FragmentsAreDeliveredTogether) {
  etcd_.set_fragments(true);
  etcd_.put("a", "1");
  etcd_.put("a", "2");
  etcd_.put("a", "3");
  watch(2);
  EXPECT_EQ(seen(), "a1 a2 a3 ");
  EXPECT_EQ(batches_, 1);
}

TEST_F(WatchTest, ProgressMovesTheRevisionToResumeFrom) {
  watch();
  etcd_.put("x", "1");
  etcd_.put("x", "2");
  etcd_.send_progress();
  EXPECT_EQ(seen(), "");
  EXPECT_EQ(reached_, 3);
  etcd_.compact(3);
  client_.network.cut_all();
  etcd_.put("a", "1");
  EXPECT_EQ(seen(), "a1 ");
  EXPECT_FALSE(end_.has_value());
}

TEST_F(WatchTest, EndsIfTheHistoryWasCompacted) {
  for (int i = 0; i < 5; ++i) etcd_.put("a", "1");
  etcd_.compact(4);
  watch(2);
  ASSERT_TRUE(end_.has_value());
  EXPECT_EQ(end_->error.code, Code::OutOfRange);
  EXPECT_EQ(end_->compact_revision, 5);
  EXPECT_EQ(seen(), "");
}

TEST_F(WatchTest, MemberWithoutALeaderIsLeft) {
  etcd_.fail_next("Watch", Fault::NoLeader);
  watch();
  etcd_.put("a", "1");
  loop_.run_for(seconds(1));
  EXPECT_EQ(client_.network.connections_made(), 2);
  etcd_.put("a", "2");
  EXPECT_EQ(seen(), started_ == 1 ? "a1 a2 " : "a2 ");
}

TEST_F(WatchTest, DestroyedWatchCallsNothing) {
  watch();
  etcd_.put("a", "1");
  watch_.reset();
  EXPECT_EQ(seen(), "");
}

}  // namespace
}  // namespace witan::client
