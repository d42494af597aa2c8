// The mistakes for which empty servers wait. server/founding/search_test.cc and the simulator run whole foundings.
#include "core/node/founding/verdict.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include <fmt/format.h>

namespace witan::node::founding::verdict_test {

using ::testing::HasSubstr;

// Three empty servers with one cluster file, as the first of them sees them.
struct FoundingVerdict : ::testing::Test {
  FoundingVerdict() {
    for (int number = 1; number <= 3; ++number) {
      const std::string address = fmt::format("10.0.0.{}:2380", number);
      round[address] = ServerReport{.self = {address, fmt::format("n{}", number), fmt::format("uuid{}", number)},
                                    .expect = 3,
                                    .clock = WallTime{1'800'000'000'000}};
      known.seeds.insert(address);
    }
  }
  ServerReport& server(int number) { return *round.at(fmt::format("10.0.0.{}:2380", number)); }
  Verdict judged() {
    known.own = server(1);
    return judge(known, round);
  }

  Round round;
  BootstrapState known{.has_cluster_file = true};
};

TEST_F(FoundingVerdict, OnlyTheServerWhoseClockDiffersFromAllOthersWaits) {
  server(2).clock.ms += 3'600'000;
  EXPECT_EQ(judged().founders.size(), 3U);
  server(3).clock = server(2).clock;
  EXPECT_TRUE(judged().founders.empty());
  EXPECT_THAT(judged().reason, HasSubstr("60 minutes behind"));
}

TEST_F(FoundingVerdict, FoundersWithOneNameAreNamed) {
  server(3).self.name = "n2";
  EXPECT_TRUE(judged().founders.empty());
  EXPECT_THAT(judged().reason, HasSubstr(R"(10.0.0.2:2380 and 10.0.0.3:2380 both have the name "n2")"));
}

TEST_F(FoundingVerdict, PromiseOutlastsAChangedExpectation) {
  known.has_cluster_file = false;
  known.promised.assign(known.seeds.begin(), known.seeds.end());
  for (int number = 1; number <= 3; ++number) server(number).expect = 2;
  EXPECT_EQ(judged().step, Verdict::Step::Wait);
  EXPECT_THAT(judged().reason, HasSubstr("set bootstrap_expect to 3"));
}

}  // namespace witan::node::founding::verdict_test
