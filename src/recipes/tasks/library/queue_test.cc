// TaskQueue against a real server.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <future>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "witan/tasks.h"
#include "witan/testing.h"

namespace witan::task_queue_test {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

void wait_for_stop(const TaskAttempt& task) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait(lock, task.stop_token(), [] { return false; });
}

class LibraryTaskTest : public ::testing::Test {
 protected:
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread reads the environment
  static void SetUpTestSuite() { ::setenv("WITAN_BIN", WITAN_BUILT_BIN, 0); }

  std::jthread work(TaskHandler handler, WorkOptions options = {}) {
    return std::jthread(
        [this, handler = std::move(handler), options = std::move(options)](const std::stop_token& stop) {
          EXPECT_EQ(queue.work(stop, handler, options), Result<>());
        });
  }
  TaskInfo end_of(const std::string& id) { return queue.wait(id, 60s).value(); }

  testing::Server server;
  Client client{server.endpoint()};
  Session session{client};
  TaskQueue queue{session, "/q"};
};

TEST_F(LibraryTaskTest, HandlersThatThrowOrFailSpendAttempts) {
  const std::jthread worker = work([](TaskAttempt& task) -> Result<std::string> {
    if (task.id() == "invalid") return Error{Code::Invalid, "never"};
    if (task.id() == "large") return std::string(2 << 20, 'x');
    if (task.id() == "throws" || task.attempt() == 1) throw std::runtime_error("boom");
    return task.data() + "!";
  });
  for (const char* id : {"invalid", "large", "throws", "second"})
    queue.submit({.id = id, .data = "hi", .backoff = 1ms});
  EXPECT_EQ(queue.wait_all(60s), (TaskCounts{.done = 1, .failed = 3, .workers = 1}));
  EXPECT_EQ(end_of("second").result, "hi!");
  EXPECT_EQ(end_of("invalid").attempts, 1);
  EXPECT_EQ(end_of("throws").attempts, 3);
  EXPECT_EQ(end_of("throws").error, "the handler threw: boom");
  EXPECT_THAT(end_of("large").error, HasSubstr("the limit is 1048576"));
}

TEST_F(LibraryTaskTest, CompletionCommitsOwnWritesOrTheAttemptFails) {
  const std::jthread worker = work([](TaskAttempt& task) -> Result<std::string> {
    Transaction done = task.completion("result");
    if (task.attempt() == 1) done.if_exists("/absent");
    const Result<Revision> committed = done.put("/effect", std::to_string(task.attempt())).commit();
    EXPECT_EQ(committed.has_value(), task.attempt() == 2);
    EXPECT_FALSE(!committed && is_lost(committed.error()));
    return "ignored";
  });
  const std::string id = queue.submit({.backoff = 1ms})->id;
  EXPECT_EQ(end_of(id).result, "result");
  EXPECT_EQ(client.get("/effect")->value, "2");
}

TEST_F(LibraryTaskTest, CancelledAttemptIsLostAndCannotWrite) {
  std::promise<Result<Revision>> committed;
  const std::jthread worker = work([&](TaskAttempt& task) {
    Transaction done = task.completion();
    EXPECT_TRUE(queue.cancel(task.id()));
    wait_for_stop(task);
    EXPECT_EQ(task.remaining(), 0s);
    committed.set_value(done.put("/effect", "1").commit());
    return "";
  });
  queue.submit({.id = "a"});
  EXPECT_TRUE(is_lost(committed.get_future().get().error()));
  EXPECT_EQ(end_of("a").state, TaskState::Cancelled);
  EXPECT_FALSE(client.get("/effect"));
}

TEST_F(LibraryTaskTest, ReleaseAndStopSpendNoAttempt) {
  std::promise<void> second;
  Revision first_token = 0;
  std::jthread worker = work([&](TaskAttempt& task) -> Result<std::string> {
    EXPECT_EQ(task.attempt(), 1);
    if (first_token == 0) {
      first_token = task.fencing_token();
      task.release();
      return "dropped";
    }
    EXPECT_GT(task.fencing_token(), first_token);
    second.set_value();
    wait_for_stop(task);
    return Error{Code::Unavailable, "stopped"};
  });
  queue.submit({.id = "a", .max_attempts = 1});
  second.get_future().wait();
  worker = {};
  EXPECT_EQ(queue.get("a")->state, TaskState::Waiting);
  EXPECT_EQ(queue.get("a")->attempts, 0);
  EXPECT_TRUE(queue.list()->workers.empty());
  EXPECT_EQ(queue.wait("a", 1ms).error().code, Code::Timeout);
}

TEST_F(LibraryTaskTest, RuleSelectsWorkersAndItsFailureEndsTheWork) {
  const auto nothing = [](TaskAttempt&) { return ""; };
  const TaskRule by_id = [](const TaskInfo& task, const std::vector<WorkerInfo>& workers) -> std::optional<size_t> {
    for (size_t i = 0; i < workers.size(); ++i) {
      if (task.id.starts_with(workers[i].name)) return i;
    }
    return {};
  };
  {
    const std::jthread a = work(nothing, {.name = "a", .rule = by_id});
    const std::jthread b = work(nothing, {.capacity = 9, .name = "b", .rule = by_id});
    for (const char* id : {"a1", "b1", "a2", "a3"}) queue.submit({.id = id});
    for (const char* id : {"a1", "b1", "a2", "a3"}) EXPECT_EQ(end_of(id).worker, std::string(id, 1));
  }
  queue.submit({.id = "c"});
  const Result<> worked = queue.work({}, nothing, {.rule = [](auto&, auto&) { return 1; }});
  EXPECT_EQ(worked.error().message, "the rule returned the index 1 for the task c, which has 1 workers");
  EXPECT_EQ(queue.work({}, nothing, {.capacity = 0}).error().code, Code::Invalid);
}

TEST_F(LibraryTaskTest, CallbacksFollowTasksOverARestartOfTheServer) {
  ASSERT_TRUE(TaskQueue(client, "/q").submit({.id = "a", .delay = 200ms}));
  std::promise<Result<TaskInfo>> ended;
  std::promise<void> counted;
  const Watch one = queue.wait("a", [&](Result<TaskInfo> task) { ended.set_value(std::move(task)); });
  const Watch all = queue.observe([&](const Result<TaskCounts>& counts) {
    if (counts->done == 1 && counts->workers == 0) counted.set_value();
  });
  server.restart();
  std::jthread worker = work([](TaskAttempt&) { return "ok"; });
  EXPECT_EQ(ended.get_future().get()->result, "ok");
  worker = {};
  counted.get_future().wait();
  EXPECT_EQ(queue.wait("unknown", 60s).error().code, Code::NotFound);
}

TEST_F(LibraryTaskTest, BulkSubmissionReportsEachTask) {
  ASSERT_TRUE(queue.set_limit(2));
  EXPECT_EQ(queue.limit().value(), 2U);
  std::promise<std::vector<Result<SubmittedTask>>> answer;
  queue.submit_all({{.id = "a"}, {.id = "\n"}, {.after = {"a"}}, {.id = "a"}, {.id = "third"}},
                   [&](std::vector<Result<SubmittedTask>> all) { answer.set_value(std::move(all)); });
  const std::vector<Result<SubmittedTask>> results = answer.get_future().get();
  ASSERT_EQ(results.size(), 5U);
  EXPECT_FALSE(results[0].value().existed);
  EXPECT_EQ(results[1].error().code, Code::Invalid);
  EXPECT_TRUE(queue.get(results[2].value().id));
  EXPECT_TRUE(results[3].value().existed);
  EXPECT_EQ(results[4].error().code, Code::Exhausted);
  EXPECT_TRUE(queue.submit_all({}).empty());
}

TEST_F(LibraryTaskTest, ListedScheduleKeepsItsZoneWhenItIsSetAgain) {
  ASSERT_TRUE(queue.schedule({.name = "s", .cron = "@daily", .time_zone = "Asia/Tokyo"}));
  ASSERT_TRUE(queue.schedule(queue.list()->schedules.at(0)));
  const TaskScheduleInfo info = queue.schedules()->at(0);
  EXPECT_EQ(info.schedule.cron, "@daily");
  EXPECT_EQ(info.schedule.time_zone, "Asia/Tokyo");
}

TEST_F(LibraryTaskTest, ExtremeDurationsAreCut) {
  constexpr auto kMax = std::chrono::nanoseconds::max();
  ASSERT_TRUE(queue.submit({.id = "never", .delay = kMax}));
  ASSERT_TRUE(queue.submit({.id = "now", .delay = -kMax, .timeout = kMax, .backoff = kMax, .retention = kMax}));
  const std::jthread worker = work([](TaskAttempt&) { return ""; }, {.grace = kMax});
  EXPECT_EQ(end_of("now").state, TaskState::Done);
  EXPECT_EQ(queue.get("never")->state, TaskState::Waiting);
  EXPECT_EQ(queue.submit({.timeout = 0s}).error().code, Code::Invalid);
  EXPECT_EQ(queue.schedule({.name = "s", .every = 1500ms}).error().code, Code::Invalid);
}

}  // namespace witan::task_queue_test
