#include <gtest/gtest.h>

#include "api/agent/testing/test_agent.h"
#include "core/store/feature_level.h"

namespace witan::agent {
namespace {

struct Publishing : ::testing::Test, testing::TestAgent {
  void add_web() {
    ASSERT_EQ(call("PUT agent/service/register", R"({"Name":"web","Check":{"TTL":"60s","Status":"passing"}})").status,
              200);
  }
  size_t sessions() { return member->live_view().view().sessions().size(); }
};

TEST_F(Publishing, RegistrationIsInTheCatalogWhenItIsAnswered) {
  add_web();
  ASSERT_EQ(catalog().instances("web").size(), 1);
  EXPECT_EQ(catalog().instances("web")[0].address(), "10.0.0.9");
  EXPECT_EQ(catalog().instances("web")[0].status(), registry::Status::Passing);
  call("PUT agent/check/warn/service:web");
  EXPECT_EQ(status("service:web"), "warning");
  call("PUT agent/service/deregister/web");
  EXPECT_TRUE(catalog().instances("web").empty());
  EXPECT_EQ(status("service:web"), "none");
}

TEST_F(Publishing, ServiceThatItsCheckHasDeregisteredIsReportedAsLost) {
  call("PUT agent/service/register",
       R"({"Name":"web","Check":{"TTL":"5s","Status":"passing","DeregisterCriticalServiceAfter":"1m"}})");
  call("PUT agent/check/fail/service:web");
  loop.run_for(seconds(75));
  EXPECT_TRUE(member->live_view().view().find("/witan/lost-services/web"));
}

TEST_F(Publishing, CheckCannotReplaceSerfHealth) {
  EXPECT_EQ(call("PUT agent/check/register", R"({"ID":"serfHealth","Name":"x","TTL":"9s"})").status, 400);
  EXPECT_EQ(status("serfHealth"), "passing");
}

TEST_F(Publishing, IdleAgentAndEqualReportsWriteNothing) {
  add_web();
  const store::Revision before = client.store().revision();
  for (int i = 0; i < 10; ++i) {
    loop.run_for(seconds(30));
    call("PUT agent/check/pass/service:web");
  }
  EXPECT_EQ(client.store().revision(), before);
  loop.run_for(seconds(61));
  EXPECT_EQ(status("service:web"), "critical");
}

TEST_F(Publishing, ClusterDoesNotLearnTheTargetOfACheck) {
  call("PUT agent/check/register", R"({"Name":"c","HTTP":"http://user:secret@h/","Interval":"1s"})");
  const registry::CheckPtr check = catalog().check("a1", "c");
  ASSERT_NE(check, nullptr);
  EXPECT_FALSE(encode(*check).contains("secret"));
  EXPECT_FALSE(check->probe.uses_network());
  EXPECT_TRUE(call_member("GET health/node/a1").body.contains(R"("Type":"http")"));
}

TEST_F(Publishing, InstanceNeverAppearsWithoutItsChecks) {
  kill_members();
  for (int i = 0; i < 60; ++i) {
    call("PUT agent/service/register",
         fmt::format(R"({{"Name":"s","ID":"{}","Check":{{"TTL":"1h","Notes":"{}"}}}})", i, std::string(9000, 'x')));
  }
  open_port("m.2");
  EXPECT_TRUE(loop.run_until([&] {
    const auto instances = catalog().instances("s");
    for (const auto& instance : instances) EXPECT_EQ(instance.status(), registry::Status::Critical);
    return instances.size() == 60;
  }));
}

TEST_F(Publishing, DeletedRecordsReturnAndRecordsOfOthersStay) {
  add_web();
  call_member("PUT catalog/register", R"({"Node":"a1","SkipNodeUpdate":true,"Service":{"Service":"other"}})");
  call_member("PUT catalog/deregister", R"({"Node":"a1","ServiceID":"web"})");
  loop.run_for(seconds(5));
  EXPECT_EQ(catalog().services_on("a1").size(), 2);
  call_member("PUT catalog/deregister", R"({"Node":"a1"})");
  loop.run_for(seconds(5));
  EXPECT_EQ(status("service:web"), "passing");
  EXPECT_EQ(status("serfHealth"), "passing");
}

TEST_F(Publishing, ServiceWithAnotherNameKeepsItsCheck) {
  add_web();
  call("PUT agent/service/register", R"({"Name":"site","ID":"web"})");
  EXPECT_TRUE(catalog().instances("web").empty());
  EXPECT_EQ(catalog().instances("site").size(), 1);
  EXPECT_EQ(status("service:web"), "passing");
}

TEST_F(Publishing, TagsOfTheCatalogStayOnlyWithTagOverride) {
  for (const std::string_view overrides : {"true", "false"}) {
    const std::string fields = fmt::format(R"("ID":"{0}","EnableTagOverride":{0})", overrides);
    call("PUT agent/service/register", fmt::format(R"({{"Name":"s","Tags":["own"],{}}})", fields));
    call_member(
        "PUT catalog/register",
        fmt::format(R"({{"Node":"a1","SkipNodeUpdate":true,"Service":{{"Service":"s","Tags":["new"],{}}}}})", fields));
  }
  loop.run_for(seconds(5));
  EXPECT_EQ(catalog().service("a1", "true")->tags, wire::Texts{"new"});
  EXPECT_EQ(catalog().service("a1", "false")->tags, wire::Texts{"own"});
  call("PUT agent/service/register", R"({"Name":"s","Tags":["later"],"ID":"true","EnableTagOverride":true})");
  EXPECT_EQ(catalog().service("a1", "true")->tags, wire::Texts{"later"}) << "as Patroni does after a failover";
}

TEST_F(Publishing, ChangesDuringAnOutageSurviveARestartAndArePublishedLater) {
  add_web();
  kill_members();
  EXPECT_EQ(call("PUT agent/service/register", R"({"Name":"db"})").status, 200);
  EXPECT_EQ(call("PUT agent/service/deregister/web").status, 200);
  ASSERT_TRUE(start());
  EXPECT_TRUE(call("GET agent/services").body.starts_with(R"({"db":)"));
  open_port("m.2");
  loop.run_for(seconds(3));
  EXPECT_EQ(catalog().instances("db").size(), 1);
  EXPECT_TRUE(catalog().instances("web").empty());
}

TEST_F(Publishing, QuickRestartKeepsStatusesAndSessions) {
  options.registry.definitions.checks = {R"({"Name":"file","TTL":"60s"})"};
  ASSERT_TRUE(start());
  add_web();
  call("PUT agent/check/pass/file");
  ASSERT_EQ(call("PUT session/create", R"({"Checks":["serfHealth","file","service:web"]})").status, 200);
  ASSERT_TRUE(start());
  loop.run_for(seconds(30));
  EXPECT_EQ(sessions(), 1);
  loop.run_for(seconds(31));
  EXPECT_EQ(status("file"), "critical");
}

TEST_F(Publishing, DeadAgentFailsItsNodeWhichPassesAgainOnlyWithFreshStatuses) {
  add_web();
  call("PUT session/create");
  agent.reset();
  expire_leases();
  loop.run_for(seconds(120));
  EXPECT_EQ(status("serfHealth"), "critical");
  EXPECT_EQ(sessions(), 0);

  agent = Agent::open(options, {loop, process.worker, disk, network, {}}).value();
  ASSERT_TRUE(loop.run_until([&] { return status("serfHealth") == "passing"; }));
  EXPECT_EQ(status("service:web"), "critical");
}

TEST_F(Publishing, LeaseThatEndsUnderALiveAgentEndsNoSession) {
  call("PUT session/create");
  expire_leases();
  loop.run_for(seconds(30));
  EXPECT_EQ(sessions(), 1);
}

TEST_F(Publishing, StatusChangesPassAtTheQuotaAlthoughAnAdditionWaits) {
  add_web();
  client.store().assume_first_level(store::kFeatureLevel);
  client.apply(store::AlarmChange{.member = client.member_id(), .kind = store::AlarmKind::NoSpace, .active = true});
  call("PUT agent/service/register", R"({"Name":"db"})");
  call("PUT agent/check/fail/service:web");
  expire_leases();
  loop.run_for(seconds(10));
  EXPECT_EQ(status("service:web"), "critical");
  EXPECT_EQ(status("serfHealth"), "passing");
  EXPECT_TRUE(catalog().instances("db").empty());
  client.apply(store::AlarmChange{.member = client.member_id(), .kind = store::AlarmKind::NoSpace, .active = false});
  loop.run_for(seconds(10));
  EXPECT_EQ(catalog().instances("db").size(), 1);
}

TEST_F(Publishing, NameOfALiveAgentOrOfAMemberIsRefused) {
  add_web();
  options.data_dir = "/b";
  options.registry.seed = 3;
  ASSERT_TRUE(start());
  EXPECT_TRUE(call("GET kv/a").body.contains("has the name \"a1\""));
  EXPECT_EQ(catalog().instances("web").size(), 1);
  expire_leases();
  loop.run_for(seconds(10));
  EXPECT_EQ(status("serfHealth"), "passing");
  EXPECT_TRUE(catalog().instances("web").empty());

  options.registry.name = "N1";
  ASSERT_TRUE(start());
  EXPECT_TRUE(call("GET kv/a").body.contains("a member has the name"));
}

TEST_F(Publishing, AgentOfAnotherDatacenterIsRefused) {
  options.registry.datacenter = "dc2";
  ASSERT_TRUE(start());
  EXPECT_TRUE(call("PUT kv/a").body.contains("the cluster is the datacenter \"dc1\""));
}

TEST_F(Publishing, MovedAgentKeepsItsNodeAndItsServices) {
  add_web();
  options.registry.address = "10.0.0.10";
  options.registry.definitions.node_meta = {{"rack", "r1"}};
  ASSERT_EQ(call("PUT session/create").status, 200);
  ASSERT_TRUE(start());
  EXPECT_EQ(call("PUT kv/a").status, 200);
  EXPECT_EQ(catalog().instances("web").at(0).address(), "10.0.0.9");
  expire_leases();
  loop.run_for(seconds(6));
  EXPECT_NE(call("GET session/list").body, "[]");
  EXPECT_EQ(catalog().instances("web").at(0).address(), "10.0.0.10");
  EXPECT_EQ(catalog().node("a1")->meta.at("rack"), "r1");
}

TEST_F(Publishing, LeaveDeletesTheNodeAlsoThroughAnotherMember) {
  add_web();
  call("PUT session/create");
  kill_port("m.1");
  std::optional<Result<>> left;
  agent->leave([&](Result<> result) { left = std::move(result); });
  loop.run_for(seconds(10));
  EXPECT_TRUE(left.value_or(fail(Code::Timeout, "")));
  EXPECT_EQ(catalog().node("a1"), nullptr);
  EXPECT_EQ(sessions(), 0);
}

TEST_F(Publishing, RegistrationThatCannotBeSavedIsAnError) {
  disk.fail_at(disk.operations() + 1, true, "no space");
  loop.run_for(seconds(6));
  EXPECT_TRUE(call("PUT agent/service/register", R"({"Name":"db"})").body.contains("no space"));
  disk.heal();
  loop.run_for(seconds(1));
  ASSERT_TRUE(start());
  EXPECT_TRUE(call("GET agent/services").body.contains("db"));
}

TEST_F(Publishing, DamagedStateStopsTheStartButDamagedAnswersDoNot) {
  call("GET catalog/nodes");
  loop.run_for(seconds(1));
  disk.bytes("/a/agent-answers").back() ^= 1;
  EXPECT_TRUE(start());
  disk.bytes("/a/agent-state").back() ^= 1;
  const Result<> started = start();
  ASSERT_FALSE(started);
  EXPECT_TRUE(started.error().message.starts_with("/a/agent-state cannot be read"));
}

}  // namespace
}  // namespace witan::agent
