#include "api/zookeeper/kerberos/short_names.h"
#include <gtest/gtest.h>
#include <string>

namespace witan::api::zookeeper {

namespace {

std::string short_name(const std::string& rules, const std::string& principal) {
  return ShortNames::parse({rules, "HOME", true, true}).value().id_of(principal);
}

TEST(ShortNames, HostAndRealmStayUnlessTheyAreRemoved) {
  EXPECT_EQ(ShortNames::parse({"DEFAULT", "HOME"})->id_of("app/h@HOME"), "app/h@HOME");
  EXPECT_EQ(ShortNames::parse({"DEFAULT", "HOME", true, false})->id_of("app/h@HOME"), "app@HOME");
  EXPECT_EQ(ShortNames::parse({"DEFAULT", "HOME", false, true})->id_of("app/h@HOME"), "app/h");
}

TEST(ShortNames, AForeignRealmGetsNoLocalNameWithoutARule) {
  EXPECT_EQ(short_name("DEFAULT", "root@AWAY"), "root@AWAY");
  EXPECT_EQ(short_name("DEFAULT", R"(root\@HOME@AWAY)"), R"(root\@HOME@AWAY)");
  EXPECT_EQ(short_name("RULE:[1:$1@$0](.*@AWAY)s/@.*//", "root@AWAY"), "root");
  EXPECT_EQ(short_name("RULE:[1:$1@$0](.*@AWAY)s/@.*//", "root@AWAY2"), "root@AWAY2");
}

TEST(ShortNames, TheFirstFittingRuleDecides) {
  const std::string rules = "RULE:[2:$2-$1](db.*)s/(.*)-/$1_/\n RULE:[1:$1]s/a/o/g DEFAULT";
  EXPECT_EQ(short_name(rules, "app/db1@HOME"), "db1_app");
  EXPECT_EQ(short_name(rules, "anna@HOME"), "onno");
  EXPECT_EQ(short_name(rules, "app/web@HOME"), "app");
}

TEST(ShortNames, MalformedRulesAreRefused) {
  for (const char* rules : {"RULE", "RULE:[1:$2]", "RULE:[1:$]", "RULE:[1:$1]([)", "RULE:[1:$1]s/a/$1/", "DEFAULT x"}) {
    EXPECT_FALSE(ShortNames::parse({rules})) << rules;
  }
}

}  // namespace

}  // namespace witan::api::zookeeper
