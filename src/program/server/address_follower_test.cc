#include "program/server/address_follower.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "foundation/env/testing/test_loop.h"
#include "program/settings/cluster_settings.h"

namespace witan::server {
namespace {

// The seed is in 10.0.0.0/8. Addresses in 172.17.0.0/16 are those of a local bridge.
class AddressFollowerTest : public ::testing::Test, private env::NameService {
 protected:
  void start(const std::vector<std::string>& addresses) {
    addresses_ = addresses;
    const std::vector<env::Address> seeds = {{"seed.test", 2380}};
    config::ConfigSources sources;
    sources.interfaces = [this] {
      std::vector<os::InterfaceAddress> all(addresses_.size());
      for (size_t i = 0; i < all.size(); ++i) all[i].address = addresses_[i];
      return all;
    };
    const auto choose = [=](const std::string& routed) { return config::choose_own_address(seeds, sources, routed); };
    follower_.emplace(
        AddressFollower::Parts{loop, *this, sources.interfaces, [this](const std::string&) { return route(); }, {}},
        config::OwnAddress{choose(has_dns ? route() : ""), seeds, choose, nullptr},
        [this](std::string host) { moved = std::move(host); });
    loop.run_for(seconds(60));
  }

  void change_to(const std::vector<std::string>& addresses) {
    addresses_ = addresses;
    follower_->on_change();
    loop.run_for(seconds(60));
  }

  env::testing::TestLoop loop;
  bool has_dns = true;
  int look_ups = 0;
  std::string moved;

 private:
  std::string route() const {
    for (const std::string& address : addresses_) {
      if (address.starts_with("10.")) return address;
    }
    return {};
  }

  void resolve(env::Loop& home, const std::string&, Function<void(std::vector<std::string>)> done) override {
    ++look_ups;
    if (has_dns) home.post([done = std::move(done)]() mutable { done({"10.0.0.1"}); });
  }

  std::vector<std::string> addresses_;
  std::optional<AddressFollower> follower_;
};

TEST_F(AddressFollowerTest, QuietNetworkCausesNoFurtherLookUps) {
  start({"10.0.0.2"});
  EXPECT_EQ(look_ups, 1);
}

TEST_F(AddressFollowerTest, GuessIsCorrectedWhenDnsReturns) {
  has_dns = false;
  start({"172.17.0.1"});
  change_to({"172.17.0.1", "10.0.0.2"});
  EXPECT_EQ(moved, "");
  has_dns = true;
  loop.run_for(seconds(13));
  EXPECT_EQ(moved, "10.0.0.2");
}

TEST_F(AddressFollowerTest, LossOfDnsAndAddressCausesNoMoveToABridge) {
  start({"10.0.0.2"});
  has_dns = false;
  change_to({"172.17.0.1", "10.0.0.2"});
  change_to({"172.17.0.1"});
  has_dns = true;
  change_to({"172.17.0.1", "10.0.0.2"});
  EXPECT_EQ(moved, "");
}

TEST_F(AddressFollowerTest, ReplacedAddressIsFollowedWithoutDns) {
  start({"10.0.0.2"});
  has_dns = false;
  change_to({});
  change_to({"10.0.0.3"});
  EXPECT_EQ(moved, "10.0.0.3");
}

TEST_F(AddressFollowerTest, AmbiguousAddressesWaitForDns) {
  has_dns = false;
  start({"172.17.0.1", "10.0.0.2"});
  EXPECT_EQ(moved, "");
  has_dns = true;
  loop.run_for(seconds(13));
  EXPECT_EQ(moved, "10.0.0.2");
}

}  // namespace
}  // namespace witan::server
