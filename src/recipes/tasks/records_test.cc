#include "recipes/tasks/records.h"

#include <gtest/gtest.h>

#include "recipes/tasks/keys.h"

namespace witan::tasks::records_test {

const std::string kWorker = "0123456789abcdef/7a";

TEST(TaskRecords, HaveTheDocumentedFormat) {
  EXPECT_EQ(encode(Record()), R"({"format":1,"state":"waiting"})");
  const Record record{State::Running,
                      {-5, {"gpu"}, 7, seconds(2), seconds(0), seconds(9)},
                      {"a"},
                      3,
                      4,
                      5,
                      2,
                      6,
                      {7},
                      {8},
                      kWorker,
                      "w",
                      "oh"};
  const std::string bytes =
      R"({"format":1,"state":"running","priority":-5,"tags":["gpu"],"max_attempts":7,"timeout_ms":2000,"backoff_ms":0,)"
      R"("retention_ms":9000,"after":["a"],"sequence":3,"data_size":4,"result_size":5,"generation":2,"attempts":6,)"
      R"("not_before_ms":7,"ended_ms":8,"worker":"0123456789abcdef/7a","worker_name":"w","error":"oh"})";
  EXPECT_EQ(encode(record), bytes);
  EXPECT_EQ(decode_record(bytes), record);
  EXPECT_EQ(encode(WorkerRecord{"w", {"gpu"}, 0}), R"({"format":1,"name":"w","tags":["gpu"],"capacity":0})");
  const ScheduleRecord schedule{Timetable::parse("@daily").value(), {5}, {}, "\xff"};
  EXPECT_EQ(encode(schedule), R"({"format":1,"when":"@daily","last_ms":5,"data_base64":"/w=="})");
  EXPECT_EQ(decode_schedule(encode(schedule)), schedule);
}

TEST(TaskRecords, PauseOfAHandlerReplacesOneBackoff) {
  const Record paused = attempt_failed({.attempts = 1}, "later", {5}, seconds(90));
  EXPECT_EQ(decode_record(encode(paused)), paused);
  EXPECT_EQ(paused.not_before.ms, 90'005);
  EXPECT_EQ(period_of(paused).value_or(Period()).length, seconds(90));
  EXPECT_EQ(attempt_failed(paused, "no", {5}).not_before.ms, 1005);
}

TEST(TaskRecords, TagsOfAWorkerBeyondTheReleasedLimitHaveTheirOwnField) {
  WorkerRecord worker{.name = "w", .tags = std::vector<std::string>(kMaxTags, "a")};
  worker.tags.emplace_back("b");
  EXPECT_TRUE(encode(worker).contains(R"("a"],"more_tags":["b"])"));
  EXPECT_EQ(decode_worker(encode(worker)), worker);
  worker.tags.resize(kMaxWorkerTags + 1, "c");
  EXPECT_FALSE(check(worker));
}

TEST(TaskRecords, OnlySchedulesWithOptionsHaveTheSecondFormat) {
  const auto stored = [](const char* when, Overlap overlap) {
    const ScheduleRecord schedule{.timetable = Timetable::parse(when).value(), .overlap = overlap};
    EXPECT_EQ(decode_schedule(encode(schedule)), schedule);
    EXPECT_EQ(decode_schedule(encode(schedule))->timetable.text(), when);
    return encode(schedule);
  };
  EXPECT_EQ(stored("@midnight", Overlap::Allow), R"({"format":1,"when":"@midnight","last_ms":0})");
  EXPECT_EQ(stored("@daily", Overlap::Skip), R"({"format":2,"when":"@daily","last_ms":0,"overlap":"skip"})");
  EXPECT_EQ(stored("CRON_TZ=Japan @daily", Overlap::Allow),
            R"({"format":2,"when":"CRON_TZ=Japan @daily","last_ms":0})");
}

TEST(TaskRecords, RejectOtherFormatsAndValuesOutOfRange) {
  for (const char* bytes : {"", "[]", R"({"format":2,"state":"waiting"})", R"({"format":1,"state":"lost"})",
                            R"({"format":1,"state":"running"})", R"({"format":1,"state":"done","priority":1e30})",
                            R"({"format":1,"state":"done","timeout_ms":99999999999999999})"}) {
    EXPECT_FALSE(decode_record(bytes)) << bytes;
  }
}

TEST(TaskRecords, BackoffDoublesUpToAnHour) {
  const auto backoff = [](uint32_t attempts, milliseconds first) {
    const Record record{.policy = {.max_attempts = kMaxAttempts, .backoff = first}, .attempts = attempts};
    return milliseconds(attempt_failed(record, "", {}).not_before.ms);
  };
  EXPECT_EQ(backoff(1, seconds(3)), seconds(3));
  EXPECT_EQ(backoff(3, seconds(3)), seconds(12));
  EXPECT_EQ(backoff(999, milliseconds(1)), seconds(3600));
  EXPECT_EQ(backoff(999, seconds(5000)), seconds(5000));
}

TEST(TaskKeys, ParseOwnKeysAndNoOthers) {
  const Keys keys("/q");
  const std::string key = keys.assignment(kWorker, "a/b");
  EXPECT_EQ(key, "/q/state/assigned/0123456789abcdef/7a/a/b");
  EXPECT_EQ(keys.parse(key).id, "a/b");
  EXPECT_EQ(lease_of(keys.parse(key).worker), 0x7a);
  for (const char* foreign : {"/q/state/", "/q/state/tasks/", "/q/state/tasks/\n", "/q/state/workers/0123456789abcdef",
                              "/q/state/workers/0123456789abcdef/07a", "/q/state/assigned/x/1/a", "/q/data/a"}) {
    EXPECT_EQ(keys.parse(foreign).kind, ParsedKey::Kind::Foreign) << foreign;
  }
}

}  // namespace witan::tasks::records_test
