#include "simulation/verify/datacenters/rights.h"

#include <gtest/gtest.h>

#include <utility>

namespace witan::verify::datacenters {
namespace {

constexpr uint32_t kMember = 1;
constexpr uint32_t kAgent = 2;
constexpr uint32_t kProxy = 3;

Instant at(int second) { return Instant() + seconds(second); }

// The token "t" has the right "a" by its role, and the source "web" is allowed.
State granting() {
  return {
      .tokens = {{"t", {.roles = {"id"}, .compiled = {"a"}}}}, .roles = {{"id", {"a"}}}, .intentions = {{"web", true}}};
}

// Both datacenters and one member of the primary begin with granting().
class CopiedRights : public ::testing::Test {
 protected:
  CopiedRights() {
    apply(0, granting());
    apply(0, granting(), Datacenter::Primary, kMember);
    apply(0, granting(), Datacenter::Secondary);
  }

  void apply(int second, State state, Datacenter datacenter = Datacenter::Primary,
             uint32_t member = Period::kCommitted) {
    for (Period& period : history_.periods) {
      if (period.datacenter == datacenter && period.member == member && period.end > at(second))
        period.end = at(second);
    }
    history_.periods.push_back({datacenter, member, at(second), Instant::never(), std::move(state)});
  }

  void revoke_in_primary(int second) {
    apply(second, {});
    apply(second, {}, Datacenter::Primary, kMember);
  }

  Read& read(int second, uint32_t machine, Answer answer) {
    return history_.reads.emplace_back(Read{.machine = machine,
                                            .at_agent = machine == kAgent,
                                            .token = "t",
                                            .right = "a",
                                            .path = "/a",
                                            .sent = at(second),
                                            .returned = at(second + 1),
                                            .answer = answer});
  }

  Ping& ping(int second, bool echoed = true) {
    return history_.pings.emplace_back(Ping{"web", "t", kProxy, "t", at(second), at(second + 2), echoed});
  }

  Names broken() const {
    Names rules;
    for (const Violation& violation : check_rights(history_)) rules.insert(violation.rule);
    return rules;
  }

  History history_{.replication_token = "t"};
};

TEST_F(CopiedRights, RejectsTheRightOfALaterRole) {
  State state = granting();
  state.roles = {{"later id", {"a"}}};
  apply(10, state, Datacenter::Secondary);
  EXPECT_EQ(broken(), Names{"inherited"});
}

TEST_F(CopiedRights, RejectsACopyThatMixesAnOldTokenWithANewRole) {
  State state{.roles = {{"id", {"b"}}}};
  apply(10, state);
  state.tokens["t"] = {.roles = {"id"}, .compiled = {"b"}};
  apply(11, state, Datacenter::Secondary);
  EXPECT_EQ(broken(), Names{"foreign"});
}

TEST_F(CopiedRights, RejectsALostLinkUnlessTheRoleWasRestored) {
  State state = granting();
  state.tokens["t"] = {.roles = {"id"}, .local = true};
  apply(30, state, Datacenter::Secondary);
  EXPECT_EQ(broken(), Names{"lost"});
  apply(10, {});
  apply(20, granting());
  EXPECT_EQ(broken(), Names());
}

TEST_F(CopiedRights, RejectsTheRefusalOfAValidCaller) {
  read(10, kMember, Answer::Denied);
  EXPECT_EQ(broken(), Names{"lost"});
}

TEST_F(CopiedRights, MemberThatIsBehindMayGrantOnlyStaleReads) {
  apply(10, {});
  read(20, kMember, Answer::Granted);
  EXPECT_EQ(broken(), Names());
  read(30, kMember, Answer::Granted).consistent = true;
  EXPECT_EQ(broken(), Names{"revoked"});
}

TEST_F(CopiedRights, RejectsAReadAfterTheMemberHasAppliedTheRevocation) {
  revoke_in_primary(10);
  read(20, kMember, Answer::Granted);
  EXPECT_EQ(broken(), Names{"revoked"});
}

TEST_F(CopiedRights, RejectsAReadWithAnExpiredToken) {
  for (Period& period : history_.periods) period.state.tokens["t"].expires = at(10);
  read(20, kMember, Answer::Granted);
  EXPECT_EQ(broken(), Names{"revoked"});
}

TEST_F(CopiedRights, RejectsAKeptAnswerForAnExpiredToken) {
  for (Period& period : history_.periods) period.state.tokens["t"].expires = at(10);
  read(20, kAgent, Answer::Granted);
  EXPECT_EQ(broken(), Names{"expired"});
}

TEST_F(CopiedRights, RejectsAKeptAnswerOfAnotherToken) {
  read(10, kAgent, Answer::Granted).token = "other";
  EXPECT_EQ(broken(), Names{"foreign"});
}

TEST_F(CopiedRights, AgentMayKeepAnAnswerUntilTheTokenIsRefused) {
  revoke_in_primary(10);
  read(20, kAgent, Answer::Granted);
  EXPECT_EQ(broken(), Names());
  read(30, kAgent, Answer::UnknownToken).path = "/other";
  read(40, kAgent, Answer::Granted);
  EXPECT_EQ(broken(), Names{"kept"});
  apply(35, granting());
  EXPECT_EQ(broken(), Names());
}

TEST_F(CopiedRights, OnlyAnEarlyCrashExcusesAForgottenRefusal) {
  revoke_in_primary(10);
  read(20, kAgent, Answer::Denied);
  read(40, kAgent, Answer::Granted);
  history_.crashes = {{kAgent, at(30)}};
  EXPECT_EQ(broken(), Names{"kept"});
  history_.crashes = {{kAgent, at(21)}};
  EXPECT_EQ(broken(), Names());
}

TEST_F(CopiedRights, ProxyMayAdmitUntilItReceivesARefusal) {
  history_.updates = {{kProxy, at(1), granting().intentions}, {kProxy, at(21), {}}};
  revoke_in_primary(10);
  ping(20);
  EXPECT_EQ(broken(), Names());
  ping(30);
  EXPECT_EQ(broken(), Names{"admitted"});
}

TEST_F(CopiedRights, RejectsASourceThatThePrimaryNeverAllowed) {
  history_.updates = {{kProxy, at(1), {{"*", true}}}};
  ping(10).source = "other";
  EXPECT_EQ(broken(), Names{"foreign"});
}

TEST_F(CopiedRights, SettledComponentsServeValidCallers) {
  EXPECT_FALSE(check_settled(history_, read(10, kAgent, Answer::Granted)));
  EXPECT_TRUE(check_settled(history_, read(10, kAgent, Answer::None)));
  EXPECT_TRUE(check_settled(history_, read(10, kAgent, Answer::UnknownToken)));
  EXPECT_FALSE(check_settled(history_, ping(10)));
  EXPECT_TRUE(check_settled(history_, ping(10, false)));
}

TEST_F(CopiedRights, SettledSecondaryNeedsItsReplicationToken) {
  Read& in_secondary = read(10, kAgent, Answer::Granted);
  in_secondary.datacenter = Datacenter::Secondary;
  EXPECT_FALSE(check_settled(history_, in_secondary));
  history_.replication_token = "deleted";
  EXPECT_TRUE(check_settled(history_, in_secondary));
  history_.token_loss = TokenLoss::TakenBack;
  EXPECT_FALSE(check_settled(history_, in_secondary));
  in_secondary.answer = Answer::UnknownToken;
  EXPECT_TRUE(check_settled(history_, in_secondary));
}

TEST_F(CopiedRights, SettledComponentsKnowTheRevocationsOfThePrimary) {
  history_.replication_token = "r";
  apply(10, {.tokens = {{"r", {}}}, .intentions = granting().intentions});
  Read& in_secondary = read(20, kAgent, Answer::Granted);
  in_secondary.datacenter = Datacenter::Secondary;
  EXPECT_TRUE(check_settled(history_, in_secondary));
  EXPECT_TRUE(check_settled(history_, ping(20)));
  EXPECT_FALSE(check_settled(history_, ping(20, false)));
}

}  // namespace
}  // namespace witan::verify::datacenters
