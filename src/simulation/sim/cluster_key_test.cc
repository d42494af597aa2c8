#include "simulation/sim/cluster_key.h"

#include <gtest/gtest.h>

#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "simulation/sim/system.h"

namespace witan::sim {
namespace {

// The accepting end of a connection, which ignores what it receives.
struct SilentCallee final : env::ConnectionHandler {
  void on_bytes(std::string_view /*bytes*/) override {}
  void on_closed(std::string_view /*reason*/) override { connection.reset(); }

  std::unique_ptr<env::Connection> connection;
};

// Seed 90000020: the timeout of connect() destroyed a TLS stream whose connection had ended in the same turn. The end
// was then reported to the attempt, which had been destroyed, too.
TEST(ClusterKey, ConnectionThatEndsDuringItsTimeoutIsReportedOnce) {
  Scheduler scheduler(Rng(1), true);
  Clock clock(scheduler);
  Pause pause;
  Loop loop(scheduler, clock, pause, Rng(2), Duration::zero());
  Network network(scheduler, Rng(7), {});
  const auto caller = network.at(1);
  const auto listening = network.at(2);
  const env::Address address{.host = Network::host_of(2), .port = 2380};
  std::vector<std::unique_ptr<SilentCallee>> callees;
  std::vector<env::AcceptTarget> targets;
  targets.push_back({.loop = &loop, .on_accept = [&](std::unique_ptr<env::Connection> connection) {
                       callees.push_back(std::make_unique<SilentCallee>());
                       callees.back()->connection = std::move(connection);
                       callees.back()->connection->start(*callees.back());
                     }});
  const auto listener = listening->listen(address, std::move(targets));
  ASSERT_TRUE(listener.has_value());
  const auto secure = with_cluster_key(*caller, KeyHolder::Members, nullptr);
  for (int i = 0; i < 20; ++i) {
    int answers = 0;
    secure->connect(loop, address, milliseconds(10), [&answers](const auto&) { ++answers; });
    scheduler.after(milliseconds(7), [&] {
      callees.back()->connection.reset();
      loop.block(milliseconds(10));  // so that the end and the timeout are due together
    });
    const Instant end = scheduler.now() + seconds(1);
    while (scheduler.step(end)) {
    }
    EXPECT_EQ(answers, 1);
  }
}

}  // namespace
}  // namespace witan::sim
