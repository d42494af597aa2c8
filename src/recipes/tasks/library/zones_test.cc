// Timetables in the zones of this machine, at past changes of their clocks.
#include "recipes/tasks/library/zones.h"
#include "foundation/wire/json.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

namespace witan::task_zones_test {

using std::chrono::year;

// Returns the first four ticks after the start of the day, each as day and time in UTC. Checks latest() at each tick.
std::string ticks(const std::string& text, std::chrono::sys_days day) {
  const tasks::Timetable timetable = tasks::Timetable::parse("CRON_TZ=" + text).value();
  const tasks::Zone zone = library::find_system_zone(timetable.zone_name()).value();
  WallTime time = timetable.latest({day.time_since_epoch() / milliseconds(1)}, zone);
  std::string found;
  for (int i = 0; i < 4; ++i) {
    const WallTime next = timetable.next(time, zone);
    EXPECT_EQ(timetable.latest({next.ms - 1}, zone), time) << text;
    EXPECT_EQ(timetable.latest(next, zone), next) << text;
    found += (i == 0 ? "" : " ") + wire::time_text(next).substr(8, 8);
    time = next;
  }
  return found;
}

TEST(TaskZones, SkippedTimesMakeOneTickAtTheChange) {
  EXPECT_EQ(ticks("Europe/Berlin 30 2 * * *", year(2021) / 3 / 27), "27T01:30 28T01:00 29T00:30 30T00:30");
  EXPECT_EQ(ticks("Europe/Berlin 0,30 2,3 * * *", year(2021) / 3 / 28), "28T01:00 28T01:30 29T00:00 29T00:30");
  EXPECT_EQ(ticks("Australia/Lord_Howe 15 2 * * *", year(2021) / 10 / 1), "01T15:45 02T15:30 03T15:15 04T15:15");
  EXPECT_EQ(ticks("Pacific/Apia 0 12 * * *", year(2011) / 12 / 29), "29T22:00 30T10:00 30T22:00 31T22:00");
}

TEST(TaskZones, RepeatedTimeTicksOnlyTheFirstTime) {
  EXPECT_EQ(ticks("Europe/Berlin 30 2 * * *", year(2021) / 10 / 30), "30T00:30 31T00:30 01T01:30 02T01:30");
  EXPECT_EQ(ticks("America/New_York 0 1,2 * * *", year(2021) / 11 / 7), "07T05:00 07T07:00 08T06:00 08T07:00");
}

TEST(TaskZones, ExpressionForEveryHourKeepsItsPace) {
  EXPECT_EQ(ticks("Europe/Berlin 30 * * * *", year(2021) / 3 / 28), "28T00:30 28T01:30 28T02:30 28T03:30");
  EXPECT_EQ(ticks("Europe/Berlin @hourly", year(2021) / 10 / 31), "31T01:00 31T02:00 31T03:00 31T04:00");
}

TEST(TaskZones, DatesAreThoseOfTheZone) {
  EXPECT_EQ(ticks("Europe/Berlin 0 0 1 1,7 *", year(2019) / 2 / 1), "30T22:00 31T23:00 30T22:00 31T23:00");
  EXPECT_EQ(ticks("Asia/Kathmandu 0 0 * * mon", year(2021) / 3 / 1), "07T18:15 14T18:15 21T18:15 28T18:15");
  EXPECT_FALSE(library::find_system_zone("Europe"));
  EXPECT_FALSE(library::find_system_zone("Europe/Atlantis"));
}

}  // namespace witan::task_zones_test
