#include "simulation/verify/access.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace witan::verify::access_test {
namespace {

using Kind = AccessUse::Kind;

// The user "u" has its grants from revision 10 to 20 and from 30 on. Its password changes at revision 40. The time of
// each change is 10 times its revision.
std::string broken_rule(const AccessUse& use) {
  const std::vector<AccessTables::Grant> grants = {
      {"a", "c", true, true}, {"c", "e", true, false}, {"e", "", true, false}};
  const auto tables = [&](int64_t revision, const char* password, const char* role) {
    return AccessTables{revision, Instant{10 * revision}, true, {{"u", {password, {role}}}}, {{"r", grants}}};
  };
  const std::vector<AccessTables> log = {
      {}, tables(10, "old", "r"), tables(20, "old", "gone"), tables(30, "old", "r"), tables(40, "new", "r")};
  const std::vector<Violation> found = check_access(log, {&use, 1});
  return found.empty() ? "" : found[0].rule;
}

TEST(AccessChecker, RejectsAWriteAfterARevocationOrANewPassword) {
  for (const int64_t revision : {11, 20, 31, 40}) {
    EXPECT_EQ(broken_rule({Kind::Change, "u", "old", true, "a", "", revision}), "") << revision;
  }
  for (const int64_t revision : {21, 30, 41}) {
    EXPECT_EQ(broken_rule({Kind::Change, "u", "old", true, "a", "", revision}), "write without right") << revision;
  }
  EXPECT_EQ(broken_rule({Kind::Change, "u", "new", true, "a", "", 41}), "");
}

TEST(AccessChecker, RejectsAWriteWithoutAGrant) {
  EXPECT_EQ(broken_rule({Kind::Change, "", "", true, "z", "", 10}), "");
  EXPECT_EQ(broken_rule({Kind::Change, "", "", true, "a", "", 11}), "write without right");
  EXPECT_EQ(broken_rule({Kind::Change, "v", "old", true, "a", "", 11}), "write without right");
  EXPECT_EQ(broken_rule({Kind::Change, "u", "old", true, "c", "", 11}), "write without right");
}

TEST(AccessChecker, RejectsARangeWithAGap) {
  EXPECT_EQ(broken_rule({Kind::Answer, "u", "old", false, "a", "e", 15}), "");
  EXPECT_EQ(broken_rule({Kind::Answer, "u", "old", false, "a", "f", 15}), "answer without right");
  EXPECT_EQ(broken_rule({Kind::Answer, "u", "old", true, "a", "d", 15}), "answer without right");
}

TEST(AccessChecker, OnlyASerializableReadMayUseOldTables) {
  EXPECT_EQ(broken_rule({Kind::Answer, "u", "old", false, "a", "", 20}), "");
  EXPECT_EQ(broken_rule({Kind::Answer, "u", "new", false, "a", "", 20}), "");
  EXPECT_EQ(broken_rule({Kind::Answer, "u", "old", false, "a", "", 20, Instant{201}}), "answer without right");
  EXPECT_EQ(broken_rule({Kind::Answer, "u", "old", false, "a", "", 21}), "answer without right");
}

TEST(AccessChecker, RejectsAnEventThatArrivesBeforeTheRightReturns) {
  AccessUse event{Kind::Event, "u", "old", false, "a", "", 21};
  EXPECT_EQ(broken_rule(event), "");
  event.returned = Instant{299};
  EXPECT_EQ(broken_rule(event), "event without right");
  event.revision = 20;
  EXPECT_EQ(broken_rule(event), "");
  EXPECT_EQ(broken_rule({Kind::Event, "u", "old", false, "a", "", 41}), "event without right");
}

TEST(AccessChecker, RejectsALoginWithAnEndedPassword) {
  EXPECT_EQ(broken_rule({.kind = Kind::Login, .user = "u", .password = "old", .invoked = Instant{400}}), "");
  EXPECT_EQ(broken_rule({.kind = Kind::Login, .user = "u", .password = "old", .invoked = Instant{401}}),
            "login without password");
  EXPECT_EQ(broken_rule({.kind = Kind::Login, .user = "u", .password = "new", .returned = Instant{399}}),
            "login without password");
}

}  // namespace
}  // namespace witan::verify::access_test
