// Bad workers and bad tasks cost only themselves.
#include <gtest/gtest.h>

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "recipes/tasks/testing/queue_fixture.h"

namespace witan::tasks::queue_test {

const Outcome kFailure{Outcome::Kind::Failed, "no"};

// A rule that takes 10 ms for each offer, and selects the first worker for the tasks that `accepts`.
template <class Accepts>
AskRule slow_rule(env::Loop& loop, Accepts accepts) {
  return [&loop, accepts](const Offer& offer, Function<void(std::vector<Choice>)> answer) {
    std::vector<Choice> choices;
    choices.reserve(offer.tasks.size());
    for (const auto& [task, record] : offer.tasks) {
      choices.push_back({task, accepts(task.id) ? offer.workers[0].id : ""});
    }
    loop.call_at(loop.now() + milliseconds(10), [choices, answer = std::move(answer)]() mutable { answer(choices); });
  };
}

TEST_F(TaskQueueTest, RetryPrefersAnotherWorkerWithLessRoom) {
  TestWorker& large = add_worker(9);
  TestWorker& small = add_worker(1);
  run();
  for (const char* id : {"a", "b"}) submit({id});
  run();
  large.finish("a", kFailure);
  large.finish("b");
  run(seconds(2));
  EXPECT_EQ(small.started, Ids{"a"});
}

TEST_F(TaskQueueTest, RetryWaitsOnlyAWhileForAFullWorker) {
  add_worker();
  submit({"long"});
  run();
  TestWorker& unlucky = add_worker();
  submit({"a"});
  run();
  unlucky.finish("a", kFailure);
  run(seconds(29));
  EXPECT_EQ(unlucky.started, Ids{"a"});
  run(seconds(3));
  EXPECT_EQ(unlucky.started, (Ids{"a", "a"}));
}

TEST_F(TaskQueueTest, WorkersThatFailEverythingGetFewTasksAndNoLastAttempt) {
  TestWorker& good = add_worker();
  submit({"long"});
  run();
  TestWorker& broken = add_worker(2);
  broken.outcome = kFailure;
  add_worker(2).outcome = kFailure;
  for (int i = 0; i < 100; ++i) submit({std::to_string(i)});
  run(seconds(300));
  EXPECT_LT(broken.started.size(), 30U);
  for (int i = 0; i < 100; ++i) EXPECT_NE(record(std::to_string(i)).state, Failed);

  broken.outcome = Outcome();
  run(seconds(30));
  for (int i = 0; i < 100; ++i) EXPECT_EQ(record(std::to_string(i)).state, Done) << "one success ends the pauses";
  EXPECT_EQ(good.started, Ids{"long"});
}

// Each start of that worker has a new name, and dies before it finishes a task. The dead ones look idle for a TTL.
TEST_F(TaskQueueTest, WorkerThatKeepsCrashingGetsFewTasksAndNoLastAttempt) {
  constexpr int kTasks = 120;
  const std::array sound = {&add_worker(4), &add_worker(4)};
  std::array<size_t, 2> finished{};
  const auto finish_sound_tasks = [&] {
    for (size_t i = 0; i < sound.size(); ++i) {
      for (; finished[i] < sound[i]->started.size(); ++finished[i]) sound[i]->finish(sound[i]->started[finished[i]]);
    }
  };
  run();
  for (int i = 0; i < kTasks; i += 4) {
    TestWorker& dying = add_worker(4);
    run();
    dying.process.pause(true);
    for (int id = i; id < i + 4; ++id) submit({std::to_string(id)});
    run(seconds(2));
    finish_sound_tasks();
  }
  for (int second = 0; second < 60; ++second) {
    run(seconds(1));
    finish_sound_tasks();
  }
  int retried = 0;
  for (int i = 0; i < kTasks; ++i) {
    EXPECT_EQ(record(std::to_string(i)).state, Done) << i;
    retried += record(std::to_string(i)).attempts > 1 ? 1 : 0;
  }
  EXPECT_LT(retried, kTasks / 4);

  add_quick_worker(4);
  for (int i = 0; i < kTasks; ++i) submit({"new" + std::to_string(i)});
  run(seconds(30));
  EXPECT_EQ(record("new119").state, Done) << "one success of a new worker ends the pauses";
}

TEST_F(TaskQueueTest, FailingWorkerDoesNotPauseWithoutABetterOneForTheTags) {
  add_worker();
  add_worker(1, {"gpu"}).outcome = kFailure;
  for (int i = 0; i < 30; ++i) submit({std::to_string(i), "", {.tags = {"gpu"}, .backoff = {}}});
  run(seconds(1));
  EXPECT_EQ(record("29").state, Failed);
}

TEST_F(TaskQueueTest, TasksOfACrashAreRetriedAloneOnADrainedWorker) {
  for (const char* id : {"poison", "x"}) submit({id, "", {.max_attempts = 2}});
  TestWorker& first = add_worker(4);
  run();
  TestWorker& second = add_worker(4);
  crash(first);
  submit({"early"});
  run(seconds(2));
  submit({"late"});
  run();
  EXPECT_EQ(second.started, Ids{"early"});
  second.finish("early");
  run();
  EXPECT_EQ(second.started, (Ids{"early", "poison"}));

  crash(second);
  TestWorker& third = add_worker(4);
  run(seconds(2));
  EXPECT_EQ(record("poison").state, Failed);
  EXPECT_EQ(third.started, Ids{"x"});
  third.finish("x");
  ASSERT_TRUE(reaches("late", Running));
}

TEST_F(TaskQueueTest, TasksOfACrashAreRetriedAloneUnderAnOwnRule) {
  for (const char* id : {"a", "b"}) submit({id});
  TestWorker& first = add_worker(4);
  run();
  crash(first);
  TestWorker& second = add_worker(4, {}, slow_rule(loop_, [](const std::string&) { return true; }));
  run(seconds(3));
  EXPECT_EQ(second.started, Ids{"a"});
  second.finish("a");
  ASSERT_TRUE(reaches("b", Running));
}

TEST_F(TaskQueueTest, TasksOfACrashTakeAtMostHalfOfTheWorkersWithTheirTags) {
  TestWorker& first = add_worker(8, {"t"});
  for (int i = 0; i < 8; ++i) submit({std::to_string(i), "", {.tags = {"t"}}});
  run();
  for (int i = 0; i < 10; ++i) add_worker(8, i < 5 ? Ids{"t"} : Ids{});
  crash(first);
  run(seconds(5));
  for (int i = 0; i < 8; ++i) EXPECT_EQ(record(std::to_string(i)).state, i < 2 ? Running : Waiting);
  for (int i = 0; i < 24; ++i) submit({"new" + std::to_string(i), "", {.tags = {"t"}}});
  ASSERT_TRUE(reaches("new23", Running));

  workers_[1].outcome = Outcome();
  workers_[1].finish("0");
  EXPECT_TRUE(reaches("7", Done));
}

TEST_F(TaskQueueTest, TasksOfACrashUseAllWorkersWithOnePlace) {
  TestWorker& first = add_worker(3);
  for (const char* id : {"a", "b", "c"}) submit({id});
  run();
  for (const int capacity : {4, 1, 1}) add_worker(capacity);
  crash(first);
  EXPECT_TRUE(reaches("c", Running));
}

TEST_F(TaskQueueTest, TasksOfALostSessionAreRetriedTogether) {
  TestWorker& worker = add_worker(4);
  for (const char* id : {"a", "b"}) submit({id});
  run();
  etcd_.end_lease(worker.session.lease());
  run(seconds(8));
  EXPECT_EQ(worker.started, (Ids{"a", "b", "a", "b"}));
}

TEST_F(TaskQueueTest, DeclinedTasksStarveNoOtherTask) {
  for (int i = 0; i < 300; ++i) submit({std::to_string(i)});
  submit({"ready"});
  std::string accepted = "ready";
  add_worker(1, {}, slow_rule(loop_, [&](const std::string& id) { return id == accepted; })).outcome = Outcome();
  ASSERT_TRUE(reaches("ready", Done));
  accepted = "299";
  ASSERT_TRUE(reaches("299", Done));
}

TEST_F(TaskQueueTest, DeclinedTaskIsOfferedAgainBeforeALongBacklog) {
  for (int i = 0; i < 300; ++i) submit({std::to_string(i)});
  int questions = 0;
  add_worker(1, {}, slow_rule(loop_, [&](const std::string&) { return ++questions > 1; })).outcome = Outcome();
  ASSERT_TRUE(reaches("0", Done));
  EXPECT_EQ(record("299").state, Waiting);
}

}  // namespace witan::tasks::queue_test
