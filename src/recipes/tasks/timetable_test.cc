#include "recipes/tasks/timetable.h"

#include <gtest/gtest.h>

#include <string>

#include "foundation/base/rng.h"
#include "foundation/wire/json.h"

namespace witan::tasks::timetable_test {

constexpr WallTime kThursday{1'896'091'230'000};  // 2030-01-31T12:00:30Z

std::string next_tick(std::string_view text) { return wire::time_text(Timetable::parse(text)->next(kThursday)); }
std::string latest_tick(std::string_view text) { return wire::time_text(Timetable::parse(text)->latest(kThursday)); }

TEST(Timetable, IntervalsTickAtTheirMultiples) {
  EXPECT_EQ(next_tick("@every 7m30s"), "2030-01-31T12:07:30Z");
  EXPECT_EQ(latest_tick("@every 30s"), "2030-01-31T12:00:30Z");
  EXPECT_EQ(next_tick("@every 30s"), "2030-01-31T12:01:00Z");
}

TEST(Timetable, CronHasListsRangesStepsAndNames) {
  EXPECT_EQ(next_tick("* * * * *"), "2030-01-31T12:01:00Z");
  EXPECT_EQ(next_tick("5/20,7 9-17/4 * * *"), "2030-01-31T13:05:00Z");
  EXPECT_EQ(next_tick("30 4 * * MON-wed"), "2030-02-04T04:30:00Z");
  EXPECT_EQ(next_tick("0 0 * * 7"), "2030-02-03T00:00:00Z");
  EXPECT_EQ(next_tick("0 0 31 * *"), "2030-03-31T00:00:00Z");
  EXPECT_EQ(next_tick("0 0 29 feb *"), "2032-02-29T00:00:00Z");
  EXPECT_EQ(latest_tick("0 0 29 feb *"), "2028-02-29T00:00:00Z");
  EXPECT_EQ(latest_tick("@monthly"), "2030-01-01T00:00:00Z");
}

TEST(Timetable, ADayMatchesEitherOfTwoRestrictedFields) {
  EXPECT_EQ(next_tick("0 0 13 * fri"), "2030-02-01T00:00:00Z");
  EXPECT_EQ(next_tick("0 0 2 * mon"), "2030-02-02T00:00:00Z");
  EXPECT_EQ(next_tick("0 0 */2 * mon"), "2030-02-11T00:00:00Z");
}

TEST(Timetable, NoTickLiesBetweenTheLatestAndTheNextOne) {
  Rng rng(1);
  for (const char* text : {"*/7 3 * * *", "59 23 28-31 * *", "0 0 */28 2 sun", "@weekly", "@every 1h1s"}) {
    const Timetable timetable = Timetable::parse(text).value();
    for (int i = 0; i < 50; ++i) {
      const WallTime time{kThursday.ms + rng.between(0, kThursday.ms)};
      const WallTime latest = timetable.latest(time);
      EXPECT_TRUE(latest <= time && time < timetable.next(time)) << text;
      EXPECT_EQ(timetable.next(latest), timetable.next(time)) << text;
      EXPECT_EQ(timetable.next({latest.ms - 1}), latest) << text;
    }
  }
}

TEST(Timetable, SpellingsOfTheSameTimesAreEqual) {
  const auto parsed = [](const char* text) { return Timetable::parse(text).value(); };
  EXPECT_EQ(parsed("@midnight"), parsed("@daily"));
  EXPECT_EQ(parsed(" @Annually "), parsed("0 0 1 1 *"));
  EXPECT_EQ(parsed("*/60 */24 * * *"), parsed("0 0 * * *"));
  EXPECT_EQ(parsed("0 9 * January fri-sun"), parsed("0 9 * 1 0,5,6,7"));
  EXPECT_EQ(parsed("0 0 */10 * Monday"), parsed("0 0 */31,1,11,21,31 * 1"));
  EXPECT_NE(parsed("0 0 */10 * mon"), parsed("0 0 1,11,21,31 * mon"));
  EXPECT_NE(parsed("CRON_TZ=Japan @daily"), parsed("@daily"));
  EXPECT_NE(parsed("@every 1h"), parsed("@every 2h"));
}

TEST(Timetable, RejectsWrongFieldsAndDatesThatNeverCome) {
  for (const char* text : {"",
                           "* * * *",
                           "60 * * * *",
                           "* * 0 * *",
                           "5-1 * * * *",
                           "*/0 * * * *",
                           "1, * * * *",
                           "* * * * xyz",
                           "* * * an *",
                           "0 0 30 2 *",
                           "@every 1.5s",
                           "@every 0s",
                           "@never",
                           "@reboot",
                           "*/61 * * * *",
                           "* * * * mondays",
                           "CRON_TZ=",
                           "CRON_TZ=UTC",
                           "TZ=/etc/passwd @daily",
                           "TZ=Europe/../UTC @daily",
                           "TZ=localtime @daily",
                           "TZ=UTC @every 5s"}) {
    EXPECT_FALSE(Timetable::parse(text)) << text;
  }
}

}  // namespace witan::tasks::timetable_test
