// The options of schedules.
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "recipes/tasks/testing/queue_fixture.h"

namespace witan::tasks::queue_test {

TEST_F(TaskQueueTest, TicksAreSkippedWhileTheLastTaskIsUnfinished) {
  TestWorker& leader = add_worker();
  run();
  TestWorker& worker = add_worker(5);
  schedule("@every 10s");
  run(seconds(12));
  ASSERT_EQ(worker.started.size(), 1U);
  // The task counts although it is older than the option, the timetable and the leader.
  schedule("@every 10s", Overlap::Skip);
  run(seconds(20));
  schedule("@every 5s", Overlap::Skip);
  crash(leader);
  run(seconds(20));
  worker.finish(worker.started[0]);
  run();
  EXPECT_EQ(worker.started.size(), 1U) << "a skipped tick is not made up";
  run(seconds(30));
  EXPECT_EQ(worker.started.size(), 2U);
}

TEST_F(TaskQueueTest, CronScheduleNamesItsNextTickForMonitoring) {
  const auto stored = [&] { return decode_schedule(etcd_.find(kKeys.schedule("s"))->value).value(); };
  schedule("* * * * *");
  const WallTime first = stored().timetable.next(loop_.wall());
  run(seconds(200));
  schedule("* * * * *");
  EXPECT_EQ(stored().next, first);
  add_quick_worker();
  run();
  EXPECT_EQ(stored().next, stored().timetable.next(loop_.wall()));
}

TEST_F(TaskQueueTest, LeaderWithoutTheZoneSaysSoAndLeavesTheTickToTheNextLeader) {
  const auto error = [&] { return decode_schedule(etcd_.find(kKeys.schedule("s"))->value)->error; };
  TestWorker& first = add_quick_worker();
  schedule("CRON_TZ=Odd * * * * *");
  run();
  const Revision quiet = etcd_.revision();
  schedule("CRON_TZ=Odd * * * * *");
  run(seconds(200));
  EXPECT_EQ(etcd_.revision(), quiet);
  EXPECT_TRUE(error().contains("lacks the time zone Odd"));

  find_zone_ = [](const std::string&) { return std::optional<Zone>([](WallTime) { return milliseconds(7000); }); };
  TestWorker& second = add_quick_worker();
  crash(first);
  run();
  ASSERT_EQ(second.started.size(), 1U);
  EXPECT_TRUE(second.started[0].ends_with(":53Z"));
  EXPECT_EQ(error(), "");
}

}  // namespace witan::tasks::queue_test
