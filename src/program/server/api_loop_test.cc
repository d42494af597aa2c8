#include "program/server/api_loop.h"

#include <gtest/gtest.h>

#include <memory>
#include <utility>
#include <vector>

#include "core/node/testing/fake_client.h"
#include "foundation/env/testing/fake_socket.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::server {
namespace {

// Keeps its connections until the test ends them.
class FakeFrontEnd final : public api::FrontEnd {
 public:
  void accept(std::unique_ptr<env::Connection> connection) override { connections.push_back(std::move(connection)); }
  void stop(Task done) override { on_stopped = std::move(done); }
  void measure(env::MetricPage& page) override {
    constexpr env::Metric kOpen{"connections", env::MetricKind::Gauge, "Open connections."};
    page.add(kOpen, static_cast<double>(connections.size()));
  }

  std::vector<std::unique_ptr<env::Connection>> connections;
  Task on_stopped;
};

class ApiLoopTest : public ::testing::Test {
 protected:
  // Adds a front end and returns it with its target.
  std::pair<FakeFrontEnd*, env::AcceptTarget> add() {
    FakeFrontEnd* made = nullptr;
    env::AcceptTarget target =
        api_loop.add(std::make_unique<node::testing::FakeClient>(state), [&made](env::Loop&, node::Client&) {
          auto front_end = std::make_unique<FakeFrontEnd>();
          made = front_end.get();
          return front_end;
        });
    run();
    return {made, std::move(target)};
  }
  void run_api_loop() {
    loop.stop();
    loop.run();
  }
  void run() {
    run_api_loop();
    state.run_for(seconds(1));
  }
  static void connect(env::AcceptTarget& target) {
    target.on_accept(std::make_unique<env::testing::FakeSocket>(std::make_shared<env::testing::Wire>()));
  }

  env::testing::TestLoop state;  // carries the answers of the clients
  os::Loop loop{"test"};
  ApiLoop api_loop{loop};
};

TEST_F(ApiLoopTest, ConnectionsWaitForTheirFrontEndUntilTheLoopIsOpen) {
  auto [first, to_first] = add();
  auto [second, to_second] = add();
  connect(to_first);
  connect(to_first);
  connect(to_second);
  EXPECT_TRUE(first->connections.empty());
  api_loop.open();
  run();
  EXPECT_EQ(first->connections.size(), 2u);
  EXPECT_EQ(second->connections.size(), 1u);
  connect(to_second);
  EXPECT_EQ(second->connections.size(), 2u);
  env::MetricPage page;
  api_loop.measure(page);
  EXPECT_EQ(page.value("connections"), 4.0);
}

// 1. The thread of an API loop starts late, and asks the state for the users and rights. 2. The member is ready, and
// opens the loop. 3. A front end that served now would let every caller pass.
TEST_F(ApiLoopTest, ConnectionsWaitUntilTheStateHasAnsweredTheLoop) {
  auto [front_end, target] = add();
  connect(target);
  api_loop.open();
  run_api_loop();
  EXPECT_TRUE(front_end->connections.empty());
  run();
  EXPECT_EQ(front_end->connections.size(), 1u);
}

TEST_F(ApiLoopTest, StopWaitsForAllFrontEnds) {
  auto [first, to_first] = add();
  auto [second, to_second] = add();
  connect(to_first);
  bool stopped = false;
  api_loop.stop([&] { stopped = true; });
  run();
  first->on_stopped();
  EXPECT_FALSE(stopped);
  second->on_stopped();
  EXPECT_TRUE(stopped);
  api_loop.open();
  run();
  EXPECT_TRUE(first->connections.empty()) << "a connection that waited is closed";
}

TEST_F(ApiLoopTest, LoopWithoutFrontEndsStops) {
  bool stopped = false;
  api_loop.stop([&] { stopped = true; });
  run();
  EXPECT_TRUE(stopped);
}

}  // namespace
}  // namespace witan::server
