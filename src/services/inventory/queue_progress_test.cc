#include "services/inventory/queue_progress.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace witan::inventory::progress_test {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class QueueProgressTest : public ::testing::Test {
 protected:
  void pass(int64_t time_s) { cluster_.now.ms += time_s * 1000; }
  void put(const std::string& key, std::string_view fields) {
    keys_["/q/state/" + key] = {fmt::format(R"({{"format":1,{}}})", fields), has_stamps_ ? cluster_.now : WallTime()};
  }
  void task(const std::string& id, std::string_view state, std::string_view fields = R"("a":0)") {
    put("tasks/" + id, fmt::format(R"("state":"{}",{})", state, fields));
  }
  void worker(const std::string& name, std::string_view fields = R"("capacity":1)") {
    put("workers/" + name, fmt::format(R"("name":"{}",{})", name, fields));
  }
  Summary summary() const {
    const auto state = RecipeState::make(RecipeKind::Queue, "/q", cluster_);
    for (const auto& [key, stored] : keys_)
      state->add(recipe_key_of(key).value(), {stored.first, 1, true, stored.second});
    return state->summary(Sight::All);
  }
  // "<reason> <tasks> <age>"
  std::vector<std::string> stalls() const {
    std::vector<std::string> texts;
    for (const Stall& stall : summary().stalls) {
      texts.push_back(fmt::format("{} {} {}", name_of(stall.reason), stall.tasks, stall.age_s));
    }
    return texts;
  }

  ClusterFacts cluster_{.now = {1'000'000'000}};
  bool has_stamps_ = true;
  std::map<std::string, std::pair<std::string, WallTime>> keys_;
};

TEST_F(QueueProgressTest, DueTaskIsReportedWithItsAgeAndReason) {
  task("1", "waiting", R"("tags":["gpu\u001b"])");
  pass(29);
  EXPECT_THAT(stalls(), IsEmpty());
  pass(11);
  EXPECT_THAT(stalls(), ElementsAre("no_worker 1 40"));
  worker("a");
  EXPECT_THAT(summary().problems, ElementsAre(R"(1 due task not started for 40s (no worker has the tag gpu\x1b))"));
  worker("b", R"("capacity":0,"more_tags":["gpu\u001b"])");
  EXPECT_THAT(stalls(), ElementsAre("stuck 1 40"));
  worker("b", R"("capacity":0,"stopping":true,"tags":["gpu\u001b"])");
  EXPECT_THAT(stalls(), IsEmpty());
  worker("b", R"("capacity":1,"tags":["gpu\u001b"])");
  cluster_.add_quota({.prefix = "/q2", .max_keys = 5, .keys = 5});
  cluster_.add_quota({.prefix = "/", .max_keys = 50, .keys = 5});
  EXPECT_THAT(stalls(), ElementsAre("leader 1 40"));
  cluster_.add_quota({.prefix = "/q/", .max_keys = 5, .keys = 5});
  EXPECT_THAT(stalls(), ElementsAre("quota 1 40"));
}

TEST_F(QueueProgressTest, OldBacklogThatMovesIsNoStall) {
  worker("a");
  task("old", "waiting");
  pass(86'400);
  task("1", "done", R"("worker_name":"a")");
  EXPECT_THAT(summary().problems, IsEmpty());
  task("2", "running", R"("worker":"a")");
  pass(899);
  EXPECT_THAT(summary().problems, IsEmpty());
  pass(1);
  EXPECT_THAT(stalls(), ElementsAre("busy 1 87300"));
  pass(3000);
  EXPECT_THAT(summary().problems, ElementsAre("1 task running beyond the timeout", HasSubstr("outlived")));
}

TEST_F(QueueProgressTest, ProgressOfOtherWorkersHidesNoStall) {
  worker("a");
  worker("b", R"("capacity":0,"tags":["gpu"])");
  task("1", "waiting", R"("tags":["gpu"])");
  task("2", "waiting");
  pass(60);
  task("3", "running", R"("worker":"a")");
  EXPECT_THAT(stalls(), ElementsAre("stuck 1 60"));
}

TEST_F(QueueProgressTest, TaskIsDueAfterItsDelayAndItsLastDependency) {
  task("a", "done");
  task("m", "waiting", R"("after":["z","a","y"])");
  task("n", "waiting", R"("not_before_ms":9000000000,"delay_ms":500000)");  // by a clock that is ahead
  task("y", "done");
  task("z", "running");
  pass(100);
  EXPECT_THAT(stalls(), IsEmpty());
  task("z", "done");
  pass(35);
  EXPECT_THAT(stalls(), ElementsAre("no_worker 1 35"));
  pass(400);
  EXPECT_THAT(stalls(), ElementsAre("no_worker 2 435"));
}

TEST_F(QueueProgressTest, RetryAfterACrashMayWaitBesideFreePlaces) {
  worker("a", R"("capacity":8)");
  worker("b", R"("capacity":8)");
  task("1", "running", R"("worker":"a","lost_on":"c")");
  task("2", "waiting", R"("attempts":1,"lost_on":"c")");
  pass(100);
  EXPECT_THAT(summary().problems, IsEmpty());
  task("3", "running", R"("worker":"c")");
  pass(100);
  EXPECT_THAT(summary().problems, ElementsAre("1 task left on a lost worker"));
}

TEST_F(QueueProgressTest, UnknownAgeIsNotHealthy) {
  worker("a", R"("capacity":0)");
  task("1", "waiting");
  pass(-3600);
  has_stamps_ = false;
  task("2", "waiting");
  EXPECT_THAT(summary().problems, ElementsAre(HasSubstr("2 due tasks not started for an unknown time")));
}

TEST_F(QueueProgressTest, TasksBeyondTheLimitOfLanesAreReported) {
  for (size_t i = 0; i <= QueueProgress::kMaxLanes; ++i)
    task(std::to_string(i), "waiting", fmt::format(R"("tags":["{}"])", i));
  pass(30);
  EXPECT_THAT(stalls(), Contains("unknown 1 30"));
}

TEST_F(QueueProgressTest, ScheduleIsStoppedWhenItsTickIsOverdue) {
  worker("a");
  put("schedules/interval", R"("when":"@every 100s","last_ms":1000000000)");
  put("schedules/cron", R"("when":"0 * * * *","next_ms":1000200000)");
  pass(129);
  EXPECT_THAT(summary().problems, IsEmpty());
  pass(1);
  EXPECT_THAT(summary().problems, ElementsAre("1 schedule stopped for 30s (the leading worker does not act)"));
  pass(100);
  cluster_.has_space_alarm = true;
  EXPECT_THAT(summary().problems, ElementsAre("2 schedules stopped for 2m10s (a quota is full)"));
}

}  // namespace witan::inventory::progress_test
