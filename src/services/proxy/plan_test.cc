#include "services/proxy/plan.h"

#include <gtest/gtest.h>

namespace witan::proxy {
namespace {

TEST(ProxyPlan, UpstreamFlag) {
  EXPECT_EQ(parse_upstream("db:1").value(), (UpstreamPlan{"db", false, "", {"127.0.0.1", 1}}));
  EXPECT_EQ(parse_upstream("query:db@dc2:[::1]:1").value(), (UpstreamPlan{"db", true, "dc2", {"::1", 1}}));
  EXPECT_EQ(parse_upstream("query:1").value().text(), "query");
  for (const char* const wrong : {"", "db", "db:", ":1", "db:0", "db@:1", "db:65536"}) {
    EXPECT_FALSE(parse_upstream(wrong)) << wrong;
  }
}

TEST(ProxyPlan, RegistrationOverridesThePortAndTheLimits) {
  const Plan plan = read_plan(R"({"Port":1,"Proxy":{"DestinationServiceName":"web","LocalServicePort":80,
      "Config":{"bind_port":"2","max_inbound_connections":3,"local_connect_timeout_ms":true}}})")
                        .value();
  EXPECT_EQ(plan.listen, (env::Address{"0.0.0.0", 2}));
  const Limits limits = plan.limits.or_else({seconds(9), 9});
  EXPECT_EQ(limits.max_inbound_connections, 3u);
  EXPECT_EQ(limits.local_connect_timeout, seconds(9));
  EXPECT_FALSE(read_plan(R"({"Proxy":{"DestinationServiceName":"web"}})").value().listen);
  EXPECT_FALSE(read_plan(R"({"ID":"web"})"));
}

TEST(ProxyPlan, TargetsAreNotCriticalAndUseTheWanAddressFromElsewhere) {
  const std::string_view json = R"([
      {"Node":{"Datacenter":"dc2","Address":"node"},
       "Service":{"Port":1,"TaggedAddresses":{"wan":{"Address":"wan","Port":2}}},"Checks":[{"Status":"warning"}]},
      {"Node":{"Address":"sick"},"Checks":[{"Status":"critical"}]},
      {"Service":{"Address":"/run/socket"}}])";
  const std::vector<Target> near = read_targets(json, {"db"}, "dc2").value();
  ASSERT_EQ(near.size(), 1u);
  EXPECT_EQ(near[0].address.text(), "node:1");
  EXPECT_EQ(read_targets(json, {"db"}, "dc1").value().at(0).address.text(), "wan:2");
}

}  // namespace
}  // namespace witan::proxy
