// Large backlogs: the limit, submission in bulk, purging and the quota.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "recipes/tasks/bulk.h"
#include "recipes/tasks/testing/queue_fixture.h"

namespace witan::tasks::queue_test {

class TaskBacklogTest : public TaskQueueTest {
 protected:
  using Writes = client::FakeEtcd::Writes;

  void set_limit(std::optional<uint64_t> most) {
    EXPECT_TRUE(wait<void>([&](auto done) { producer_.set_limit(most, done); }));
  }
  Result<size_t> purge(State state) {
    return wait<size_t>([&](auto done) { producer_.purge(state, done); });
  }
  // Submits the ids from 0 on. The task 1 depends on the task 0.
  std::vector<Result<bool>> submit_many(size_t count) {
    std::vector<Submission> tasks(count);
    for (size_t i = 0; i < count; ++i) tasks[i] = {std::to_string(i), "data"};
    tasks[1].after = {"0"};
    return wait<std::vector<Result<bool>>>([&](auto done) { submit_all(client_.loop, producer_, tasks, done); })
        .value();
  }
};

TEST_F(TaskBacklogTest, LimitCountsUnfinishedTasksAndStillAcknowledgesTheirIds) {
  submit({"a"});
  set_limit(2);
  EXPECT_EQ(submit({.id = "b", .after = {"nobody"}}).error().code, Code::NotFound);
  EXPECT_EQ(submit({"b"}), false);
  EXPECT_EQ(submit({"c"}).error().code, Code::Exhausted);
  EXPECT_EQ(submit({"a"}), true);
  cancel("a");
  EXPECT_EQ(submit({"c"}), false);
  set_limit(3);
  EXPECT_EQ(submit({"d"}), false);
  EXPECT_EQ(submit({"e"}).error().code, Code::Exhausted);
  etcd_.put(kKeys.limit(), "junk");
  EXPECT_EQ(submit({"e"}).error().code, Code::Corrupt);
  set_limit({});
  EXPECT_EQ(submit({"e"}), false);
  run();
  EXPECT_EQ(etcd_.watches(), 0U);
}

TEST_F(TaskBacklogTest, BulkFillsTheLimitExactlyAndInOrderWhileItsWatchLags) {
  set_limit(200);
  etcd_.hold_history(true);
  const std::vector<Result<bool>> results = submit_many(1000);
  ASSERT_EQ(results.size(), 1000U);
  for (size_t i = 0; i < 200; ++i) ASSERT_EQ(results[i], false) << i;
  for (size_t i = 200; i < 1000; ++i) ASSERT_EQ(results[i].error().code, Code::Exhausted) << i;
  EXPECT_LT(etcd_.requests("Txn"), 30U);
}

TEST_F(TaskBacklogTest, BulkMayTakeLongerThanTheTimeout) {
  for (int i = 0; i < 70; ++i) {
    etcd_.fail_next("Txn", Fault::Slow);
    etcd_.fail_next("Txn", Fault::None);  // for the same request after its delay
  }
  const Instant start = loop_.now();
  EXPECT_EQ(std::ranges::count(submit_many(4000), Result<bool>(false)), 4000);
  EXPECT_GT(loop_.now() - start, seconds(5));
}

TEST_F(TaskBacklogTest, QueueIsCancelledAndWorkedOffAtTheQuota) {
  submit_many(50);
  schedule("@every 1s");
  run(seconds(2));
  etcd_.set_writes(Writes::ReserveOnly);
  EXPECT_EQ(submit({"new"}).error().code, Code::Exhausted);
  EXPECT_TRUE(cancel("7"));
  TestWorker& worker = add_quick_worker();
  run(seconds(5));
  EXPECT_EQ(worker.started.size(), 49U);
  EXPECT_EQ(record("49").state, Done);
  etcd_.set_writes(Writes::All);
  run(seconds(2));
  EXPECT_TRUE(worker.started.back().starts_with("s@"));
}

TEST_F(TaskBacklogTest, WithoutAReserveANewWorkerEndsAndARunningOneKeepsItsOutcome) {
  TestWorker& running = add_worker();
  submit({"a"});
  run();
  etcd_.set_writes(Writes::NoSpace);
  running.finish("a");
  TestWorker& late = add_worker();
  ASSERT_TRUE(loop_.run_until([&] { return late.end.has_value(); }));
  EXPECT_EQ(late.end->error().code, Code::Exhausted);
  etcd_.set_writes(Writes::All);
  EXPECT_TRUE(reaches("a", Done));
}

TEST_F(TaskBacklogTest, PurgeNeedsNoSpaceAndKeepsWhatDependantsNeed) {
  submit_many(300);
  submit({.id = "waiting", .after = {"5"}, .delay = kYear});
  cancel("1");
  TestWorker& worker = add_quick_worker(50);
  run();
  crash(worker);
  etcd_.set_writes(Writes::NoSpace);
  EXPECT_EQ(purge(Done).value(), 297U);
  EXPECT_TRUE(exists("0") && exists("5"));
  EXPECT_EQ(purge(Cancelled).value(), 1U);
  EXPECT_EQ(purge(Done).value(), 1U);
  EXPECT_EQ(etcd_.keys(), 4U) << "the waiting task, and its dependency with data and pin";
  EXPECT_EQ(purge(Running).error().code, Code::Invalid);
}

TEST_F(TaskBacklogTest, WithoutAReserveTheRemedyIsReportedAndWaitingTasksCanBeDiscarded) {
  std::string reported;
  TestWorker& worker = add_worker();
  worker.process.api.troubles().listen([&](const Error& error) { reported = error.message; });
  submit({"a"});
  submit_many(5);
  run();
  etcd_.set_writes(Writes::NoSpace);
  worker.finish("a");
  run(seconds(6));
  EXPECT_TRUE(reported.contains("task purge")) << reported;
  EXPECT_TRUE(cancel("0").error().message.contains("task purge"));
  EXPECT_EQ(purge(Waiting).value(), 5U);
  worker.worker.stop();
  ASSERT_TRUE(loop_.run_until([&] { return worker.end.has_value(); }));
  EXPECT_EQ(worker.end->error().code, Code::Exhausted);
}

}  // namespace witan::tasks::queue_test
