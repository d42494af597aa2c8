// Tests of limits, of the cache and of connections. tests/consul/test_consul_dns.py checks the records with real
// clients.
#include "services/dns/server.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include <fmt/format.h>

#include "core/node/testing/fake_client.h"
#include "foundation/env/testing/fake_socket.h"
#include "services/discovery/live_view.h"

namespace witan::dns {
namespace {

class DnsTest : public ::testing::Test {
 protected:
  using Type = wire::DnsType;

  static std::string u16(size_t value) { return {static_cast<char>(value >> 8), static_cast<char>(value)}; }
  static size_t u16_at(std::string_view bytes, size_t at) {
    return size_t{static_cast<uint8_t>(bytes.at(at))} << 8 | static_cast<uint8_t>(bytes.at(at + 1));
  }
  static wire::DnsCode code(std::string_view response) { return static_cast<wire::DnsCode>(response.at(3) & 0xf); }
  static bool truncated(std::string_view response) { return (response.at(2) & 2) != 0; }
  static size_t answers(std::string_view response) { return u16_at(response, 6); }
  static std::string framed(const std::string& message) { return u16(message.size()) + message; }
  static std::string query(Type type, size_t edns = 0, std::string_view name = "web.service.consul") {
    const std::string opt = '\0' + u16(41) + u16(edns) + std::string(6, '\0');
    return u16(7) + u16(0) + u16(1) + u16(0) + u16(0) + u16(edns == 0 ? 0 : 1) + wire::DnsName::parse(name)->bytes +
           u16(static_cast<size_t>(type)) + u16(1) + (edns == 0 ? "" : opt);
  }

  void put(std::string_view key, std::string_view value) {
    client.apply(store::Put{.key = key, .value = value});
    loop.run();
  }
  void add_instances(int count) {
    for (int i = 0; i < count; ++i) {
      put(fmt::format("/witan/services/web/n/{}", i), fmt::format(R"({{"address": "10.0.{}.{}"}})", i / 256, i % 256));
    }
  }
  std::shared_ptr<env::testing::Wire> connect() {
    auto link = std::make_shared<env::testing::Wire>();
    server.accept(std::make_unique<env::testing::FakeSocket>(link));
    return link;
  }
  std::string over_tcp(const std::string& message) {
    const auto link = connect();
    link->handler->on_bytes(framed(message));
    return link->to_client.flatten().substr(2);
  }
  std::string over_udp(const std::string& message) {
    return resolver.answer(message, DnsTransport::Udp, &live.view().catalog(), {});
  }

  node::testing::TestLoop loop;
  node::testing::FakeClient client{loop};
  discovery::Options options;
  discovery::LiveView live{loop, client, options};
  struct FromView final : Answerer, discovery::ViewObserver {
    explicit FromView(DnsTest& owner) : test(owner) { test.live.add(*this); }
    void on_topics(const std::set<std::string>& changed) override {
      for (const std::string& topic : changed) cache.invalidate(topic);
    }
    void on_replaced() override { cache.clear(); }
    std::string answer(std::string_view message, DnsTransport transport, Function<Deferred()>) override {
      const discovery::View& view = test.live.view();
      return cache.answer(message, transport, view.ready() ? &view.catalog() : nullptr, {});
    }
    DnsTest& test;
    DnsResolver cache{test.options, Rng(1)};
  } answerer{*this};
  DnsServer server{loop, answerer};
  DnsResolver resolver{options, Rng(2)};
};

TEST_F(DnsTest, NamesAboveAServiceExistWithoutRecords) {
  for (const char* name : {"consul", "dc1.consul", "service.consul", "node.dc1.consul", "_tcp.service.consul"}) {
    EXPECT_EQ(code(over_udp(query(Type::A, 0, name))), wire::DnsCode::NoError) << name;
  }
  for (const char* name : {"dc2.consul", "service.dc2.consul", "web.service.consul"}) {
    EXPECT_EQ(code(over_udp(query(Type::A, 0, name))), wire::DnsCode::NxDomain) << name;
  }
}

TEST_F(DnsTest, AnswerIsServfailBeforeTheFirstView) {
  EXPECT_EQ(code(over_tcp(query(Type::A))), wire::DnsCode::ServFail);
  loop.run();
  EXPECT_EQ(code(over_tcp(query(Type::A))), wire::DnsCode::NxDomain);
}

TEST_F(DnsTest, CachedRecordsFollowChecksAndRebuiltViews) {
  add_instances(2);
  EXPECT_EQ(answers(over_tcp(query(Type::A))), 2u);
  put("/witan/checks/n/a", R"({"service_id": "0"})");
  EXPECT_EQ(answers(over_tcp(query(Type::A))), 1u);
  client.begin_gap();
  put("/witan/checks/n/b", "{}");
  client.end_gap();
  loop.run();
  EXPECT_EQ(code(over_tcp(query(Type::A))), wire::DnsCode::NxDomain);
}

// Consul #9945
TEST_F(DnsTest, UdpAnswerFillsButNeverExceedsTheBuffer) {
  add_instances(100);
  for (size_t size = 521; size < 1300; ++size) {
    const std::string response = over_udp(query(Type::Srv, size));
    ASSERT_LE(response.size(), size - 8);
    ASSERT_GT(response.size(), size - 8 - 60);
    ASSERT_EQ(u16_at(response, 10), answers(response) + 1);  // an address for each answer, and OPT
  }
}

// Consul #3850
TEST_F(DnsTest, TcpAnswerFitsIntoOneMessage) {
  add_instances(1100);
  EXPECT_EQ(answers(over_tcp(query(Type::A))), 1100u);
  EXPECT_LE(over_tcp(query(Type::Srv)).size(), 65523u);
  EXPECT_GT(over_tcp(query(Type::Srv)).size(), 65400u);
}

TEST_F(DnsTest, TruncationFlagNeedsTheOptionUnlessNothingFits) {
  add_instances(4);
  put("/witan/nodes/big", fmt::format(R"({{"meta": {{"a": "{:600}"}}}})", 1));
  EXPECT_TRUE(truncated(over_udp(query(Type::Txt, 0, "big.node.consul"))));
  EXPECT_EQ(answers(over_udp(query(Type::A))), 3u);
  EXPECT_FALSE(truncated(over_udp(query(Type::A))));
  options.dns.enable_truncate = true;
  EXPECT_TRUE(truncated(over_udp(query(Type::A))));
  EXPECT_FALSE(truncated(over_udp(query(Type::A, 1232))));
}

TEST_F(DnsTest, InstancesAreChosenUniformly) {
  add_instances(10);
  options.dns.a_record_limit = 1;
  std::map<std::string, int> counts;
  for (int i = 0; i < 5000; ++i) ++counts[over_udp(query(Type::A))];
  EXPECT_EQ(counts.size(), 10u);
  for (const auto& [response, count] : counts) EXPECT_NEAR(count, 500, 100);
}

TEST_F(DnsTest, EveryPrefixOfAQueryIsRejected) {
  const std::string whole = query(Type::A, 1232);
  for (size_t size = 0; size < whole.size(); ++size) {
    const std::string response = over_udp(whole.substr(0, size));
    EXPECT_TRUE(size < 12 ? response.empty() : code(response) == wire::DnsCode::FormErr) << size;
  }
}

TEST_F(DnsTest, SlowReaderGetsAllAnswersWithBoundedMemory) {
  add_instances(200);
  std::string queries;
  for (int i = 0; i < 200; ++i) queries += framed(query(Type::A));
  const auto link = connect();
  link->handler->on_bytes(queries);
  EXPECT_TRUE(link->paused);
  EXPECT_TRUE(link->handler->on_input_ended());
  size_t received = 0;
  for (int round = 0; round < 10; ++round) {
    loop.run();
    EXPECT_LT(link->to_client.size(), 140'000u);
    received += link->to_client.size();
    link->to_client.clear();
    link->handler->on_drained();
  }
  EXPECT_EQ(received, 200 * framed(over_tcp(query(Type::A))).size());
  EXPECT_TRUE(link->closing);
}

TEST_F(DnsTest, OnlyCompleteQueriesKeepAConnectionOpen) {
  const auto active = connect();
  const auto slow = connect();
  loop.run_for(DnsServer::kIdleTimeout - seconds(1));
  for (const char byte : framed(query(Type::A))) active->handler->on_bytes({&byte, 1});
  slow->handler->on_bytes("abc");
  loop.run_for(seconds(2));
  EXPECT_TRUE(active->alive);
  EXPECT_FALSE(slow->alive);
}

TEST_F(DnsTest, ConnectionsAreLimited) {
  for (size_t i = 0; i < DnsServer::kMaxConnections; ++i) ASSERT_TRUE(connect()->alive);
  EXPECT_FALSE(connect()->alive);
}

TEST_F(DnsTest, InvalidDomainsAreRejected) {
  EXPECT_TRUE(check_dns_domains({.dns = {.domain = "a.b"}}));
  EXPECT_FALSE(check_dns_domains({.dns = {.domain = ""}}));
  EXPECT_FALSE(check_dns_domains({.dns = {.alt_domain = "a..b"}}));
  EXPECT_FALSE(check_dns_domains({.datacenter = std::string(64, 'a')}));
}

}  // namespace
}  // namespace witan::dns
