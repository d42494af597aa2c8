#include "api/agent/link.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <list>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/env/testing/test_loop.h"
#include "foundation/env/testing/test_network.h"

namespace witan::agent::link_test {

// A request with this text is lost on its way, like a packet that exceeds the MTU.
constexpr std::string_view kLost = "/lost";

// Answers each request with the status 200, unless its host is frozen.
struct MemberEnd final : env::ConnectionHandler {
  MemberEnd(std::unique_ptr<env::Connection> made, std::string own, const std::set<std::string>& hosts)
      : connection(std::move(made)), host(std::move(own)), frozen(hosts) {
    connection->start(*this);
  }
  void on_bytes(std::string_view bytes) override {
    if (frozen.contains(host) || bytes.contains(kLost)) return;
    connection->write(Chain(Blob("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")));
  }
  void on_closed(std::string_view) override {}

  std::unique_ptr<env::Connection> connection;
  const std::string host;
  const std::set<std::string>& frozen;
};

// The name "cluster" leads to the first member that is not frozen, as after a race of handshakes.
struct NamedNetwork final : env::Network {
  NamedNetwork(env::Network& network, const std::set<std::string>& hosts) : below(network), frozen(hosts) {}

  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                std::vector<env::AcceptTarget> targets) override {
    return below.listen(address, std::move(targets));
  }
  void connect(env::Loop& loop, const env::Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<env::Connection>>)> done) override {
    const env::Address sound{frozen.contains("10.0.0.1") ? "10.0.0.2" : "10.0.0.1", address.port};
    below.connect(loop, address.host == "cluster" ? sound : address, timeout, std::move(done));
  }

  env::Network& below;
  const std::set<std::string>& frozen;
};

class AgentLinkTest : public ::testing::Test {
 protected:
  void start(size_t members, bool by_name = false) {
    std::vector<env::Address> seeds;
    for (size_t i = 1; i <= members; ++i) {
      const env::Address address = seeds.emplace_back(env::Address{"10.0.0." + std::to_string(i), 2379});
      std::vector<env::AcceptTarget> targets;
      targets.push_back(
          {&loop_, [this, address](auto made) { ends_.emplace_back(std::move(made), address.host, frozen_); }});
      listeners_.push_back(*network_.listen(address, std::move(targets)));
    }
    if (by_name) seeds = {{"cluster", 2379}};
    link_.emplace(loop_, named_, Link::Options{.seeds = seeds, .node = "a1"}, [this] { probe(); }, Logger());
    probe();
    ASSERT_TRUE(loop_.run_until([this] { return link_->has_leader(); }));
  }
  // Searches as Presence does.
  void probe() {
    if (std::exchange(is_probing_, true)) return;
    link_->probe(link_->encode("PUT", "/report"), [this](const auto&) {
      is_probing_ = false;
      if (!link_->has_leader()) loop_.call_at(loop_.now() + link_->search_pause(), [this] { probe(); });
    });
  }
  Result<wire::Http1Answer> write(std::string_view path = "/v1/kv/a") {
    std::optional<Result<wire::Http1Answer>> result;
    const auto request = link_->send({.bytes = [&] { return link_->encode("PUT", path); }},
                                     [&](Result<wire::Http1Answer> answer) { result = std::move(answer); });
    EXPECT_TRUE(loop_.run_until([&] { return result.has_value(); }));
    return std::move(*result);
  }

  env::testing::TestLoop loop_;
  env::testing::TestNetwork network_{loop_, 1};
  std::set<std::string> frozen_;
  NamedNetwork named_{network_, frozen_};
  std::list<MemberEnd> ends_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
  std::optional<Link> link_;
  bool is_probing_ = false;
};

TEST_F(AgentLinkTest, WriteAtAFrozenMemberEndsWhenAnotherMemberServes) {
  start(3);
  frozen_ = {link_->member_host()};
  const Instant fault = loop_.now();
  const Result<wire::Http1Answer> lost = write();
  ASSERT_FALSE(lost);
  EXPECT_THAT(lost.error().message, ::testing::HasSubstr("may have been applied"));
  EXPECT_TRUE(write());
  EXPECT_LT(loop_.now() - fault, milliseconds(3100));
}

TEST_F(AgentLinkTest, RequestsLeaveAFrozenMemberWhenItsNameLeadsAProbeToAnotherOne) {
  start(2, true);
  // Two requests at once leave two idle connections, so that the probe needs a new one.
  const auto earlier = link_->send({.bytes = [this] { return link_->encode("GET", "/"); }}, [](const auto&) {});
  ASSERT_TRUE(write());
  frozen_ = {"10.0.0.1"};
  const Instant fault = loop_.now();
  bool is_read = false;
  const auto query =
      link_->send({.bytes = [this] { return link_->encode("GET", "/"); }, .repeatable = true, .wait = seconds(300)},
                  [&](const auto& answer) { is_read = answer.has_value(); });
  EXPECT_FALSE(write());
  EXPECT_TRUE(write());
  EXPECT_TRUE(is_read);
  EXPECT_LT(loop_.now() - fault, seconds(2));
}

TEST_F(AgentLinkTest, SecondFrozenMemberDelaysTheSearchByOneSecond) {
  start(5);
  const int next = (link_->member_host().back() - '0') % 5 + 1;
  frozen_ = {link_->member_host(), "10.0.0." + std::to_string(next)};
  const Instant fault = loop_.now();
  EXPECT_FALSE(write());
  EXPECT_TRUE(write());
  EXPECT_LT(loop_.now() - fault, milliseconds(4100));
}

TEST_F(AgentLinkTest, MemberThatAnswersProbesIsLeftWhenARequestTimesOutThere) {
  start(3);
  const std::string first = link_->member_host();
  EXPECT_FALSE(write(kLost));
  EXPECT_TRUE(write());
  EXPECT_NE(link_->member_host(), first);
}

TEST_F(AgentLinkTest, WriteKeepsWaitingAtAMemberThatReturns) {
  start(1);
  frozen_ = {link_->member_host()};
  const Instant fault = loop_.now();
  loop_.call_at(fault + seconds(4), [this] { frozen_.clear(); });
  EXPECT_FALSE(write());
  EXPECT_TRUE(link_->has_leader());
  EXPECT_EQ(loop_.now() - fault, api::consul::answer_timeout({}));
}

}  // namespace witan::agent::link_test
