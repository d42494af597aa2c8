#include "services/mesh/intentions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "services/mesh/config_entries.h"
#include "services/mesh/identity.h"

namespace witan::mesh {
namespace {

TEST(Intentions, ExactDestinationDecidesBeforeExactSource) {
  std::vector<Intention> all = {{"*", "*"}, {"web", "*"}, {"*", "db"}, {"web", "db"}, {"api", "db"}, {"web", "Db"}};
  for (const std::string_view expected : {"web => db (deny)", "* => db (deny)", "web => * (deny)", "* => * (deny)"}) {
    const Intention* const found = deciding(all, "web", "db");
    ASSERT_NE(found, nullptr);
    EXPECT_EQ(found->text(), expected);
    all.erase(all.begin() + (found - all.data()));
  }
  EXPECT_EQ(deciding(all, "web", "db"), nullptr);
}

TEST(Identity, OnlyOneNameOfAServiceCounts) {
  const std::string web = Identity{"a.consul", "dc1", "web"}.uri();
  EXPECT_EQ(identity_among(wire::Texts{"web", web})->service, "web");
  EXPECT_FALSE(identity_among(wire::Texts{web, Identity{"a.consul", "dc1", "db"}.uri()}));
  for (const std::string& wrong : {web + "/x", web + "%2f", web.substr(1), std::string("spiffe://a.consul")}) {
    EXPECT_FALSE(parse_identity(wrong)) << wrong;
  }
}

TEST(ConfigEntries, StoredFormIsReadOnlyAtItsKey) {
  const std::string stored = R"({"Version":1,"Kind":"service-intentions","Name":"*","Sources":[{"Name":"web",)"
                             R"("Allows":true,"ID":"1","Created":5,"Updated":6}]})";
  const Result<ConfigEntry> entry = decode_config_entry("/witan/mesh/config/service-intentions/*", stored);
  ASSERT_TRUE(entry) << entry.error().message;
  EXPECT_EQ(entry->sources.at(0).text(), "web => * (allow)");
  EXPECT_EQ(encode(*entry), stored);
  EXPECT_EQ(decode_config_entry(entry_key(kServiceIntentions, "db"), stored).error().code, Code::Corrupt);
}

TEST(ConfigEntries, FeaturesThatWitanLacksAreRefused) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {R"("service-intentions","Sources":[{"Name":"a","Permissions":[{"Action":"deny"}]}])", "Permissions"},
      {R"("service-intentions","Sources":[{"Name":"a","Permissions":{"Action":"deny"}}])", "support Permissions"},
      {R"("service-intentions","Sources":[{"Name":"a","Action":"allow","Peer":"p"}])", "peering"},
      {R"("service-intentions","Sources":[{"Name":"a*","Action":"allow"}])", "no name of a service"},
      {R"("service-intentions","Sources":[{"Name":"a","Action":"allow"},{"Name":"a","Action":"deny"}])", "more than"},
      {R"("service-defaults","MutualTLSMode":"permissive")", "MutualTLSMode"},
      {R"("service-defaults","Protokoll":"tcp")", "Protokoll"},
      {R"("proxy-defaults")", "global"},
      {R"("service-splitter")", "invalid config entry kind"}};
  for (const auto& [fields, reason] : cases) {
    const Result<ConfigEntry> entry = parse_config_entry(R"({"Name":"db","Kind":)" + std::string(fields) + '}');
    ASSERT_FALSE(entry) << fields;
    EXPECT_THAT(entry.error().message, ::testing::HasSubstr(reason));
  }
}

}  // namespace
}  // namespace witan::mesh
