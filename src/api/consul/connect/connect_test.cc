// The routes of the mesh on virtual time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/consul/testing/test_member.h"
#include "foundation/wire/json.h"
#include "services/mesh/config_entries.h"

namespace witan::api::consul::testing {
namespace {

struct MeshRoutes : ::testing::Test {
  MeshRoutes() {
    member.client.change_access([](auth::Change&) {});
  }  // raises the feature level

  std::string body(std::string_view request, std::string_view sent = {}) {
    const Exchange exchange = member.send(request, sent);
    member.loop.run_for(milliseconds(1));
    EXPECT_EQ(exchange.status(), 200) << request << ": " << exchange.body();
    return exchange.body();
  }
  wire::Texts ids(std::string_view request, std::string_view list, std::string_view inner = "") {
    const wire::JsonDocument document(body(request));
    wire::Texts found;
    for (const wire::Json one : (list.empty() ? document.root() : document.root()[list]).items()) {
      found.push_back((inner.empty() ? one : one[inner])["ID"].text());
    }
    return found;
  }

  TestMember member;
};

TEST_F(MeshRoutes, ReleasedRootIsReplacedInItsTrustDomain) {
  const std::string domain = R"("TrustDomain":"11111111-2222-3333-4444-555555555555.consul")";
  member.put("/witan/ca-root", '{' + domain + R"(,"Roots":[{"ID":"old","RootCert":"old"}]})");
  EXPECT_THAT(body("GET connect/ca/roots"), ::testing::HasSubstr(domain));
  EXPECT_THAT(ids("GET connect/ca/roots", "Roots"), ::testing::ElementsAre(::testing::Ne("old")));
  EXPECT_THAT(body("GET agent/connect/ca/leaf/web"),
              ::testing::HasSubstr("555555555555.consul/ns/default/dc/dc1/svc/web"));
}

TEST_F(MeshRoutes, BlockedLeafIsRenewedInItsLastThird) {
  body("PUT connect/ca/configuration", R"({"Provider":"consul","Config":{"LeafCertTTL":"90s"}})");
  const Exchange first = member.send("GET agent/connect/ca/leaf/web");
  member.loop.run_for(seconds(1));
  const Exchange next = member.send(fmt::format("GET agent/connect/ca/leaf/web?index={}", first.index()));
  member.loop.run_for(seconds(55));
  EXPECT_EQ(next.status(), 0);
  member.loop.run_for(seconds(10));
  ASSERT_EQ(next.status(), 200);
  EXPECT_GT(next.index(), first.index());
}

TEST_F(MeshRoutes, RootRotatesByItselfBeforeItExpires) {
  body("PUT connect/ca/configuration",
       R"({"Provider":"consul","Config":{"LeafCertTTL":"10s","IntermediateCertTTL":"1m","RootCertTTL":"3m"}})");
  body("PUT connect/ca/rotate", R"({"DropOldRoots":true})");
  const std::string first = ids("GET connect/ca/roots", "Roots").at(0);
  member.loop.run_for(seconds(125));
  const wire::Texts both = ids("GET connect/ca/roots", "Roots");
  ASSERT_THAT(both, ::testing::ElementsAre(first, ::testing::_));
  member.loop.run_for(seconds(20));
  EXPECT_THAT(ids("GET connect/ca/roots", "Roots"), ::testing::ElementsAre(both[1]));
}

TEST_F(MeshRoutes, SidecarHasTheHealthOfItsServiceAndEndsWithIt) {
  for (const char* const id : {"a", "b"}) {
    body("PUT agent/service/register",
         fmt::format(R"({{"Name":"web","ID":"{}","Check":{{"TTL":"1h","Status":"passing"}},
        "Connect":{{"SidecarService":{{"Check":{{"TTL":"1h","Status":"passing"}}}}}}}})",
                     id));
  }
  EXPECT_THAT(body("GET agent/service/b-sidecar-proxy"), ::testing::HasSubstr(R"("Port":21001)"));
  const Exchange before = member.call("GET health/connect/web?passing");
  const Exchange blocked = member.call(fmt::format("GET health/connect/web?passing&index={}", before.index()));
  body("PUT agent/check/fail/service:a");
  member.loop.run_for(milliseconds(100));
  EXPECT_EQ(blocked.status(), 200);
  EXPECT_THAT(ids("GET health/connect/web?passing", "", "Service"), ::testing::ElementsAre("b-sidecar-proxy"));
  body("PUT agent/service/deregister/b");
  EXPECT_THAT(ids("GET health/connect/web", "", "Service"), ::testing::ElementsAre("a-sidecar-proxy"));
}

TEST_F(MeshRoutes, UnreadableIntentionAllowsNothing) {
  member.put(mesh::entry_key(mesh::kServiceIntentions, "db"), R"({"Version":2})");
  EXPECT_EQ(member.call("GET connect/intentions/check?source=web&destination=db").status(), 500);
  EXPECT_EQ(member.call("GET connect/intentions/match?by=destination&name=db").status(), 500);
  body("DELETE config/service-intentions/db");
  EXPECT_THAT(body("GET connect/intentions/check?source=web&destination=db"), ::testing::HasSubstr("true"));
}

TEST_F(MeshRoutes, ConfigEntriesAreLimitedInSizeAndNumber) {
  const std::string large = fmt::format(R"({{"Kind":"proxy-defaults","Name":"global","Config":{{"a":"{}"}}}})",
                                        std::string(mesh::kMaxEntryBytes, 'a'));
  EXPECT_THAT(member.call("PUT config", large).body(), ::testing::HasSubstr("would exceed"));
  for (int count = 1; count < 16'384; ++count) {
    member.put(mesh::entry_key(mesh::kServiceDefaults, std::to_string(count)), "{}");
  }
  body("PUT connect/intentions/exact?source=web&destination=db", R"({"Action":"allow"})");
  EXPECT_EQ(member.call("PUT config", R"({"Kind":"service-defaults","Name":"db"})").status(), 413);
  body("PUT connect/intentions/exact?source=web&destination=db", R"({"Action":"deny"})");
}

TEST_F(MeshRoutes, IntentionKeepsItsIdThroughChangesOfItsEntry) {
  body("PUT connect/intentions/exact?source=web&destination=db", R"({"Action":"allow"})");
  const wire::Texts before = ids("GET connect/intentions", "");
  const std::string entry = R"({"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Action":"deny"}]})";
  EXPECT_THAT(body("PUT config?cas=0", entry), ::testing::StartsWith("false"));
  EXPECT_THAT(body("PUT config", entry), ::testing::StartsWith("true"));
  EXPECT_EQ(ids("GET connect/intentions", ""), before);
  body("PUT connect/intentions/" + before.at(0), R"({"SourceName":"api","DestinationName":"db","Action":"deny"})");
  EXPECT_THAT(body("GET connect/intentions/" + before.at(0)), ::testing::HasSubstr(R"("SourceName":"api")"));
  body("DELETE connect/intentions/" + before.at(0));
  EXPECT_EQ(member.call("GET config/service-intentions/db").status(), 404);
}

}  // namespace
}  // namespace witan::api::consul::testing
