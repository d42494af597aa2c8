// The tools for the unit tests of applications: constructed tasks and transitions, and the secured server.
#include "witan/samples.h"

#include <chrono>
#include <cstdlib>
#include <stdexcept>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "witan/context.h"
#include "witan/testing.h"
#include "witan/witan.h"

namespace witan::samples_test {

using namespace std::chrono_literals;

class SamplesTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    ::setenv("WITAN_BIN", WITAN_BUILT_BIN, 0);  // NOLINT(concurrency-mt-unsafe): no test runs yet
  }
};

TEST_F(SamplesTest, TaskWithoutAServerIsHeldUntilItsRelease) {
  TaskAttempt task = testing::make_task({.id = "t", .data = "two books", .attempt = 2, .timeout = 10min});
  EXPECT_EQ(task.id() + task.data() + std::to_string(task.attempt()), "ttwo books2");
  EXPECT_TRUE(task.time_left() > 9min && task.time_left() <= 10min);
  EXPECT_GT(testing::make_task().fencing_token(), task.fencing_token());
  EXPECT_EQ(task.completion().commit().error().code, Code::Unavailable);
  EXPECT_FALSE(task.stop_token().stop_requested());
  testing::request_stop(task);
  EXPECT_TRUE(task.stop_token().stop_requested() && task.remaining() > 0s);
  task.release();
  EXPECT_EQ(task.remaining(), 0s);
}

TEST_F(SamplesTest, TransitionHasItsFieldsAndARole) {
  const Holder primary{
      .id = "db1", .storage = "s", .address = "", .state = "primary", .present = true, .primary = true};
  DataTransition up =
      testing::make_transition({.partition = 7, .origin = DataOrigin::Copy, .online_holders = {primary}});
  EXPECT_EQ(up.from() + up.to() + up.role().state() + std::to_string(up.partition()), "offlinereplicareplica7");
  EXPECT_EQ(*up.primary(), primary);
  EXPECT_GT(up.role().remaining(), 0s);
  testing::request_stop(up.role());
  EXPECT_TRUE(up.stop_token().stop_requested());
  EXPECT_EQ(testing::make_transition({.reason = TransitionReason::Lost}).role().remaining(), 0s);
}

TEST_F(SamplesTest, SamplesOfASessionCommitAndAreFenced) {
  const testing::Server server;
  const Client client(server.endpoint(), {.timeout = 30s});
  const Session session(client, 600s);
  const TaskAttempt task = testing::make_task(session, {.id = "t", .queue = "/q"}).value();
  EXPECT_TRUE(task.completion("sent").put("/receipt", "1").commit());
  EXPECT_FALSE(task.completion("again").put("/receipt", "2").commit());
  EXPECT_EQ(TaskQueue(client, "/q").get("t").value().result + client.get("/receipt").value().value, "sent1");
  EXPECT_EQ(testing::make_task(session, {.attempt = 0}).error().code, Code::Invalid);

  DataTransition up = testing::make_transition(session, {.to = "primary"}).value();
  EXPECT_TRUE(up.role().transaction().put("/owner", "me").commit());
  EXPECT_TRUE(client.erase(up.role().key()).value());
  EXPECT_TRUE(is_lost(up.role().transaction().put("/owner", "late").commit().error()));
}

TEST_F(SamplesTest, SecuredServerGivesOnlyTheGrantedRights) {
  testing::Server server({.secured = true});
  const Client shop = connect_with_context(server.grant("shop", {"--write", "/shop/", "--register", "shop"})).value();
  EXPECT_TRUE(shop.put("/shop/a", "1"));
  EXPECT_EQ(shop.put("/bank/a", "1").error().code, Code::Refused);
  server.restart();
  server.grant("shop", {"--write", "/bank/"});
  EXPECT_TRUE(shop.put("/bank/a", "1"));
  EXPECT_EQ(connect_with_context(server.admin_context()).value().get("/shop/a").value().value, "1");
  EXPECT_THAT([&] { server.grant("shop", {"--nonsense"}); },
              ::testing::ThrowsMessage<std::runtime_error>(::testing::HasSubstr("--nonsense")));
  EXPECT_THROW(server.grant("../shop", {"--write", "/a/"}), std::runtime_error);
  EXPECT_THROW(testing::Server().admin_context(), std::runtime_error);
}

}  // namespace witan::samples_test
