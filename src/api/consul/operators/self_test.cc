#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/consul/testing/test_member.h"

namespace witan::api::consul::testing {
namespace {

TEST(AgentMembers, ClientAgentsAndFailuresAreListed) {
  TestMember member;
  member.put("/witan/checks/a/serfhealth", R"({"id":"serfHealth","origin":"agent","status":"passing"})");
  member.put("/witan/checks/b/serfhealth", R"({"id":"serfHealth","origin":"agent","status":"critical"})");
  member.put("/witan/nodes/external", "{}");
  const wire::JsonDocument document(member.call("GET agent/members").body());
  std::string rows;
  for (const wire::Json one : document.root().items()) {
    rows += fmt::format("{} {} {};", one["Name"].text(), one["Tags"]["role"].text(), one["Status"].number<size_t>());
  }
  EXPECT_EQ(rows, "n1 consul 1;a node 1;b node 4;");
  EXPECT_THAT(member.call("GET agent/members?wan=1").body(), ::testing::Not(::testing::HasSubstr(R"("node")")));
  EXPECT_THAT(member.call("GET agent/self").body(), ::testing::HasSubstr(R"("failed":"1","left":"0","members":"3")"));
}

TEST(AgentSelf, IdAndMetaAreThoseOfTheNode) {
  TestMember member({.definitions = {.node_meta = {{"rack", "r1"}}, .node_id = "the-id"}, .own_node = true});
  member.loop.run();
  EXPECT_THAT(member.call("GET agent/self").body(), ::testing::AllOf(::testing::HasSubstr(R"("NodeID":"the-id")"),
                                                                     ::testing::HasSubstr(R"("Meta":{"rack":"r1"})")));
}

TEST(AgentMetrics, EachKindOfMetricHasItsList) {
  TestMember member;
  member.server.context().process.measure = [](Function<void(env::MetricPage)> done) {
    env::MetricPage page;
    page.add({"calls_total", env::MetricKind::Counter, "Calls."}, 3, R"(a="x \"y\"",b="z")");
    env::DurationHistogram waits;
    waits.add(seconds(1));
    waits.add(seconds(2));
    page.add({"wait_seconds", env::MetricKind::Histogram, "Waits."}, waits);
    done(std::move(page));
  };
  member.loop.run();
  const std::string json = member.call("GET agent/metrics").body();
  for (const char* part : {R"({"Name":"consul.members.servers","Labels":{},"Value":1})",
                           R"("Counters":[{"Name":"calls_total","Labels":{"a":"x \"y\"","b":"z"},"Count":1,"Sum":3,)",
                           R"("Samples":[{"Name":"wait_seconds","Labels":{},"Count":2,"Sum":3,"Mean":1.5}])"}) {
    EXPECT_THAT(json, ::testing::HasSubstr(part));
  }
  EXPECT_THAT(member.call("GET agent/metrics?format=prometheus").body(),
              ::testing::HasSubstr("\nconsul_members_servers 1\n"));
}

}  // namespace
}  // namespace witan::api::consul::testing
