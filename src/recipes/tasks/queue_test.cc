// Producers, workers and their leader against a model of etcd.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/wire/json.h"
#include "recipes/tasks/observers.h"
#include "recipes/tasks/testing/queue_fixture.h"

namespace witan::tasks::queue_test {

TEST_F(TaskQueueTest, SecondSubmissionChangesNothing) {
  EXPECT_EQ(submit({"a", "first"}), false);
  const Revision revision = etcd_.revision();
  EXPECT_EQ(submit({"a", "first"}), true);
  EXPECT_EQ(submit({"a", "other"}).error().code, Code::Exists);
  EXPECT_EQ(etcd_.revision(), revision);
  TestWorker& worker = add_quick_worker();
  ASSERT_TRUE(reaches("a", Done));
  EXPECT_EQ(submit({"a", "first"}), true);
  run();
  EXPECT_EQ(worker.started, Ids{"a"});
  EXPECT_EQ(worker.data, "first");
}

TEST_F(TaskQueueTest, BadSubmissionHarmsNoOtherOneOfItsTransaction) {
  submit({"old"});
  std::vector<Result<bool>> results;
  for (Submission task : std::vector<Submission>{{"a"},
                                                 {"old"},
                                                 {.id = "b", .after = {"nobody"}},
                                                 {"a"},
                                                 {.id = "c", .after = {"a"}},
                                                 {.id = "d", .after = {"a", "a"}}}) {
    producer_.submit(std::move(task), [&](Result<bool> result) { results.push_back(std::move(result)); });
  }
  run();
  ASSERT_EQ(results.size(), 6U);
  EXPECT_EQ(std::ranges::count(results, Result<bool>(false)), 3);
  EXPECT_EQ(std::ranges::count(results, Result<bool>(true)), 2);
  EXPECT_TRUE(exists("a") && !exists("b") && exists("c") && exists("d"));
  EXPECT_EQ(submit({.id = "b", .after = {"nobody"}}).error().code, Code::NotFound);
  EXPECT_EQ(submit({"big", std::string(kMaxData + 1, 'x')}).error().code, Code::Invalid);
  EXPECT_EQ(submit({"a\n"}).error().code, Code::Invalid);
}

TEST_F(TaskQueueTest, TasksStartByPriorityThenAgeOnWorkersWithTheirTags) {
  for (Submission task : std::vector<Submission>{{"z"},
                                                 {"y"},
                                                 {"low", "", {-1}},
                                                 {"gpu", "", {9, {"gpu"}}},
                                                 {"high", "", {1}},
                                                 {"disk", "", {0, {"disk"}}},
                                                 {"x"}}) {
    producer_.submit(std::move(task), [](const Result<bool>&) {});
  }
  run();
  TestWorker& worker = add_quick_worker(1, {"disk"});
  run();
  EXPECT_EQ(worker.started, (Ids{"high", "z", "y", "disk", "x", "low"}));
  TestWorker& other = add_quick_worker(1, {"disk", "gpu"});
  run();
  EXPECT_EQ(other.started, Ids{"gpu"});
}

TEST_F(TaskQueueTest, TasksGoToTheWorkerWithTheMostRoom) {
  TestWorker& small = add_worker(1);
  TestWorker& large = add_worker(3);
  run();
  for (const char* id : {"a", "b", "c", "d", "e"}) submit({id});
  run();
  EXPECT_EQ(small.started, Ids{"c"});
  EXPECT_EQ(large.started, (Ids{"a", "b", "d"}));
}

TEST_F(TaskQueueTest, OwnRuleBindsATaskToAFullWorkerUntilTheWorkerLeaves) {
  int questions = 0;
  TestWorker& leader = add_worker(1, {}, [&](const Offer& offer, Function<void(std::vector<Choice>)> answer) {
    std::vector<Choice> choices;
    choices.reserve(offer.tasks.size());
    for (const auto& [task, record] : offer.tasks) {
      choices.push_back({task, ++questions == 1 ? "" : offer.workers.back().id});
    }
    answer(std::move(choices));
  });
  run();
  TestWorker& chosen = add_worker();
  run();
  submit({"declined"});
  submit({"a"});
  run(seconds(3));
  EXPECT_EQ(chosen.started, Ids{"a"});
  EXPECT_EQ(leader.started, Ids{});
  EXPECT_EQ(questions, 3);
  chosen.worker.stop();
  chosen.finish("a");
  run();
  EXPECT_EQ(leader.started, Ids{"declined"});
}

TEST_F(TaskQueueTest, PausedLeaderIsReplacedAndCompletesNothing) {
  TestWorker& first = add_worker();
  submit({"a"});
  run();
  TestWorker& second = add_worker();
  run();
  ASSERT_TRUE(first.worker.leads() && !second.worker.leads());
  first.process.pause(true);
  run(seconds(10));
  EXPECT_EQ(second.started, Ids{"a"});
  first.finish("a", {Outcome::Kind::Done, "stale"});
  first.process.pause(false);
  run();
  EXPECT_EQ(record("a").state, Running);
  second.finish("a", {Outcome::Kind::Done, "fresh"});
  ASSERT_TRUE(reaches("a", Done));
  EXPECT_EQ(etcd_.find(kKeys.result("a"))->value, "fresh");
  EXPECT_EQ(record("a").attempts, 2U);
}

TEST_F(TaskQueueTest, LostAndLateRequestsRunEachTaskOnce) {
  TestWorker& worker = add_quick_worker(2);
  run();
  for (int i = 0; i < 30; ++i) {
    for (int good = 0; good < i % 3; ++good) etcd_.fail_next("Txn", Fault::None);
    etcd_.fail_next("Txn", std::array{Fault::Late, Fault::LoseResponse, Fault::LoseRequest, Fault::TimedOut}[i % 4]);
    ASSERT_TRUE(submit({std::to_string(i), "data"}));
    ASSERT_TRUE(reaches(std::to_string(i), Done));
  }
  run(seconds(5));
  EXPECT_EQ(worker.started.size(), 30U);
}

TEST_F(TaskQueueTest, AssignmentWithALostAnswerStillTakesRoom) {
  add_worker();
  submit({.id = "a", .delay = seconds(2)});
  submit({.id = "b", .policy = {.priority = 1}, .delay = seconds(3)});
  run(seconds(1));
  etcd_.hold_history(true);
  etcd_.fail_next("Txn", Fault::TimedOut);
  run(seconds(4));
  EXPECT_EQ(std::pair(record("a").state, record("b").state), std::pair(Running, Waiting));
}

// A server deletes the keys of an ended lease in steps (core L4b), so a worker's key can outlive its lease.
TEST_F(TaskQueueTest, WorkerWhoseLeaseHasEndedGetsNoMoreTasks) {
  TestWorker& worker = add_quick_worker();
  run();  // The oldest worker leads.
  etcd_.put(kKeys.worker("0123456789abcdef/7777"), encode(WorkerRecord{.name = "dead", .capacity = 5}));
  submit({"a"});
  ASSERT_TRUE(reaches("a", Done));
  EXPECT_EQ(worker.started, Ids{"a"});
}

TEST_F(TaskQueueTest, CrashesCountTowardsTheLimitAndRetryStartsAgain) {
  TestWorker& worker = add_worker(3);
  submit({"a", "", {.max_attempts = 2}});
  for (int crash = 0; crash < 2; ++crash) {
    ASSERT_TRUE(loop_.run_until([&] { return std::ssize(worker.started) > crash; }));
    etcd_.end_lease(worker.session.lease());
  }
  ASSERT_TRUE(reaches("a", Failed));
  EXPECT_EQ(record("a").error, "the worker w0 died or lost its session");
  worker.outcome = Outcome();
  ASSERT_TRUE(retry("a"));
  ASSERT_TRUE(reaches("a", Done));
  EXPECT_EQ(std::pair(record("a").generation, record("a").attempts), std::pair(2U, 1U));
  EXPECT_EQ(retry("a").error().code, Code::Refused);
  EXPECT_EQ(cancel("a").error().code, Code::Refused);
}

TEST_F(TaskQueueTest, DelayAndBackoffPostponeAttempts) {
  TestWorker& worker = add_worker();
  worker.outcome = Outcome{Outcome::Kind::Failed, "no"};
  submit({.id = "a", .policy = {.backoff = seconds(10)}, .delay = seconds(5)});
  for (const int pause : {5, 10, 20}) {
    const size_t before = worker.started.size();
    run(seconds(pause) - milliseconds(500));
    EXPECT_EQ(worker.started.size(), before);
    ASSERT_TRUE(loop_.run_until([&] { return worker.started.size() > before; }, seconds(1)));
  }
  ASSERT_TRUE(reaches("a", Failed));
  EXPECT_EQ(record("a").error, "no");
}

TEST_F(TaskQueueTest, HandlerThatHangsTimesOutAndItsWorkerGetsNoTasks) {
  TestWorker& stuck = add_worker();
  submit({"a", "", {.max_attempts = 1, .timeout = seconds(2)}});
  submit({"b", "", {.max_attempts = 1}});
  ASSERT_TRUE(reaches("a", Failed));
  EXPECT_EQ(record("a").error, "the attempt timed out after 2s");
  EXPECT_EQ(stuck.lost, 1);
  run(seconds(3));
  const Revision quiet = etcd_.revision();
  run(seconds(3));
  EXPECT_EQ(etcd_.revision(), quiet);
  EXPECT_EQ(std::pair(record("b").state, record("b").attempts), std::pair(Waiting, 0U));
  stuck.finish("a");
  run();
  EXPECT_EQ(stuck.started, (Ids{"a", "b"}));
  EXPECT_EQ(record("a").state, Failed);
}

TEST_F(TaskQueueTest, WorkerThatStopsSpendsNoAttempt) {
  add_worker(1, {});
  run();
  TestWorker& worker = add_worker(3, {"t"});
  for (const char* id : {"interrupted", "finished"}) submit({id, "", {0, {"t"}}});
  run();
  worker.process.pause(true);
  submit({"unseen", "data", {0, {"t"}}});
  ASSERT_TRUE(reaches("unseen", Running));
  worker.worker.stop();
  worker.process.pause(false);
  run();
  EXPECT_EQ(worker.interrupted, 2);
  EXPECT_FALSE(worker.end);
  worker.finish("interrupted", {Outcome::Kind::Failed, "stopped"});
  worker.finish("finished");
  run();
  EXPECT_EQ(worker.end, Result<>());
  EXPECT_EQ(record("finished").state, Done);
  for (const char* id : {"interrupted", "unseen"}) {
    EXPECT_EQ(std::pair(record(id).state, record(id).attempts), std::pair(Waiting, 0U));
  }
}

TEST_F(TaskQueueTest, CancellationStopsTheHandlerAndFailsALongChainOfDependants) {
  TestWorker& worker = add_worker();
  submit({"0"});
  for (int i = 1; i <= 300; ++i) submit({.id = std::to_string(i), .after = {std::to_string(i / 2)}});
  ASSERT_TRUE(cancel("0"));
  EXPECT_TRUE(cancel("0"));
  ASSERT_TRUE(reaches("300", Failed));
  EXPECT_EQ(record("1").error, "the dependency 0 was cancelled");
  EXPECT_EQ(record("300").error, "the dependency 150 failed");
  EXPECT_EQ(worker.lost, 1);
  worker.finish("0");
  run();
  EXPECT_EQ(record("0").state, Cancelled);
  EXPECT_EQ(worker.started, Ids{"0"});
}

TEST_F(TaskQueueTest, RetentionDeletesAllKeysAfterTheDependantsHaveEnded) {
  TestWorker& worker = add_worker();
  worker.outcome = Outcome{Outcome::Kind::Done, "result"};
  submit({"a", "data", {.retention = seconds(1)}});
  submit({.id = "b", .policy = {.retention = seconds(1)}, .after = {"a"}, .delay = seconds(10)});
  run(seconds(9));
  EXPECT_EQ(record("a").state, Done);
  run(seconds(3));
  EXPECT_EQ(worker.started, (Ids{"a", "b"}));
  EXPECT_EQ(etcd_.keys(), 1U) << "only the worker remains";
}

TEST_F(TaskQueueTest, LeaderThatHasNotSeenADependantCannotDeleteItsDependency) {
  add_quick_worker();
  submit({"a", "", {.retention = seconds(1)}});
  run();
  etcd_.hold_history(true);
  submit({.id = "b", .after = {"a"}});
  run(seconds(2));
  EXPECT_TRUE(exists("a"));
  etcd_.hold_history(false);
  EXPECT_TRUE(reaches("b", Done));
}

TEST_F(TaskQueueTest, DoneDependencyStaysForTheRetryOfAFailedDependant) {
  submit({"a", "", {.retention = seconds(1)}});
  submit({"b"});
  submit({.id = "c", .after = {"a", "b", "a"}});
  cancel("b");
  add_quick_worker();
  run(seconds(5));
  ASSERT_EQ(record("c").state, Failed);
  ASSERT_TRUE(retry("b"));
  ASSERT_TRUE(retry("c"));
  ASSERT_TRUE(reaches("c", Done));
  run();
  EXPECT_FALSE(exists("a"));
}

TEST_F(TaskQueueTest, WorkerThatMayNotWriteAtItsStartEndsWithTheError) {
  etcd_.set_writes(client::FakeEtcd::Writes::Denied);
  TestWorker& worker = add_worker();
  ASSERT_TRUE(loop_.run_until([&] { return worker.end.has_value(); }));
  EXPECT_EQ(worker.end->error().code, Code::Refused);
}

TEST_F(TaskQueueTest, ScheduleMakesOneTaskPerTickAndOneForMissedTicks) {
  ASSERT_TRUE(schedule("@every 10s"));
  run(seconds(100));
  ASSERT_TRUE(schedule("@every 10s"));
  TestWorker& worker = add_quick_worker();
  run();
  const Timetable timetable = Timetable::parse("@every 10s").value();
  EXPECT_EQ(worker.started, Ids{"s@" + wire::time_text(timetable.latest(loop_.wall()))});
  EXPECT_EQ(worker.data, "d");
  submit({"s@" + wire::time_text(timetable.next(loop_.wall())), "taken"});
  run(seconds(50));
  EXPECT_EQ(worker.started.size(), 6U);
  ASSERT_TRUE(wait<void>([&](auto done) { producer_.unschedule("s", done); }));
  run(seconds(50));
  EXPECT_EQ(worker.started.size(), 6U);
}

TEST_F(TaskQueueTest, ForeignAndDamagedKeysHarmNoOtherTask) {
  for (const char* id : {"damaged", "bare"}) submit({id, "data"});
  submit({.id = "dependant", .after = {"damaged"}});
  for (const std::string& key : {kKeys.task("damaged"), kKeys.worker("0000000000000000/1"), kKeys.worker("x"),
                                 kKeys.schedule("s"), kKeys.assignment("0000000000000002/1", "a"), kKeys.state()}) {
    etcd_.put(key, "junk");
  }
  etcd_.erase(kKeys.data("bare"));
  TestWorker& worker = add_quick_worker();
  submit({"a"});
  run();
  EXPECT_EQ(worker.started, Ids{"a"});
  EXPECT_EQ(record("bare").error, "the key /q/data/bare was deleted or changed");
  EXPECT_EQ(record("dependant").error, "the dependency damaged was deleted or is unreadable");
  EXPECT_EQ(cancel("damaged").error().code, Code::Corrupt);
}

TEST_F(TaskQueueTest, WorkerContinuesAfterAnOperatorDeletesItsKeys) {
  TestWorker& worker = add_worker(2);
  submit({"a"});
  run();
  etcd_.erase(kKeys.task("a"));
  run();
  EXPECT_EQ(worker.lost, 1);
  worker.finish("a");
  etcd_.erase(kKeys.worker(fmt::format("{:016x}/{:x}", 2, worker.session.lease())));
  submit({"b"});
  run(seconds(3));
  EXPECT_EQ(worker.started, (Ids{"a", "b"}));
  EXPECT_FALSE(exists("a"));
}

TEST_F(TaskQueueTest, QueueContinuesAfterARestore) {
  TestWorker& worker = add_quick_worker();
  submit({.id = "a", .delay = seconds(1)});
  run();
  const Revision backup = etcd_.revision();
  ASSERT_TRUE(reaches("a", Done));
  for (int i = 0; i < 50; ++i) etcd_.put("other", "key");
  run(seconds(5));
  Tally::Counts counts{};
  const Tally tally(client_.api, kKeys, [&](const Result<Tally::Counts>& now) { counts = *now; });
  run();
  etcd_.restore(backup, 2);
  submit({"b"});
  EXPECT_TRUE(loop_.run_until([&] { return counts == Tally::Counts{0, 0, 2, 0, 0, 1, 0}; }));
  EXPECT_EQ(std::ranges::count(worker.started, "a"), 2);
}

TEST_F(TaskQueueTest, LeaderAndTallyReadAgainAfterACompaction) {
  TestWorker& worker = add_worker(2);
  Tally::Counts counts{};
  const Tally tally(worker.process.api, kKeys, [&](const Result<Tally::Counts>& now) { counts = *now; });
  submit({"a"});
  run();
  etcd_.hold_history(true);
  cancel("a");
  for (const char* id : {"b", "c", "d"}) submit({id});
  etcd_.compact(etcd_.revision());
  worker.process.api.change_member();
  etcd_.hold_history(false);
  ASSERT_TRUE(loop_.run_until([&] { return worker.lost == 1; }));
  worker.finish("a");
  run(seconds(3));
  EXPECT_EQ(worker.started, (Ids{"a", "b", "c"}));
  EXPECT_EQ(counts, (Tally::Counts{1, 2, 0, 0, 1, 1, 0}));
}

TEST_F(TaskQueueTest, ManyTasksShareFewTransactions) {
  TestWorker& worker = add_quick_worker(200);
  run();
  etcd_.reset_counts();
  for (int i = 0; i < 3000; ++i) producer_.submit({std::to_string(i), "data"}, [](const Result<bool>&) {});
  Tally::Counts counts{};
  const Tally tally(client_.api, kKeys, [&](const Result<Tally::Counts>& now) { counts = *now; });
  ASSERT_TRUE(loop_.run_until([&] { return counts == Tally::Counts{0, 0, 3000, 0, 0, 1, 0}; }));
  EXPECT_EQ(worker.started.size(), 3000U);
  EXPECT_LT(etcd_.requests("Txn"), 400U);
}

}  // namespace witan::tasks::queue_test
