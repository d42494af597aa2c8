#include "services/discovery/configured.h"

#include <gtest/gtest.h>

#include "services/discovery/testing/test_registry.h"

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

TEST_F(ConfiguredFiles, CheckMayNameOnlyAServiceThatStays) {
  const std::string of_web = R"({"Name":"k","ServiceID":"web","TTL":"9s"})";
  ASSERT_TRUE(set({.services = {R"({"Name":"web"})"}}));
  EXPECT_TRUE(check_references(view(), {.services = {R"({"Name":"web"})"}, .checks = {of_web}}));
  EXPECT_FALSE(check_references(view(), {.checks = {of_web}}));
  put(registry::Service{.name = "web", .node = "n1", .id = "web", .origin = "http"});
  EXPECT_TRUE(check_references(view(), {.checks = {of_web}}));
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

// The records that the release 2e35ca0 has stored for the same files.
struct FormerNode : ConfiguredFiles {
  static constexpr const char* kFormer = "10.0.0.1:8301";

  void store_on(const std::string& node) {
    ASSERT_TRUE(commit([&](Draft& draft) -> Result<> {
      std::vector<Registration> registrations = TRY(parse_definitions(files));
      for (Registration& registration : registrations) {
        for (CheckDefinition& one : registration.checks) one.check.status = registry::Status::Passing;
        TRY(register_on(draft, {node, "10.0.0.1"}, registration));
      }
      return {};
    }));
  }
  void add_session(const std::string& node, const std::string& check_id) {
    put(session_key("s"), encode(Session{.id = "s", .node = node, .node_checks = {check_id}}));
  }

  const Definitions files{.services = {R"({"Name":"db","Check":{"TTL":"1h"}})"},
                          .checks = {R"({"Name":"disk","Args":["true"],"Interval":"1s"})",
                                     R"({"Name":"port","ServiceID":"db","TCP":"localhost:1","Interval":"1s"})"}};
};

TEST_F(FormerNode, RecordsMoveWithTheirStatusAndWithTheChecksOfCallers) {
  store_on(kFormer);
  put(registry::Check{.node = kFormer, .id = "added", .service_id = "db"});
  ASSERT_TRUE(set(files));
  EXPECT_EQ(catalog().node(kFormer), nullptr);
  for (const char* id : {"service:db", "disk", "port"}) EXPECT_EQ(check("n1", id)->status, registry::Status::Passing);
  EXPECT_TRUE(view().find(heartbeat_key(*check("n1", "service:db"))));
  EXPECT_NE(check("n1", "added"), nullptr);
}

TEST_F(FormerNode, RecordsStayWhileASessionDependsOnACheck) {
  store_on(kFormer);
  for (const char* id : {"service:db", "disk", "port"}) {
    add_session(kFormer, id);
    ASSERT_TRUE(set(files));
    EXPECT_NE(view().session("s"), nullptr) << id;
    EXPECT_EQ(node_of_check(view(), {.address = "127.0.0.1"}, id).name, kFormer);
    EXPECT_EQ(check("n1", id), nullptr);
    EXPECT_TRUE(scripts.contains(registry::check_key(kFormer, "disk")));
  }
  erase(session_key("s"));
  ASSERT_TRUE(set(files));
  EXPECT_EQ(catalog().node(kFormer), nullptr);
  EXPECT_EQ(catalog().instances("db").at(0).status(), registry::Status::Passing);
}

TEST_F(FormerNode, RecordThatHasStayedEndsWithItsDefinition) {
  store_on(kFormer);
  add_session(kFormer, "service:db");
  ASSERT_TRUE(set(files));
  ASSERT_TRUE(set({}));
  EXPECT_EQ(catalog().node(kFormer), nullptr);
  EXPECT_EQ(view().session("s"), nullptr);
}

TEST_F(FormerNode, SessionStaysOnTheNodeOfAnotherMemberWithTheSameAddress) {
  client.set_members({client.members_now[0], {.id = MemberId(8), .name = "n2", .peer_urls = {"http://10.0.0.1:2"}}});
  store_on("n2");
  add_session("n2", "service:db");
  ASSERT_TRUE(set(files));
  EXPECT_NE(view().session("s"), nullptr);
  EXPECT_EQ(check("n2", "service:db")->origin, "");
  EXPECT_NE(check("n1", "service:db"), nullptr);
}

}  // namespace
}  // namespace witan::discovery
