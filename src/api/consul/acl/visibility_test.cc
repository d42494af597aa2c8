#include "api/consul/acl/visibility.h"

#include <array>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "api/consul/link/extract.h"
#include "api/consul/member_client.h"
#include "api/consul/router.h"
#include "api/consul/testing/test_member.h"
#include "core/store/acl.h"
#include "foundation/base/check.h"
#include "foundation/base/rng.h"

namespace witan::api::consul {
namespace {

constexpr const char* kVisibilityNames[] = {"web", "Web", "web2", "w", "db", "a/", "a/b", ""};

Clearance random_clearance(Rng& rng) {
  using auth::Resource;
  using Level = auth::Rule::Level;
  const auto name = [&] { return std::string(kVisibilityNames[rng.below(std::size(kVisibilityNames))]); };
  std::vector<auth::Rule> rules;
  for (const Resource resource : {Resource::Entry, Resource::Service, Resource::Node, Resource::Session}) {
    for (uint64_t left = rng.below(3); left > 0; --left) {
      auth::Rule& rule = rules.emplace_back();
      rule.resource = resource;
      rule.name = name();
      rule.prefix = rng.below(2) == 0;
      rule.level = std::array{Level::Read, Level::Write, Level::Deny}[rng.below(3)];
    }
  }
  std::vector<auth::Grant> grants(rng.below(2));
  for (auth::Grant& grant : grants) {
    grant.begin = "/consul/" + name();
    grant.end = auth::end_of_prefix(grant.begin);
  }
  auth::Rights rights =
      rng.below(8) == 0 ? auth::Rights::root_except(rules) : auth::Rights::compile(grants, rules, rng.below(2) == 0);
  return {std::make_shared<const auth::Rights>(std::move(rights)),
          auth::user_subject(rng.below(2) == 0 ? "alice" : "bob", 0)};
}

void fill_for_visibility(testing::TestMember& member) {
  for (const char* const node : {"web", "w", "db"}) {
    for (int id = 0; const char* const service : {"web", "Web", "web2", "db"}) {
      const std::string proxy = ++id > 2 ? R"(,"Kind":"connect-proxy","Proxy":{"DestinationServiceName":"web"})" : "";
      const std::string body =
          fmt::format(R"({{"Node":"{0}","Address":"10.0.0.1","Service":{{"Service":"{1}","ID":"{2}","Port":1{3}}},)"
                      R"("Check":{{"Name":"c{2}","ServiceID":"{2}","Status":"passing"}}}})",
                      node, service, id, proxy);
      ASSERT_EQ(member.call("PUT catalog/register", body).status(), 200);
    }
    member.put(fmt::format("/witan/sessions/{}", node), fmt::format(R"({{"node":"{}"}})", node));
  }
  for (const std::string key : {"web", "Web", "web2", "w", "db", "a/b", "a/c"}) member.put("/consul/" + key, "v");
  const store::AclEntry entry{store::perm::kAll, "sasl", "alice"};
  const std::string acl = store::encode_acl({&entry, 1});
  ASSERT_FALSE(member.client.apply(store::ZnodeTxn{{{store::SetZnodeAcl{"/consul/a/c", acl}}}}).failure);
  member.loop.run();
}

// The model is the endpoint itself, with all rights of each caller.
TEST(Visibility, IsEqualOnlyForEqualBodies) {
  constexpr size_t kCallers = 300;
  testing::TestMember member;
  fill_for_visibility(member);
  const View& view = member.server.live_view().view();
  env::PeerInfo agent;
  agent.alpn = kInternalProtocol;
  Rng rng(1);
  for (const std::string path :
       {"health/service/web", "health/service/WEB?witan-guard=header", "health/checks/web", "health/connect/web",
        "health/node/w", "health/state/any", "catalog/service/web", "catalog/connect/web?witan-guard=header",
        "catalog/services?filter=ServicePort==1", "catalog/nodes", "catalog/node/w", "catalog/node-services/db",
        "session/list", "session/node/w", "kv/?keys", "kv/w?recurse", "kv/a/?recurse",
        "internal/agent/extract?service=web&witan-guard=header", "internal/agent/extract?service=web&connect=web"}) {
    wire::Http1Request http;
    http.method = "GET";
    http.target = "/v1/" + path;
    auto routed = route(http, agent, view.options());
    CHECK(routed.has_value());
    auto& [endpoint, request] = *routed;
    if (endpoint->internal) endpoint = convert_to_shared_fetch(request, view);
    std::map<std::string, std::string> bodies;
    for (size_t i = 0; i < kCallers; ++i) {
      request.clearance = i == 0 ? Clearance() : random_clearance(rng);
      const std::string body = body_of(endpoint->read(request, view)).value_or("not found");
      const auto first = bodies.try_emplace(visibility_of(request, request.clearance, view), body).first;
      ASSERT_EQ(first->second, body) << path;
    }
    EXPECT_GT(bodies.size(), 2) << path;
    EXPECT_LT(bodies.size(), kCallers / 2) << path;
  }
}

}  // namespace
}  // namespace witan::api::consul
