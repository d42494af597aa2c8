#include "api/consul/acl/rules.h"

#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "auth/rights.h"

namespace witan::api::consul {
namespace {

auth::Rights rights_of_text(std::string_view text) {
  return auth::Rights::compile({}, parse_rules(text).value(), false);
}

TEST(ConsulRules, HclAndBothFormsOfJsonGiveEqualRights) {
  const auth::Rights rights = rights_of_text(R"(
      key_prefix "a/" { policy = "write" }
      key "a/b" { policy = "deny" }
      service "web" { policy = "read" intentions = "write" }
      operator = "read"
      keyring = "write"
      query_prefix "" { policy = "read" })");
  EXPECT_TRUE(rights.allows(auth::Resource::Entry, auth::Verb::Write, "a/bc"));
  EXPECT_FALSE(rights.allows(auth::Resource::Entry, auth::Verb::Read, "a/b"));
  EXPECT_FALSE(rights.allows(auth::Resource::Service, auth::Verb::Write, "web"));
  EXPECT_TRUE(rights.allows(auth::Resource::Operator, auth::Verb::Read));
  EXPECT_EQ(rights.digest(), rights_of_text(R"({"key_prefix":{"a/":{"policy":"write"}},"operator":"read",
      "query_prefix":{"":{"policy":"read"}},
      "key":[{"a/b":[{"policy":"deny"}]}],"service":{"web":{"Policy":"read","intentions":"write"}}})")
                                 .digest());
  EXPECT_TRUE(parse_rules("").value().empty());
}

TEST(ConsulRules, RuleThatCouldBeMisreadIsRejectedWithItsLine) {
  for (const std::string_view rule :
       {R"(keys "a" { policy = "read" })", R"(key "a" { policy = "all" })", R"(node "a" { policy = "list" })",
        R"(key "a" {})", R"(key { policy = "read" })", R"(key = "read")", R"(acl_prefix = "read")",
        R"(key "a" { policy = "deny" policy = "read" })", R"(operator { policy = "read" })",
        R"(key "a" { policy = 1 })", R"(namespace "n" { key "a" { policy = "read" } })",
        R"(key "a" { policy = "read")"}) {
    const auto rules = parse_rules("# first\n" + std::string(rule));
    ASSERT_FALSE(rules) << rule;
    EXPECT_THAT(rules.error().message, ::testing::HasSubstr("line 2: ")) << rule;
  }
}

}  // namespace
}  // namespace witan::api::consul
