#include <optional>
#include <string>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/console/testing/test_console.h"
#include "foundation/wire/json.h"

namespace witan::console::application_metrics_test {

class ApplicationMetricsTest : public ::testing::Test, public testing::TestConsole {
 protected:
  void put_task(std::string_view queue, int id, std::string_view state, size_t padding = 0) {
    put(fmt::format("{}/state/tasks/{}", queue, id),
        fmt::format(R"({{"format":1,"state":"{}","error":"{}"}})", state, std::string(padding, 'x')));
  }
  // Scrapes, and then lets a second pass.
  std::optional<double> failed_tasks() {
    env::MetricPage page;
    console.measure(page);
    loop.run_for(seconds(1));
    return page.value("witan_tasks", R"(state="failed")");
  }
};

TEST_F(ApplicationMetricsTest, ScrapesWithinThePauseShareOneCount) {
  EXPECT_EQ(failed_tasks(), std::nullopt);
  put_task("/q", 1, "failed");
  for (int scrape = 0; scrape < 3; ++scrape) EXPECT_EQ(failed_tasks(), 0);
  loop.run_for(seconds(5));
  EXPECT_EQ(failed_tasks(), 0);
  EXPECT_EQ(failed_tasks(), 1);
}

TEST_F(ApplicationMetricsTest, OutdatedFiguresAreWithheld) {
  failed_tasks();
  put_task("/q", 1, "failed");
  loop.run_for(seconds(3600));
  EXPECT_EQ(failed_tasks(), std::nullopt);
  EXPECT_EQ(failed_tasks(), 1);
}

TEST_F(ApplicationMetricsTest, EachTaskCountsOnceOverManySlices) {
  for (int queue = 0; queue < 1100; ++queue) put_task(fmt::format("/q{}", queue), 1, "failed", 1000);
  failed_tasks();
  EXPECT_EQ(failed_tasks(), 1100);
}

TEST_F(ApplicationMetricsTest, FailingQueueIsListedBeforeHundredsOfHealthyQueues) {
  for (int queue = 0; queue < 200; ++queue) put_task(fmt::format("/a{}", queue), 1, "done");
  put_task("/z", 1, "failed");
  const wire::JsonDocument all(call("recipes", R"({"kind":"queues"})").body);
  EXPECT_THAT(all.root()["found"].items().at(0)["problems"].texts(), ::testing::ElementsAre("1 failed task"));
  const wire::JsonDocument failing(call("recipes", R"({"kind":"failing"})").body);
  EXPECT_EQ(failing.root()["found"].items().size(), 1U);
}

}  // namespace witan::console::application_metrics_test
