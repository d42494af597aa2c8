#include "core/auth/judge.h"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace witan::auth::judge_test {
namespace {

constexpr WallTime kNow{1000};

Tables sample() {
  return {.revision = 9,
          .settings = {.enabled = true},
          .users = {{.name = "a:b", .roles = {"gone", "reader"}, .created = 2, .credentials = 5},
                    {.name = "bob", .roles = {"gone", "reader"}, .created = 3, .credentials = 3},
                    {.name = "root", .created = 4, .credentials = 4},
                    {.name = "sue", .roles = {"root"}, .created = 6, .credentials = 6}},
          .roles = {{.name = "anonymous", .grants = {{"public"}}},
                    {.name = "reader", .grants = {{"k"}}, .links = {.policies = {"p"}}}},
          .policies = {{.id = "p", .rules = {{Resource::Entry, "e", false, Rule::Level::Write}}},
                       {.id = "q", .rules = {{Resource::Entry, "e", false, Rule::Level::Deny}}, .elsewhere = true}},
          .tokens = {{.accessor = "t", .secret = "s", .roles = {"reader"}, .expires_at_ms = 2000, .created = 7}}};
}

Judge judge_of(Tables tables) { return Judge(std::make_shared<const Tables>(std::move(tables))); }
bool reads(const Standing& who, std::string_view key) { return who.rights->allows(Resource::Key, Verb::Read, key); }

RightsPtr rights_with(Links links) {
  Tables tables = sample();
  tables.tokens[0] = {.accessor = "t", .links = std::move(links)};
  return judge_of(std::move(tables)).standing("token:t", kNow).rights;
}

TEST(Judge, EverybodyIsRootWhileAccessControlIsOff) {
  EXPECT_TRUE(Judge().standing("", kNow).rights->is_root());
  EXPECT_EQ(Judge().standing("user:0:bob", kNow).owner, 0U);
  EXPECT_FALSE(Judge().standing_if_enabled("", kNow).rights->is_root());
}

TEST(Judge, CertificateCountsOnlyWithThePresentCredentialId) {
  Tables tables = sample();
  EXPECT_FALSE(judge_of(tables).standing(certified_subject("bob", ""), kNow).known);
  tables.users[1].credential_id = "ab";
  EXPECT_TRUE(reads(judge_of(tables).standing(certified_subject("bob", "ab"), kNow), "k"));
  for (const char* const id : {"", "a", "abc", "ab:bob"}) {
    EXPECT_EQ(user_of(certified_subject("bob", id)), "bob");
    EXPECT_FALSE(reads(judge_of(tables).standing(certified_subject("bob", id), kNow), "public")) << id;
    EXPECT_TRUE(judge_of(tables).is_revoked(certified_subject("bob", id))) << id;
  }
  tables.users[1].set_password("new", 10);
  EXPECT_FALSE(judge_of(tables).standing(certified_subject("bob", "ab"), kNow).known);
  EXPECT_TRUE(judge_of(tables).standing(user_subject("bob", 0), kNow).known);
}

TEST(Judge, OrdinaryChangeOfAPasswordIsNoRevocation) {
  Tables tables = sample();
  EXPECT_FALSE(judge_of(tables).is_revoked(user_subject("a:b", 2)));
  EXPECT_FALSE(judge_of(tables).is_revoked(user_subject("stranger", 0)));
  EXPECT_TRUE(judge_of(tables).is_revoked(user_subject("deleted", 2)));
  EXPECT_TRUE(judge_of(tables).is_revoked(user_subject("sue", 5)));  // an earlier user of this name
  tables.users[0].sasl_secret = "renewed";
  EXPECT_TRUE(judge_of(tables).is_revoked(user_subject("a:b", 2)));
  EXPECT_FALSE(judge_of(tables).is_revoked(user_subject("a:b", 5)));
  tables.settings.enabled = false;
  EXPECT_FALSE(judge_of(tables).is_revoked(user_subject("deleted", 2)));
}

TEST(Judge, OwnRoleWithTheNameOfTheBackupRoleGivesNoBackup) {
  Tables tables = sample();
  tables.users[1].roles = {std::string(kBackupRole)};
  EXPECT_TRUE(judge_of(tables).standing("user:3:bob", kNow).may_back_up());
  EXPECT_FALSE(judge_of(tables).standing("user:3:bob", kNow).may_compact());
  tables.roles.push_back({.name = std::string(kBackupRole)});
  EXPECT_FALSE(judge_of(tables).standing("user:3:bob", kNow).may_back_up());
}

TEST(Judge, AUserHasTheRightsOfItsRolesOnly) {
  const Judge judge = judge_of(sample());
  const Standing user = judge.standing(user_subject("a:b", 5), kNow);
  EXPECT_TRUE(user.known && reads(user, "k") && !reads(user, "public"));
  EXPECT_TRUE(user.rights->allows(Resource::Entry, Verb::Write, "e"));
  EXPECT_EQ(user.owner, 2U);
  EXPECT_EQ(judge.standing("user:3:bob", kNow).rights, user.rights);
  EXPECT_FALSE(judge.standing("user:4:root", kNow).rights->is_root());
  EXPECT_TRUE(judge.standing("user:6:sue", kNow).rights->is_root());
  EXPECT_TRUE(judge.standing(kMemberSubject, kNow).rights->is_root());
}

TEST(Judge, StaleAndUnknownSubjectsHaveNoRights) {
  const Judge judge = judge_of(sample());
  for (const char* const subject : {"user:2:a:b", "user:5:sue", "user:5:eve", "token:u", "token:", "ip:127.0.0.1"}) {
    const Standing who = judge.standing(subject, kNow);
    EXPECT_FALSE(who.known) << subject;
    EXPECT_EQ(who.rights->intervals(), 0U) << subject;
  }
}

TEST(Judge, ACertificateWithoutAUserIsAnonymous) {
  const Judge judge = judge_of(sample());
  EXPECT_TRUE(reads(judge.standing("user:0:bob", kNow), "k"));
  for (const std::string& subject : {std::string(), user_subject("eve", 0), token_subject(kAnonymousToken)}) {
    const Standing who = judge.standing(subject, kNow);
    EXPECT_TRUE(reads(who, "public") && !reads(who, "k")) << subject;
    EXPECT_EQ(who.owner, kAnonymousOwner);
  }
}

TEST(Judge, ATokenExpiresAlsoInTheCache) {
  const Judge judge = judge_of(sample());
  EXPECT_TRUE(reads(judge.standing("token:t", WallTime{1999}), "k"));
  EXPECT_FALSE(reads(judge.standing("token:t", WallTime{2000}), "k"));
  EXPECT_EQ(judge.token_with_secret("s"), judge.tables().token("t"));
  EXPECT_EQ(judge.token_with_secret("t"), nullptr);
}

TEST(Judge, ReservedPoliciesAndIdentitiesStandForRules) {
  EXPECT_TRUE(rights_with({.policies = {std::string(kManagementPolicy)}})->is_root());
  const RightsPtr reader = rights_with({.policies = {std::string(kReadOnlyPolicy)}});
  EXPECT_TRUE(reader->allows(Resource::Service, Verb::Read, Names{}));
  EXPECT_FALSE(reader->allows_some(Resource::Entry, Verb::Write, {}));
  EXPECT_FALSE(reader->allows_some(Resource::Key, Verb::Read, {}));
  const RightsPtr web = rights_with({.services = {{"web"}, {.name = "db", .elsewhere = true}}, .nodes = {{"n1"}}});
  EXPECT_TRUE(web->allows(Resource::Service, Verb::Write, "web-sidecar-proxy"));
  EXPECT_TRUE(web->allows(Resource::Node, Verb::Write, "n1"));
  EXPECT_FALSE(web->allows(Resource::Service, Verb::Write, "db"));
  EXPECT_TRUE(rights_with({.policies = {"missing", "p", "q"}})->allows(Resource::Entry, Verb::Write, "e"));
}

TEST(Judge, OtherPrincipalsAreNoSubjects) {
  using Principals = std::vector<std::string_view>;
  EXPECT_EQ(subject_of(Principals{"ip:127.0.0.1", "digest:user:1", "sasl:member:"}), "");
  EXPECT_EQ(subject_of(Principals{"user:1:a", "ip:127.0.0.1"}), "user:1:a");
  EXPECT_EQ(subject_of(Principals{"super:", "user:1:a"}), "super:");
  EXPECT_EQ(describe_subject("user:7:a:b"), "user a:b");
  EXPECT_EQ(describe_subject(""), "anonymous");
}

}  // namespace
}  // namespace witan::auth::judge_test
