#include "recipes/tasks/verify/history.h"

#include <gtest/gtest.h>

#include "simulation/verify/testing/helpers.h"

namespace witan::verify::tasks_test {

using enum TaskVersion::State;

// The worker "w" crashes with the task "a", and "x" completes "a" and then its dependant "b".
class TaskCheckerTest : public testing::Test {
 protected:
  TaskCheckerTest() {
    history_.workers = {{"w", {{2, 1}, {7, 0}}}, {"x", {{3, 1}}}};
    history_.lives = {{.id = "a",
                       .versions = {{4, Waiting},
                                    {6, Running, 1, 1, "w"},
                                    {8, Waiting, 1, 1},
                                    {9, Running, 1, 2, "x"},
                                    {10, Done, 1, 2, "", true, true, true},
                                    {15, Deleted}},
                       .needs_effect = true},
                      {.id = "b",
                       .versions = {{5, Waiting}, {11, Running, 1, 1, "x"}, {12, Done, 1, 1, "", true, true}},
                       .after = {"a"}}};
    history_.submissions = {{.id = "a", .acknowledged = at_ms(1)}};
    history_.calls = {{"a", 6}, {"a", 9}, {"b", 11}};
  }

  std::vector<TaskVersion>& a() { return history_.lives[0].versions; }
  std::vector<TaskVersion>& b() { return history_.lives[1].versions; }
  void expect_broken(const std::string& rule) {
    EXPECT_EQ(broken(check_tasks(history_)), Rules{rule}) << told(check_tasks(history_));
  }

  TaskHistory history_;
};

TEST_F(TaskCheckerTest, AcceptsACrashAndADependency) { EXPECT_EQ(told(check_tasks(history_)), ""); }

TEST_F(TaskCheckerTest, RejectsALostSubmission) {
  history_.submissions.push_back({.id = "c", .acknowledged = at_ms(1)});
  expect_broken("acknowledged");
}

TEST_F(TaskCheckerTest, RejectsADeletionBeforeTheEnd) {
  b()[2] = {12, Deleted};
  expect_broken("acknowledged");
}

TEST_F(TaskCheckerTest, RejectsASecondEndButNotARetry) {
  b()[2].state = Cancelled;
  b().push_back({16, Waiting, 2});
  EXPECT_EQ(told(check_tasks(history_)), "");
  b().back() = {16, Done, 1, 1};
  expect_broken("once");
}

TEST_F(TaskCheckerTest, RejectsACompletionWithoutAnAssignment) {
  b()[2].had_claim = false;
  expect_broken("fenced");
}

TEST_F(TaskCheckerTest, RejectsACompletionWithoutTheHandlersWrite) {
  a()[4].has_effect = false;
  expect_broken("fenced");
}

TEST_F(TaskCheckerTest, RejectsAHandlersWriteWithoutACompletion) {
  history_.stray_effects = {13};
  expect_broken("fenced");
}

TEST_F(TaskCheckerTest, RejectsASecondSubmissionThatWrites) {
  b().insert(b().begin() + 1, {7, Waiting});
  expect_broken("resubmitted");
}

TEST_F(TaskCheckerTest, RejectsAWorkerWithoutTheTags) {
  history_.lives[1].tags = {"gpu"};
  expect_broken("assigned");
}

TEST_F(TaskCheckerTest, RejectsAWorkerWithoutRoom) {
  history_.workers["x"].push_back({10, 0});
  expect_broken("assigned");
}

TEST_F(TaskCheckerTest, RejectsAHandlerWithoutAnAssignment) {
  history_.calls.push_back({"a", 8});
  expect_broken("assigned");
}

TEST_F(TaskCheckerTest, RejectsATaskThatOvertakes) {
  history_.lives.push_back({.id = "c", .versions = {{4, Waiting}}, .priority = 1});
  expect_broken("order");
}

TEST_F(TaskCheckerTest, AcceptsOvertakingOnlyWhileTheKeyOfAWorkerOutlivesItsLease) {
  history_.lives.push_back({.id = "c", .versions = {{4, Waiting}}, .priority = 1});
  a()[1].when = at_ms(6);
  history_.workers["y"] = {{.revision = 2, .capacity = 1, .lease_ended = at_ms(5)}};
  EXPECT_EQ(told(check_tasks(history_)), "");
  history_.workers["y"][0].lease_ended = at_ms(7);
  expect_broken("order");
}

TEST_F(TaskCheckerTest, RejectsACrashThatSpendsNoAttempt) {
  a()[2].attempts = 0;
  a()[3].attempts = a()[4].attempts = 1;
  expect_broken("attempts");
}

TEST_F(TaskCheckerTest, RejectsAnAttemptAboveTheLimit) {
  history_.lives[0].max_attempts = 1;
  expect_broken("attempts");
}

TEST_F(TaskCheckerTest, RejectsAnOrderlyStopThatSpendsAnAttempt) {
  history_.calls[0].interrupted = a()[2].was_held = true;
  expect_broken("attempts");
}

TEST_F(TaskCheckerTest, RejectsAStartBeforeADependency) {
  a()[4] = {10, Cancelled, 1, 2};
  expect_broken("dependencies");
}

TEST_F(TaskCheckerTest, RejectsTheDeletionOfADependency) {
  b()[2].revision = 16;
  expect_broken("dependencies");
}

TEST_F(TaskCheckerTest, RejectsAStartBeforeTheDelay) {
  history_.submissions[0].earliest = at_ms(5);
  expect_broken("delay");
}

TEST_F(TaskCheckerTest, RejectsASecondTaskOfOneTick) {
  for (const int64_t revision : {20, 30}) {
    history_.lives.push_back({.id = "tick", .versions = {{revision, Waiting}}, .is_tick = true});
  }
  expect_broken("ticks");
}

TEST_F(TaskCheckerTest, RejectsATickThatIsNotSkipped) {
  history_.lives.push_back({.id = "tick1", .versions = {{20, Waiting}}, .is_tick = true});
  history_.lives.push_back({.id = "tick2", .versions = {{30, Waiting}}, .is_tick = true});
  EXPECT_EQ(told(check_tasks(history_)), "");
  history_.skips_ticks = true;
  expect_broken("ticks");
}

TEST_F(TaskCheckerTest, RejectsCompanyAfterACrashButNotAfterALostSession) {
  history_.workers["x"][0].capacity = 2;
  history_.lives.push_back({.id = "c", .versions = {{7, Waiting}, {8, Running, 1, 1, "x"}}});
  expect_broken("alone");
  history_.workers["w/2"] = {{8, 1}};
  EXPECT_EQ(told(check_tasks(history_)), "");
}

}  // namespace witan::verify::tasks_test
