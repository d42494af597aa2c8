#include "core/node/state/request_times.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "foundation/env/testing/test_loop.h"

namespace witan::node {
namespace request_times_test {

class RequestTimesTest : public ::testing::Test, private LogSink {
 protected:
  RequestTimesTest() { times.set_has_leader(true); }

  void pass(int ms) { loop.run_for(milliseconds(ms)); }
  // Takes a write through its phases. `wait` runs between its arrival and its commit.
  void write(int queue_ms, Task wait, int apply_ms) {
    const Instant sent = loop.now();
    pass(queue_ms);
    const Arrival arrival{sent, loop.now()};
    wait();
    times.on_committed(index + 1, index);
    pass(apply_ms);
    index = index + 1;
    times.write_applied(arrival, index, store::Put{.key = "/a\n"});
  }
  std::vector<std::string> phases() const {
    env::MetricPage page;
    times.measure(page);
    std::vector<std::string> out;
    out.reserve(page.activity.slow.size());
    for (const env::SlowRequest& slow : page.activity.slow) {
      out.push_back(std::string(slow.phase) + ' ' + std::to_string(slow.phase_took / milliseconds(1)));
    }
    return out;
  }

  env::testing::TestLoop loop;
  RequestTimes times{loop, milliseconds(100), Logger(this, "node")};
  raft::Index index;
  std::vector<std::string> lines;

 private:
  bool enabled(LogLevel /*level*/) const override { return true; }
  void write(LogLevel /*level*/, std::string_view /*module*/, std::string_view message) override {
    lines.emplace_back(message);
  }
};

TEST_F(RequestTimesTest, SlowRequestNamesItsLongestPhase) {
  write(30, [&] { pass(30); }, 39);
  write(90, [&] { pass(10); }, 10);
  write(10, [&] { pass(91); }, 10);
  write(10, [&] { pass(10); }, 92);
  const auto slow_disk = [&] {
    pass(100);
    times.on_slow_write(loop.now() - milliseconds(93), loop.now());
  };
  write(0, slow_disk, 0);
  const auto election = [&] {
    times.set_has_leader(false);
    pass(94);
    times.set_has_leader(true);
    pass(10);
  };
  write(0, election, 0);
  const Arrival arrival{loop.now(), loop.now()};
  pass(105);
  times.read_ended(arrival, loop.now() - milliseconds(95), {});
  EXPECT_THAT(phases(),
              ::testing::ElementsAre("queue 90", "quorum 91", "apply 92", "disk 93", "election 94", "scan 95"));
}

TEST_F(RequestTimesTest, LogHasOneLineASecondAndCountsTheOthers) {
  for (int count = 0; count < 3; ++count) write(0, [&] { pass(500); }, 0);
  EXPECT_THAT(
      lines,
      ::testing::ElementsAre(
          R"(slow request: 500 ms, 500 ms of them in the phase quorum: write of /a\n)",
          R"(slow request: 500 ms, 500 ms of them in the phase quorum (1 more since the last line): write of /a\n)"));
}

}  // namespace request_times_test
}  // namespace witan::node
