#include "api/consul/acl/rules.h"

#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/consul/acl/policy_repair.h"
#include "core/auth/rights.h"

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
        R"(key "a" { policy = "deny" po_licy = "read" })", R"(operator { policy = "read" })",
        R"(key "a" { policy = 1 })", R"(namespace "n" { key "a" { policy = "read" } })",
        R"(key "a" { policy = "read")"}) {
    const auto rules = parse_rules("# first\n" + std::string(rule));
    ASSERT_FALSE(rules) << rule;
    EXPECT_THAT(rules.error().message, ::testing::HasSubstr("line 2: ")) << rule;
  }
}

TEST(ConsulRules, AllLineEndsGiveEqualRules) {
  const auto rules = parse_rules(R"(key_prefix "" { policy = "read" } key "a" { policy = "deny" })").value();
  for (const std::string end : {"\n", "\r\n", "\r"}) {
    std::string text = "\xef\xbb\xbf";
    for (const char* line :
         {R"(key_prefix "" { policy = "read" })", "# except", R"(key "a" { policy = "deny" })", ""}) {
      text.append(line).append(end);
    }
    EXPECT_EQ(parse_rules(text).value(), rules);
  }
}

TEST(ConsulRules, RepairOfAStoredPolicyOnlyRemovesRights) {
  using enum auth::Rule::Level;
  const auto acl = [](auth::Rule::Level level) { return auth::Rule{auth::Resource::Acl, "", true, level}; };
  const auth::Rule key{auth::Resource::Entry, "a", false, Read};
  auth::Policy policy{.source = R"(acl = "write" acl = "read" key "a" { policy = "read" })",
                      .rules = {acl(Write), acl(Read), key}};
  policy.rules = repaired_rules(policy);
  EXPECT_THAT(policy.rules, ::testing::ElementsAre(key, acl(Read)));
  EXPECT_EQ(repaired_rules(policy), policy.rules);
  EXPECT_TRUE(repaired_rules({.source = R"(acl = "write" acl = "")", .rules = {acl(Write)}}).empty());
  policy = {.source = R"(acl = "deny" acl = "write")", .rules = {acl(Deny), acl(Write)}};
  EXPECT_EQ(repaired_rules(policy), policy.rules);
}

}  // namespace
}  // namespace witan::api::consul
