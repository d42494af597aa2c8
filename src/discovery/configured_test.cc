#include "discovery/configured.h"

#include <gtest/gtest.h>

#include "discovery/testing/test_registry.h"

namespace witan::discovery {
namespace {

struct ConfiguredFiles : ::testing::Test, testing::TestRegistry {
  ConfiguredFiles() : TestRegistry({.address = "10.0.0.1", .own_node = true}) {}
  Result<> set(const Definitions& definitions) {
    Result<> outcome = fail(Code::Timeout, "no result");
    configured.set(definitions, [&outcome](Result<> result) { outcome = std::move(result); });
    loop.run();
    return outcome;
  }
  const registry::Catalog& catalog() const { return view().catalog(); }

  Configured::Scripts scripts;
  Configured configured{loop, committer, [this](Configured::Scripts now) { scripts = std::move(now); }, log};
};

TEST_F(ConfiguredFiles, CatalogBecomesEqualToTheFiles) {
  Definitions many{.checks = {R"({"Name":"disk","Args":["true"],"Interval":"1s"})"}, .node_meta = {{"rack", "r1"}}};
  for (int i = 0; i < 40; ++i) many.services.push_back(fmt::format(R"({{"Name":"web","ID":"{}"}})", i));
  ASSERT_TRUE(set(many));
  EXPECT_EQ(catalog().instances("web").size(), 40);
  EXPECT_EQ(catalog().node("n1")->meta.size(), 1);
  EXPECT_EQ(scripts.size(), 1);

  ASSERT_TRUE(set({.services = {many.services[7]}}));
  EXPECT_EQ(catalog().instances("web").size(), 1);
  EXPECT_EQ(check("n1", "disk"), nullptr);
  EXPECT_TRUE(catalog().node("n1")->meta.empty());
  EXPECT_TRUE(scripts.empty());
}

TEST_F(ConfiguredFiles, EqualDefinitionsWriteNothing) {
  const Definitions files{.services = {R"({"Name":"web","Check":{"TTL":"9s"}})"}, .node_id = "id"};
  ASSERT_TRUE(set(files));
  const store::Revision before = view().revision();
  ASSERT_TRUE(set(files));
  EXPECT_EQ(view().revision(), before);
}

TEST_F(ConfiguredFiles, RecordsOfOtherWritersStayAndFollowTheAddress) {
  put(registry::Service{.name = "a", .node = "n1", .id = "a", .node_address = "10.0.0.2", .origin = "http"});
  put(registry::Service{.name = "b", .node = "n2", .id = "b", .node_address = "10.0.0.2", .origin = "file:n2"});
  ASSERT_TRUE(set({}));
  EXPECT_EQ(catalog().service("n1", "a")->node_address, "10.0.0.1");
  EXPECT_EQ(catalog().service("n2", "b")->node_address, "10.0.0.2");
}

TEST_F(ConfiguredFiles, DefinedServiceOnANodeNamedByAddressIsReplaced) {
  put(registry::Service{.name = "web", .node = "10.0.0.1:8301", .id = "web", .node_address = "10.0.0.1"});
  ASSERT_TRUE(set({.services = {R"({"Name":"web"})"}}));
  ASSERT_EQ(catalog().instances("web").size(), 1);
  EXPECT_EQ(catalog().instances("web")[0].node->name, "n1");
}

TEST_F(ConfiguredFiles, MemberReplacesTheClientAgentThatHadItsName) {
  put(registry::Node{.name = "n1", .origin = "agent"});
  put(registry::Check{.node = "n1", .id = "serfHealth", .origin = "agent"});
  ASSERT_TRUE(set({.services = {R"({"Name":"web"})"}}));
  EXPECT_EQ(catalog().instances("web").at(0).status(), registry::Status::Passing);
}

TEST_F(ConfiguredFiles, RefusedDefinitionIsReportedAndStopsNoOther) {
  EXPECT_FALSE(set({.checks = {R"({"Name":"a","ServiceID":"none","TTL":"9s"})", R"({"Name":"b","TTL":"9s"})"}}));
  EXPECT_NE(check("n1", "b"), nullptr);
}

TEST_F(ConfiguredFiles, WorkIsRepeatedAfterAFailureWithTheLatestDefinitions) {
  client.next_outcome = node::NotApplied{node::Refusal::NoLeader};
  EXPECT_FALSE(set({.services = {R"({"Name":"a"})"}}));
  EXPECT_FALSE(configured.settled());
  loop.run_for(seconds(2));
  EXPECT_NE(catalog().service("n1", "a"), nullptr);
  configured.set({.services = {R"({"Name":"b"})"}}, nullptr);
  ASSERT_TRUE(set({.services = {R"({"Name":"c"})"}}));
  EXPECT_EQ(catalog().services_on("n1").size(), 2);  // with the service consul
  EXPECT_NE(catalog().service("n1", "c"), nullptr);
}

}  // namespace
}  // namespace witan::discovery
