#include "recipes/configuration/verify/configuration.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

namespace witan::verify::configuration_test {

// Version 1 is activated, 2 fails in a canary, 3 is activated. The program "late" starts last and rejects version 3.
ConfigHistory sound() {
  ConfigHistory history{.kept = 16, .stored_at_rest = {1, 3}};
  history.versions[1] = {.bytes = "one", .activated = {10}, .answers = {{"early", true}}};
  history.versions[2] = {.bytes = "two", .tried = {20}};
  history.versions[3] = {.bytes = "three", .activated = {30}, .answers = {{"early", true}}};
  history.programs["early"] = {
      .accepted = {{"one", {9}}, {"two", {19}}, {"three", {29}}},
      .uses = {{1, "one", false, {11}}, {2, "two", true, {21}}, {1, "one", false, {22}}, {3, "three", false, {31}}},
      .rest = ConfigProgram::Rest{.acceptable = {"one", "two", "three"}, .reported = 3}};
  history.programs["late"] = {.accepted = {{"one", {40}}},
                              .uses = {{1, "one", false, {41}}},
                              .rest = ConfigProgram::Rest{.acceptable = {"one"}, .reported = 1, .reported_problem = 3}};
  history.pushes = {
      {1, CallOutcome::Ok}, {2, CallOutcome::Failed}, {3, CallOutcome::Unknown}, {0, CallOutcome::Failed}};
  return history;
}

using Rules = std::set<std::string>;

Rules broken_by(void (*change)(ConfigHistory&)) {
  ConfigHistory history = sound();
  change(history);
  Rules rules;
  for (const Violation& violation : check_configuration(history)) rules.insert(violation.rule);
  return rules;
}

TEST(ConfigurationChecker, AcceptsASoundHistory) {
  EXPECT_EQ(broken_by([](ConfigHistory&) {}), Rules());
}

TEST(ConfigurationChecker, RejectsWrongUses) {
  EXPECT_EQ(broken_by([](auto& h) { h.programs["early"].uses[0].bytes = "on"; }), Rules{"whole"});
  EXPECT_EQ(broken_by([](auto& h) { h.programs["late"].accepted.clear(); }), Rules{"whole"});
  EXPECT_EQ(broken_by([](auto& h) { h.programs["early"].uses[0].when = {9}; }), Rules{"activated"});
  EXPECT_EQ(broken_by([](auto& h) { h.versions[2].tried = Instant::never(); }), Rules{"canary"});
  EXPECT_EQ(broken_by([](auto& h) { h.programs["early"].uses[1] = {3, "three", false, {31}}; }), Rules{"backwards"});
}

TEST(ConfigurationChecker, AllowsAnOlderVersionAfterARestartOnlyAfterARejection) {
  EXPECT_EQ(broken_by([](auto& h) { h.programs["late"].inherited = 3; }), Rules{"restart"});
  const auto rejected = [](ConfigHistory& history) {
    history.programs["late"].inherited = 3;
    history.programs["late"].rejected["three"] = {39};
  };
  EXPECT_EQ(broken_by(rejected), Rules());
}

TEST(ConfigurationChecker, RejectsAWrongStateAtRest) {
  EXPECT_EQ(broken_by([](auto& h) { h.programs["late"].rest->acceptable.insert("three"); }), Rules{"newest"});
  EXPECT_EQ(broken_by([](auto& h) { h.programs["early"].rest->reported = 1; }), Rules{"report"});
  EXPECT_EQ(broken_by([](auto& h) { h.programs["late"].rest->reported_problem = 0; }), Rules{"report"});
  EXPECT_EQ(broken_by([](auto& h) { h.offer_at_rest = true; }), Rules{"abandoned"});
  EXPECT_EQ(broken_by([](auto& h) { h.stored_at_rest.insert(2); }), Rules{"abandoned"});
}

TEST(ConfigurationChecker, RejectsWrongPushes) {
  EXPECT_EQ(broken_by([](auto& h) { h.versions[3].answers["late"] = false; }), Rules{"unanimous"});
  EXPECT_EQ(broken_by([](auto& h) { h.versions[3].answers["late"] = true; }), Rules{"unanimous"});
  EXPECT_EQ(broken_by([](auto& h) { h.pushes[0].outcome = CallOutcome::Failed; }), Rules{"outcome"});
  EXPECT_EQ(broken_by([](auto& h) { h.pushes[1].outcome = CallOutcome::Ok; }), Rules{"outcome"});
}

}  // namespace witan::verify::configuration_test
