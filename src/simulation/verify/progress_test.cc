#include "simulation/verify/progress.h"

#include <gtest/gtest.h>

#include "simulation/verify/testing/helpers.h"

namespace witan::verify {
namespace {

// A fault lasts from 100 to 200 ms. The writer succeeds every 10 ms, and the follower sees each number 5 ms later.
ProgressHistory steady_progress() {
  ProgressHistory history{.begin = at_ms(100), .settled_by = at_ms(150), .end = at_ms(200), .clients = {}};
  ClientProgress& client = history.clients.emplace_back("client", milliseconds(30), milliseconds(30));
  for (int64_t ms = 50; ms < 200; ms += 10) {
    client.acknowledged.push_back({at_ms(ms), ms});
    client.seen.push_back({at_ms(ms + 5), ms});
  }
  return history;
}

void drop_numbers(std::vector<NumberAt>& numbers, int64_t first, int64_t last) {
  std::erase_if(numbers, [&](const NumberAt& one) { return one.number >= first && one.number <= last; });
}

TEST(ProgressChecker, AcceptsAPauseUpToTheLimitAndAnEarlyElection) {
  ProgressHistory history = steady_progress();
  drop_numbers(history.clients[0].acknowledged, 110, 120);
  history.elections = {at_ms(120), at_ms(201)};
  EXPECT_TRUE(check_progress(history).empty());
  EXPECT_EQ(longest_pause(history.clients[0], history.begin, history.end), milliseconds(30));
}

TEST(ProgressChecker, RejectsALongerPause) {
  ProgressHistory history = steady_progress();
  drop_numbers(history.clients[0].acknowledged, 110, 130);
  EXPECT_EQ(broken(check_progress(history)), Rules{"pause"});
}

TEST(ProgressChecker, RejectsAPauseThatLastsToTheEnd) {
  ProgressHistory history = steady_progress();
  drop_numbers(history.clients[0].acknowledged, 170, 200);
  EXPECT_EQ(broken(check_progress(history)), Rules{"pause"});
}

TEST(ProgressChecker, RejectsALostSession) {
  ProgressHistory history = steady_progress();
  history.clients[0].session_lost = at_ms(130);
  EXPECT_EQ(broken(check_progress(history)), Rules{"session"});
}

TEST(ProgressChecker, AFollowerMaySkipNumbersButNotLagForLong) {
  ProgressHistory history = steady_progress();
  drop_numbers(history.clients[0].seen, 110, 120);
  EXPECT_TRUE(check_progress(history).empty());
  drop_numbers(history.clients[0].seen, 130, 130);
  EXPECT_EQ(broken(check_progress(history)), Rules{"stale"});
}

TEST(ProgressChecker, RejectsAFollowerThatHasStopped) {
  ProgressHistory history = steady_progress();
  drop_numbers(history.clients[0].seen, 160, 200);
  EXPECT_EQ(broken(check_progress(history)), Rules{"stale"});
}

TEST(ProgressChecker, RejectsALateElection) {
  ProgressHistory history = steady_progress();
  history.elections = {at_ms(160)};
  EXPECT_EQ(broken(check_progress(history)), Rules{"settles"});
  history.late_elections = 1;
  EXPECT_EQ(broken(check_progress(history)), Rules{});
  history.elections.push_back(at_ms(170));
  EXPECT_EQ(broken(check_progress(history)), Rules{"settles"});
}

}  // namespace
}  // namespace witan::verify
