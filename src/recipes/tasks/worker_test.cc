// Workers outlast handlers that hang, deploys, and the setbacks of their cluster.
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "recipes/tasks/observers.h"
#include "recipes/tasks/testing/queue_fixture.h"

namespace witan::tasks::queue_test {

using Writes = client::FakeEtcd::Writes;

const Policy kOneShortAttempt{.max_attempts = 1, .timeout = seconds(1)};
const WorkerOptions kThreePlaces{.random = 99, .record = {.name = "w", .capacity = 3}, .grace = seconds(20)};

// ---- Handlers that hang

TEST_F(TaskQueueTest, SparesReplaceStuckHandlersUpToTheirNumber) {
  std::vector<Error> troubles;
  std::vector<Error> failures;
  TestWorker worker(loop_, etcd_, {.random = 99, .record = {.name = "w"}, .spares = 2}, nullptr);
  worker.process.api.troubles().listen(
      [&](const Error& error) { (error.kind == Error::Kind::Handler ? failures : troubles).push_back(error); });
  for (const char* id : {"a", "b", "c", "d"}) submit({id, "", kOneShortAttempt});
  run(seconds(60));
  EXPECT_EQ(worker.started, (Ids{"a", "b", "c"}));
  const std::string key = kKeys.worker(fmt::format("{:016x}/{:x}", 99, worker.session.lease()));
  const WorkerRecord published = decode_worker(etcd_.find(key)->value).value();
  EXPECT_EQ(published.capacity, 0);
  EXPECT_EQ(published.stuck, 3);
  ASSERT_EQ(failures.size(), 3U);
  EXPECT_TRUE(failures[0].message.contains("attempt 1 of the task a has failed: the attempt timed out"));
  ASSERT_EQ(troubles.size(), 3U);
  EXPECT_TRUE(troubles[0].message.contains("the task a hangs"));
  worker.finish("a");
  EXPECT_TRUE(reaches("d", Running));
}

TEST_F(TaskQueueTest, HangEndsAWorkerWithoutInterruptingOrIdlingBehindALongTask) {
  TestWorker worker(loop_, etcd_, kThreePlaces, nullptr, true);
  submit({"long"});
  submit({"hangs", "", kOneShortAttempt});
  run(seconds(15));
  submit({"short"});
  run(seconds(1));
  ASSERT_EQ(record("short").state, Running);
  worker.finish("long");
  run(seconds(2));
  submit({"late"});
  run(seconds(2));
  EXPECT_FALSE(worker.has_abandoned);
  worker.finish("short");
  run(seconds(2));
  ASSERT_TRUE(worker.end && worker.has_abandoned);
  EXPECT_EQ(worker.end->error().code, Code::Timeout);
  for (const char* id : {"long", "short"}) EXPECT_EQ(record(id).state, Done);
  EXPECT_EQ(record("late").attempts, 0U);
}

TEST_F(TaskQueueTest, HangEndsAWorkerThatAlwaysHasLongTasks) {
  TestWorker worker(loop_, etcd_, kThreePlaces, nullptr, true);
  submit({"hangs", "", kOneShortAttempt});
  for (int i = 0; i < 50; ++i) submit({std::to_string(i)});
  run(seconds(30));
  for (size_t next = 1; next < worker.started.size(); ++next) {
    worker.finish(worker.started[next]);
    run(seconds(30));
  }
  EXPECT_TRUE(worker.end);
  EXPECT_EQ(record("49").state, Waiting);
}

TEST_F(TaskQueueTest, TimedOutTickExcludesRetriesAndTicksUntilItReturnsOrForAnHour) {
  TestWorker& worker = add_worker(2);
  const ScheduleRecord every{
      .timetable = Timetable::parse("@every 1m").value(), .policy = {.timeout = seconds(1)}, .overlap = Overlap::Skip};
  ASSERT_TRUE(wait<void>([&](auto done) { producer_.schedule("s", every, done); }));
  run(seconds(200));
  ASSERT_EQ(worker.started.size(), 1U);
  EXPECT_EQ(worker.lost, 1);
  const std::string tick = worker.started[0];
  submit({"other"});
  run();
  worker.finish("other");
  worker.finish(tick);
  run(std::chrono::minutes(59));
  EXPECT_EQ(record(tick).error, "the attempt timed out after 1s");
  EXPECT_EQ(record(tick).attempts, 2U);
  run(std::chrono::minutes(2));
  EXPECT_EQ(worker.started, (Ids{tick, "other", tick, tick}));
}

// ---- Deploys

TEST_F(TaskQueueTest, WorkerThatIsKilledDuringItsStopSpendsNoAttempt) {
  TestWorker old(loop_, etcd_, kThreePlaces, nullptr);
  for (const char* id : {"a", "b"}) submit({id, "", {.max_attempts = 1}});
  run();
  old.worker.stop();
  run();
  crash(old);
  TestWorker& next = add_worker(2);
  run();
  ASSERT_EQ(next.started, (Ids{"a", "b"}));
  EXPECT_EQ(etcd_.keys(), 5U) << "a worker, and two tasks with one assignment each";
  crash(next);
  add_worker();
  EXPECT_TRUE(reaches("a", Failed)) << "a later crash counts";
}

TEST_F(TaskQueueTest, HandlerThatIgnoresAStopIsAbandonedAfterTheGrace) {
  TestWorker worker(loop_, etcd_, kThreePlaces, nullptr, true);
  submit({"a"});
  run();
  worker.worker.stop();
  run(seconds(24));
  EXPECT_EQ(record("a").state, Running);
  run(seconds(2));
  EXPECT_EQ(worker.end, Result<>());
  worker.finish("a");
  run();
  EXPECT_EQ(std::pair(record("a").state, record("a").attempts), std::pair(Waiting, 0U));
}

TEST_F(TaskQueueTest, FailureJustBeforeOrDuringAStopSpendsNoAttempt) {
  const Outcome killed{.kind = Outcome::Kind::Failed, .text = "killed", .may_precede_stop = true};
  TestWorker worker(loop_, etcd_, kThreePlaces, nullptr);
  for (const char* id : {"early", "before", "during"}) submit({id, "", {.max_attempts = 1}});
  run();
  worker.finish("early", killed);
  run(seconds(1));
  worker.finish("before", killed);
  run(milliseconds(200));
  worker.worker.stop();
  run(seconds(5));
  worker.finish("during", killed);
  run();
  EXPECT_EQ(worker.end, Result<>());
  EXPECT_EQ(record("early").error, "killed");
  for (const char* id : {"before", "during"}) EXPECT_EQ(record(id).attempts, 0U);
}

TEST_F(TaskQueueTest, BacklogOfFailuresDoesNotWaitForAStopEachTime) {
  for (int i = 0; i < 100; ++i) submit({std::to_string(i), "", {.max_attempts = 1}});
  add_worker().outcome = Outcome{.kind = Outcome::Kind::Failed, .may_precede_stop = true};
  run(seconds(4));
  EXPECT_EQ(record("99").state, Failed);
}

// ---- Setbacks of the cluster

// The cluster keeps the lease while the worker's own deadline passes, as in an outage of all members.
TEST_F(TaskQueueTest, ResultOfAnOutageIsStoredAfterwards) {
  TestWorker& worker = add_worker(2);
  for (const char* id : {"complete", "stopped"}) submit({id, "", {.max_attempts = 1}});
  run();
  const LeaseId lease = worker.session.lease();
  worker.process.network.freeze(true);
  for (int second = 0; second < 15; ++second) {
    client_.api.keep_alive({.id = lease}, seconds(1), [](const auto&) {});
    run(seconds(1));
  }
  EXPECT_EQ(worker.lost, 2);
  worker.finish("complete", {.text = "result"});
  worker.finish("stopped", {.text = "half", .ignores_loss = false});
  worker.process.network.freeze(false);
  run(seconds(3));
  EXPECT_EQ(record("complete").state, Done);
  EXPECT_NE(record("stopped").state, Done);
  EXPECT_EQ(etcd_.find(kKeys.worker(fmt::format("{:016x}/{:x}", 2, lease))), nullptr);
  EXPECT_EQ(worker.started.size(), 2U);
}

TEST_F(TaskQueueTest, WorkerThatKeepsTryingStartsAndContinuesWithoutQuotaOrRights) {
  for (const Writes refusal : {Writes::NoSpace, Writes::Denied}) {
    const std::string id = refusal == Writes::Denied ? "denied" : "full";
    int troubles = 0;
    submit({id, "data"});
    submit({.id = id + "-next", .delay = seconds(40)});
    etcd_.set_writes(refusal);
    TestWorker worker(loop_, etcd_, kThreePlaces, nullptr);
    worker.process.api.resumption().keep_trying();
    worker.process.api.troubles().listen([&](const Error&) { ++troubles; });
    run(seconds(30));
    EXPECT_GT(troubles, 0);
    etcd_.set_writes(Writes::All);
    run(seconds(5));

    etcd_.set_writes(refusal);
    worker.finish(id);
    worker.outcome = Outcome();
    run(seconds(60));
    etcd_.set_writes(Writes::All);
    EXPECT_TRUE(reaches(id, Done) && reaches(id + "-next", Done));
    EXPECT_EQ(worker.started.size(), 2U);
    EXPECT_FALSE(worker.end);

    etcd_.set_writes(refusal);
    worker.worker.stop();
    run(seconds(6));
    EXPECT_TRUE(worker.end);
    etcd_.set_writes(Writes::All);
  }
}

TEST_F(TaskQueueTest, LeaderThatIsRefusedForLongLetsAnotherWorkerLead) {
  TestWorker& first = add_quick_worker();
  run();
  TestWorker& second = add_quick_worker();
  submit({.id = "a", .delay = seconds(1)});
  run();
  etcd_.set_writes(Writes::Denied);
  run(seconds(15));
  EXPECT_TRUE(second.worker.leads() && !first.worker.leads());
  etcd_.set_writes(Writes::All);
  crash(second);
  EXPECT_TRUE(reaches("a", Done));
}

TEST_F(TaskQueueTest, WorkerScheduleAndObserversThatKeepTryingOutlastARejectedPassword) {
  etcd_.require_password({"app", "right"});
  TestWorker& worker = add_quick_worker();
  for (client::Api* api : {&client_.api, &worker.process.api}) {
    api->set_user({"app", "right"});
    api->resumption().keep_trying();
  }
  ASSERT_TRUE(submit({.id = "a", .delay = seconds(10)}) && schedule("@every 10s"));
  run();
  etcd_.require_password({"app", "other"});
  etcd_.end_tokens();
  std::optional<Result<Stored>> ended;
  const EndObserver observer(client_.api, kKeys, "a", [&](Result<Stored> task) { ended = std::move(task); });
  size_t done = 0;
  const Tally tally(client_.api, kKeys, [&](const auto& counts) { done = counts.value()[static_cast<size_t>(Done)]; });
  run(seconds(60));
  EXPECT_FALSE(ended || worker.end);
  etcd_.require_password({"app", "right"});
  run(seconds(60));
  EXPECT_TRUE(ended && *ended);
  EXPECT_GT(done, 4U);
}

}  // namespace witan::tasks::queue_test
