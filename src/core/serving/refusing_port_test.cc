#include "core/serving/refusing_port.h"

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "foundation/env/testing/test_loop.h"
#include "foundation/env/testing/test_network.h"

namespace witan::api {
namespace {

class RefusingPortTest : public ::testing::Test {
 protected:
  env::Address listen_at(const char* host) {
    std::vector<env::AcceptTarget> targets;
    targets.push_back({&loop_, [this](std::unique_ptr<env::Connection> /*connection*/) { ++accepted_; }});
    return port_.listen(network_, {host, 0}, SharedTargets(std::move(targets))).value();
  }
  bool accepts(const env::Address& address) {
    loop_.run();
    const int before = accepted_;
    network_.connect(loop_, address, seconds(1), [](const auto& /*connection*/) {});
    loop_.run_for(milliseconds(1));
    return accepted_ > before;
  }

  env::testing::TestLoop loop_;
  env::testing::TestNetwork network_{loop_, 1};
  RefusingPort port_{loop_, Logger()};
  int accepted_ = 0;
  const env::Address address_ = listen_at("10.0.0.1");
};

TEST_F(RefusingPortTest, RefusesOnceInAnEpisodeForLessThanThreeSeconds) {
  const Instant episode = loop_.now();
  port_.refuse(episode);
  loop_.run_for(seconds(2));
  port_.refuse(episode);
  EXPECT_FALSE(accepts(address_));
  loop_.run_for(milliseconds(900));
  EXPECT_TRUE(accepts(address_));
  loop_.run_for(seconds(60));
  port_.refuse(episode);
  EXPECT_TRUE(accepts(address_));
  port_.refuse(loop_.now());
  EXPECT_FALSE(accepts(address_));
}

TEST_F(RefusingPortTest, EndsWithTheEpisodeAndSparesAnEpisodeThatFollowsSoon) {
  port_.refuse(loop_.now());
  EXPECT_FALSE(accepts(address_));
  port_.admit();
  EXPECT_TRUE(accepts(address_));
  loop_.run_for(seconds(10));
  port_.refuse(loop_.now());
  EXPECT_TRUE(accepts(address_));
}

TEST_F(RefusingPortTest, LoopbackNeverRefuses) {
  const env::Address local = listen_at("127.0.0.1");
  port_.refuse(loop_.now());
  EXPECT_TRUE(accepts(local));
}

TEST_F(RefusingPortTest, ListensAgainAfterAnotherProgramHasLeftTheAddress) {
  port_.refuse(loop_.now());
  loop_.run();
  std::vector<env::AcceptTarget> targets;
  targets.push_back({&loop_, [](std::unique_ptr<env::Connection> /*connection*/) {}});
  auto other = network_.listen(address_, std::move(targets));
  loop_.run_for(seconds(10));
  other->reset();
  loop_.run_for(seconds(1));
  EXPECT_TRUE(accepts(address_));
}

TEST_F(RefusingPortTest, StaysClosedAfterClose) {
  port_.refuse(loop_.now());
  loop_.run();
  port_.close();
  port_.admit();
  loop_.run_for(seconds(10));
  EXPECT_FALSE(accepts(address_));
}

}  // namespace
}  // namespace witan::api
