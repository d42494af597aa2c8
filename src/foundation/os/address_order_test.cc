// The failures are those of the whole process, so each test has ports of its own.
#include "foundation/os/address_order.h"

#include <gtest/gtest.h>

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "foundation/os/loop.h"
#include "foundation/os/network.h"
#include "foundation/os/tls_network.h"

namespace witan::os::address_order_test {

std::string attempt_at(uint16_t port, std::vector<std::string> hosts = {"10.0.0.1", "10.0.0.2", "10.0.0.3"}) {
  sort_for_connecting(hosts, port);
  note_attempt(env::Address{hosts.front(), port}.text());
  return hosts.front();
}

std::map<std::string, int> count_attempts(uint16_t port, int attempts) {
  std::map<std::string, int> counts;
  for (int i = 0; i < attempts; ++i) ++counts[attempt_at(port)];
  return counts;
}

TEST(AddressOrder, FirstAddressIsRandomWithinThePreferredProtocol) {
  std::set<std::string> firsts;
  for (uint16_t port = 100; port < 200; ++port) firsts.insert(attempt_at(port, {"10.0.0.1", "fd00::1", "10.0.0.2"}));
  EXPECT_EQ(firsts, (std::set<std::string>{"10.0.0.1", "10.0.0.2"}));
}

TEST(AddressOrder, SoundAddressesShareTheAttemptsEvenly) {
  using Counts = std::map<std::string, int>;
  EXPECT_EQ(count_attempts(1, 12), (Counts{{"10.0.0.1", 4}, {"10.0.0.2", 4}, {"10.0.0.3", 4}}));
  failed_addresses().add("10.0.0.2:1");
  EXPECT_EQ(count_attempts(1, 12), (Counts{{"10.0.0.1", 6}, {"10.0.0.3", 6}}));
}

TEST(AddressOrder, OnlyAddressWithoutAFailureIsNotRepeatedBecauseItMayBeUseless) {
  failed_addresses().add("10.0.0.1:2");
  failed_addresses().add("10.0.0.2:2");
  EXPECT_EQ(count_attempts(2, 4), (std::map<std::string, int>{{"10.0.0.1", 1}, {"10.0.0.2", 1}, {"10.0.0.3", 2}}));
}

TEST(AddressOrder, ClientsThatStayWithTheirMachinesDoNotSendAnotherOneBackToItsUselessMachine) {
  Network plain(
      {.look_up = [](const std::string&) { return std::vector<std::string>{"127.0.0.1", "127.0.0.2", "127.0.0.3"}; }});
  Loop loop("test");
  std::vector<std::unique_ptr<env::Listener>> listeners;
  uint16_t port = 0;
  for (const char* const host : {"127.0.0.1", "127.0.0.2", "127.0.0.3"}) {
    std::vector<env::AcceptTarget> targets;
    targets.push_back({&loop, [](const auto&) {}});
    listeners.push_back(plain.listen({host, port}, std::move(targets)).value());
    port = listeners.back()->local().port;
  }
  const auto host_reached = [&](const std::string& preferred) {
    std::string host;
    loop.post([&] {
      plain.connect(loop, {"cluster", port, preferred}, seconds(20), [&](const auto& made) {
        host = env::parse_address(made.value()->peer().remote)->host;
        loop.stop();
      });
    });
    loop.run();
    return host;
  };
  const std::string useless = host_reached("");
  for (const auto& listener : listeners) {
    const std::string host = listener->local().host;
    if (host == useless) continue;
    EXPECT_EQ(host_reached(host), host);
  }
  EXPECT_NE(host_reached(""), useless);
}

TEST(AddressOrder, HandshakeThatHangsIsRacedAndItsAddressIsAvoided) {
  const std::vector<std::string> hosts = {"127.0.0.1", "127.0.0.2", "127.0.0.3"};
  Network plain({.look_up = [hosts](const std::string&) { return std::vector(hosts); }});
  TlsNetwork secure(plain, parse_cluster_keys(make_cluster_key()).value(), {});
  Loop loop("test");
  std::map<std::string, std::list<std::unique_ptr<env::Connection>>> accepted;
  std::vector<std::unique_ptr<env::Listener>> listeners;
  uint16_t port = 0;
  for (const std::string& host : hosts) {
    std::vector<env::AcceptTarget> targets;
    targets.push_back({&loop, [&accepted, host](auto made) { accepted[host].push_back(std::move(made)); }});
    env::Network& network = host == hosts[0] ? static_cast<env::Network&>(plain) : secure;  // the first never answers
    listeners.push_back(network.listen({host, port}, std::move(targets)).value());
    port = listeners.back()->local().port;
  }
  for (int i = 0; i < 9; ++i) {
    std::optional<Result<std::unique_ptr<env::Connection>>> made;
    loop.post([&] {
      secure.connect(loop, {"cluster", port}, seconds(20), [&](auto result) {
        made = std::move(result);
        loop.stop();
      });
    });
    loop.run();
    ASSERT_TRUE(*made) << made->error().message;
  }
  EXPECT_EQ(accepted[hosts[0]].size(), 1);
}

}  // namespace witan::os::address_order_test
