// Registration and Service against a real server.

#include "witan/registry.h"

#include <chrono>
#include <cstdlib>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "witan/testing.h"

namespace witan::registry_test {

using namespace std::chrono_literals;

class LibraryRegistryTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() { ::setenv("WITAN_BIN", WITAN_BUILT_BIN, 0); }

  testing::Server server;
  Client client{server.endpoint(), {.timeout = 30s}};
  Session session{client, 60s};
};

TEST_F(LibraryRegistryTest, PicksFromTheLastViewWhileNoServerAnswers) {
  const Registration a(session, "web", {.address = "a", .port = 1});
  const Registration b(session, "web", {.address = "b", .port = 2});
  const Registration sick(session, "web", {.address = "0", .port = 4, .health = Health::Critical});
  ASSERT_TRUE(a.confirm() && b.confirm() && sick.confirm());
  const Service web(Registry(client), "web", {.balance = Balance::RandomOfTwo});
  ASSERT_EQ(web.next({}, 30s)->instances.size(), 3u);
  server.kill();
  EXPECT_EQ(web.next(web.view(), 100ms).error().code, Code::Timeout);
  EXPECT_TRUE(web.age() >= 100ms && web.age() < 1h);
  const Result<Pick> busy = web.pick("key");
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(web.pick()->port, 3 - busy->port);
    EXPECT_EQ(web.pick("key")->port, busy->port);
  }
  EXPECT_EQ(Service(Registry(client), "web").pick().error().code, Code::Unavailable);
}

TEST_F(LibraryRegistryTest, ServiceFailsOverToAnotherClusterAndReturns) {
  testing::Server other_server;
  const Client other(other_server.endpoint(), {.timeout = 30s});
  const Session other_session(other, 60s);
  const Registration far(other_session, "web", {.address = "far", .port = 1, .node = "n"});
  const Registration near(session, "web", {.address = "near", .port = 1, .node = "n"});
  ASSERT_TRUE(far.confirm() && near.confirm());
  const Service fallback(Registry(other), "web");
  const Service web(Registry(client), "web", {}, {fallback});
  ASSERT_TRUE(web.next({}, 30s) && fallback.next({}, 30s));
  const auto address_after = [&](Health health) {
    const ServiceView before = web.view();
    near.set_health(health);
    return web.next(before, 30s) ? web.pick()->address : "no change";
  };
  EXPECT_EQ(web.pick()->address, "near");
  EXPECT_EQ(address_after(Health::Critical), "far");
  EXPECT_EQ(address_after(Health::Passing), "near");
  web.report_failure(*web.pick());
  other_server.kill();
  EXPECT_EQ(web.pick("key")->address, "far");
  web.report_failure(*web.pick());
  EXPECT_EQ(web.pick()->address, "near");
}

TEST_F(LibraryRegistryTest, InvalidInstanceIsNotRegistered) {
  const Instance large{.address = "a", .zone = std::string(70'000, 'x')};
  for (const Instance& wrong : {Instance{}, Instance{.address = "0.0.0.0"}, large}) {
    EXPECT_EQ(Registration(session, "web", wrong).confirm().error().code, Code::Invalid);
  }
  EXPECT_EQ(Registration(session, "", {.address = "a"}).confirm().error().code, Code::Invalid);
  EXPECT_TRUE(client.list("/")->entries.empty());
}

TEST_F(LibraryRegistryTest, ProbeTargetsTheEndpointOfTheInstance) {
  const auto expect = [&](const Probe& probe, const std::string& fields) {
    const Registration self(session, "web", {.address = "::1", .port = 1, .node = "n"}, probe);
    ASSERT_TRUE(self.confirm());
    EXPECT_THAT(client.get("/witan/checks/n/service:web-1")->value, ::testing::HasSubstr(fields));
  };
  expect(Probe::http("/up", 2s), R"("kind":"http","target":"http://[::1]:1/up","interval":"2s")");
  expect(Probe::http("https://[::1]:2/"), R"("target":"https://[::1]:2/")");
  expect(Probe::tcp(), R"("kind":"tcp","target":"[::1]:1")");
  expect(Probe::grpc(), R"("kind":"grpc","target":"[::1]:1")");
}

}  // namespace witan::registry_test
