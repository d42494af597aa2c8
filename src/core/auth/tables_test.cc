#include "core/auth/tables.h"

#include <string>
#include <utility>

#include <gtest/gtest.h>

namespace witan::auth::tables_test {
namespace {

TEST(AccessTables, AChangeRemovesThenPutsAndKeepsTheOrder) {
  const Tables before{.revision = 4, .users = {{"a"}, {"c"}, {"d"}}, .roles = {{"r"}}, .policies = {{"p"}}};
  Change change = Change::of(before);
  change.put.settings.enabled = true;
  change.put.users = {{"d", "new"}, {"b"}, {"a", "again"}};
  change.removed_users = {"missing", "c", "a"};
  change.removed_policies = {"p"};
  const Tables after = apply_change(before, decode_change(encode(change)).value_or(Change()));
  const Tables expected{
      .revision = 5, .settings = {.enabled = true}, .users = {{"a", "again"}, {"b"}, {"d", "new"}}, .roles = {{"r"}}};
  EXPECT_EQ(encode(after).view(), encode(expected).view());
  EXPECT_EQ(after.user("b"), &after.users[1]);
  EXPECT_EQ(after.user("c"), nullptr);
}

TEST(AccessTables, TheEncodingKeepsTheFields) {
  const Links links{{"p"}, {{"web", {"dc"}, true}}, {{"n"}}};
  const Tables tables{
      7,
      {true, true, 3, "key"},
      {{"u", "hash", {"r"}, 2, 3}},
      {{"r", "id", "text", {{"a", "b", Grant::Type::Write}}, links, 4, 5}},
      {{"p", "name", "text", "source", {{Resource::Acl, "", true, Rule::Level::Read}}, {"dc"}, true, 5, 6}},
      {{"t", "secret", "text", {"r"}, links, true, 10, 20, 6, 7}}};
  const Tables read = decode_tables(encode(tables)).value_or(Tables());
  ASSERT_EQ(encode(read).view(), encode(tables).view());
  EXPECT_EQ(read.settings.secret, "key");
  EXPECT_EQ(read.users.at(0).credentials, 3U);
  EXPECT_EQ(read.roles.at(0).grants.at(0).type, Grant::Type::Write);
  EXPECT_TRUE(read.roles.at(0).links.services.at(0).elsewhere);
  EXPECT_EQ(read.tokens.at(0).expires_at_ms, 20);
  // The default of a rule is not the value 0, which the encoding omits.
  const Rule& rule = read.policies.at(0).rules.at(0);
  EXPECT_EQ(std::pair(rule.resource, rule.level), std::pair(Resource::Acl, Rule::Level::Read));
}

TEST(AccessTables, ARuleKeepsEachResourceAndLevel) {
  for (size_t i = 0; i < 4 * kResources; ++i) {
    const Rule rule{static_cast<Resource>(i / 4), "", false, static_cast<Rule::Level>(i % 4)};
    const Tables read = decode_tables(encode(Tables{.policies = {{.id = "p", .rules = {rule}}}})).value_or(Tables());
    EXPECT_EQ(read.policies.at(0).rules.at(0).resource, rule.resource);
    EXPECT_EQ(read.policies.at(0).rules.at(0).level, rule.level);
  }
}

TEST(AccessTables, DisorderDamageAndUnknownFieldsAreRejected) {
  EXPECT_FALSE(decode_tables(encode(Tables{.users = {{"b"}, {"a"}}})));
  EXPECT_FALSE(decode_tables(encode(Tables{.tokens = {{"a"}, {"a"}}})));
  const std::string bytes(encode(Tables{.users = {{"alice"}}}).view());
  EXPECT_TRUE(decode_tables(bytes));
  EXPECT_FALSE(decode_tables(bytes.substr(0, bytes.size() - 1)));
  EXPECT_FALSE(decode_tables(bytes + "\x78\x01"));
  EXPECT_FALSE(decode_change("\x78\x01"));
}

}  // namespace
}  // namespace witan::auth::tables_test
