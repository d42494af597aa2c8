#include "api/agent/guarded_lists.h"

#include <gtest/gtest.h>

#include <vector>

#include "api/agent/testing/test_agent.h"

namespace witan::agent {
namespace {

using testing::Exchange;

struct AgentGuard : ::testing::Test, testing::TestAgent {
  AgentGuard() {
    options.guarded_services = {"We*"};
    options.guard.limit = seconds(60);
    CHECK(start().has_value());
    for (const int number : {1, 2, 3}) add("web", number);
  }
  // The check expires with expire_leases().
  void add(std::string_view service, int number, std::string_view tag = "t") {
    const std::string body = fmt::format(R"({{"Name":"{0}","ID":"i{1}","Port":{1},"Tags":["{2}"],)"
                                         R"("Check":{{"TTL":"24h","Status":"passing"}}}})",
                                         service, number, tag);
    CHECK(call_member("PUT agent/service/register", body).status == 200);
  }
  void expire() {
    expire_leases();
    loop.run_for(seconds(6));
  }
  static size_t rows_of(const wire::Http1Answer& answer) {
    const wire::JsonDocument document(answer.body);
    EXPECT_TRUE(document.check()) << answer.body;
    return document.root().items().size();
  }
  // Expects that DNS and HTTP agree.
  size_t usable(const std::string& service = "web") {
    const size_t rows = rows_of(call("GET health/service/" + service + "?passing&stale"));
    EXPECT_EQ(resolve(service + ".service.consul", wire::DnsType::Srv).second, rows);
    return rows;
  }
  Exchange wait_after(const wire::Http1Answer& known) const {
    return send(*agent,
                fmt::format("GET health/service/web?passing&wait=10m&index={}", known.header("x-consul-index")));
  }
};

TEST_F(AgentGuard, AnswersWithoutALossAreThoseOfTheMember) {
  for (const char* request : {"GET health/service/web", "GET catalog/service/web?pretty", "GET health/service/west",
                              "GET health/service/web?filter=Service.Port==2"}) {
    EXPECT_EQ(call(request).body, call_member(request).body);
  }
}

TEST_F(AgentGuard, ExpiredInstancesAreKeptUntilTheLimitOrADeliberateChange) {
  add("db", 4);
  add("web", 5, "primary");
  ASSERT_EQ(usable() + usable("db"), 5);
  expire();
  EXPECT_EQ(usable(), 3);
  EXPECT_EQ(usable("db"), 0);
  EXPECT_EQ(rows_of(call("GET health/service/web?passing&consistent")), 0);
  call_member("PUT agent/service/deregister/i1");
  call_member("PUT agent/service/maintenance/i2?enable=true");
  EXPECT_EQ(usable(), 1);
  loop.run_for(seconds(60));
  EXPECT_EQ(usable(), 0);
}

TEST_F(AgentGuard, FailureAfterAnExpiryActsAtOnce) {
  ASSERT_EQ(usable(), 3);
  expire();
  call_member("PUT agent/check/fail/service:i1?note=broken");
  EXPECT_EQ(usable(), 2);
}

TEST_F(AgentGuard, ChangedTagsAndFailedChecksActAtOnce) {
  ASSERT_EQ(rows_of(call("GET health/service/web?passing&tag=t")), 3);
  for (const int number : {1, 2}) add("web", number, "other");
  call_member("PUT agent/check/fail/service:i3");
  EXPECT_EQ(rows_of(call("GET health/service/web?passing&tag=t")), 0);
}

TEST_F(AgentGuard, BlockingQuerySeesTheEndOfTheGuardAndTheNextChange) {
  call("GET health/service/web?passing");
  expire();
  const wire::Http1Answer kept = call("GET health/service/web?passing");
  EXPECT_EQ(kept.header("x-witan-guarded"), "3");
  Exchange waiting = wait_after(kept);
  loop.run_for(seconds(59));
  EXPECT_EQ(waiting.answer().status, 0);
  loop.run_for(seconds(6));
  const wire::Http1Answer ended = waiting.answer();
  EXPECT_EQ(ended.body, "[]");
  EXPECT_NE(ended.header("x-consul-index"), kept.header("x-consul-index"));

  const Exchange late = wait_after(kept);
  waiting = wait_after(ended);
  loop.run_for(seconds(1));
  EXPECT_TRUE(late.answer().body == "[]" && waiting.answer().status == 0);
  call_member("PUT agent/check/pass/service:i1");
  loop.run_for(seconds(1));
  EXPECT_EQ(rows_of(waiting.answer()), 1);
  EXPECT_NE(waiting.answer().header("x-consul-index"), ended.header("x-consul-index"));
}

TEST_F(AgentGuard, QueryThatContinuesAfterARestartOfTheAgentIsGuarded) {
  const wire::Http1Answer known = call("GET health/service/web?passing");
  ASSERT_TRUE(start());
  const Exchange waiting = wait_after(known);
  loop.run_for(seconds(200));
  EXPECT_EQ(waiting.answer().status, 0);
  expire();
  EXPECT_EQ(rows_of(call("GET health/service/web?passing")), 3);
}

TEST_F(AgentGuard, ListOutlivesALongOutageWhileItIsAskedFor) {
  ASSERT_EQ(usable(), 3);
  kill_members();
  expire();
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(usable(), 3);
    loop.run_for(seconds(30));
  }
  open_port("m.1");
  loop.run_for(seconds(10));
  EXPECT_EQ(usable(), 3);
}

TEST_F(AgentGuard, ListThatNobodyAskedForIsNotKept) {
  ASSERT_EQ(usable(), 3);
  loop.run_for(seconds(61));
  expire();
  EXPECT_EQ(usable(), 0);
}

TEST_F(AgentGuard, ListOutlivesOnlyAChangeOfRightsThatCannotHideItsInstances) {
  using Rules = std::vector<auth::Rule>;
  const auto facts_for = [](const Rules& rules) {
    const auth::Rights rights = auth::Rights::compile({}, rules, false);
    return api::consul::GuardFacts{.rights = rights.digest(), .sight = api::consul::sight_of(rights, "web")};
  };
  const auto kept = [&](const Rules& before, const Rules& after) {
    GuardedLists lists(loop, {"web"}, options.guard, Logger());
    api::consul::GuardFacts facts = facts_for(before);
    facts.usable = {"n/1/", "n/2/", "n/3/"};
    ListRows rows;
    for (const std::string& name : facts.usable) rows.emplace(name, ListRow{"{}"});
    lists.apply("key", "web", facts, rows);
    rows.clear();
    return lists.apply("key", "web", facts_for(after), rows) > 0;
  };
  const auto deny = [](const char* service) { return auth::Rule{auth::Resource::Service, service}; };
  const auth::Rule nodes{auth::Resource::Node, "", true, auth::Rule::Level::Read};
  const auth::Rule services{auth::Resource::Service, "", true, auth::Rule::Level::Read};
  const auth::Rule web{auth::Resource::Service, "web", false, auth::Rule::Level::Read};
  const auth::Rule db{auth::Resource::Service, "db", false, auth::Rule::Level::Write};
  EXPECT_TRUE(kept({nodes, web, db}, {nodes, web}));
  EXPECT_TRUE(kept({nodes, web}, {nodes, services, deny("db")}));
  EXPECT_FALSE(kept({nodes, web, db}, {nodes, db}));
  EXPECT_FALSE(kept({nodes, services}, {nodes, services, deny("wEb")}));
  EXPECT_FALSE(kept({nodes, web}, {nodes, web, {auth::Resource::Node, "n"}}));
}

}  // namespace
}  // namespace witan::agent
