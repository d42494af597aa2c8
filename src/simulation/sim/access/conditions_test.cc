// Worlds of the library in which one of the conditions of draw_library_plan() is the only fault.
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "simulation/sim/world.h"

namespace witan::sim::conditions_test {

Plan calm_plan() {
  Plan plan;
  plan.seed = 1;
  plan.clients = {.kv = 1, .watchers = 0, .lease = 0, .lock = 0, .election = 0, .library = 3, .think = seconds(1)};
  return plan;
}

std::map<std::string, uint64_t> counts_of(const Plan& plan) {
  const Verdict verdict = World(plan).run();
  for (const verify::Violation& violation : verdict.violations) ADD_FAILURE() << verify::describe(violation);
  return verdict.counts;
}

TEST(Conditions, ExpiredTokensAndEnabledAccessControlCostNoLeaseAndNoWatch) {
  for (const Duration enabled_after : {seconds(0), seconds(7)}) {
    Plan plan = calm_plan();
    plan.logins = Logins{.token_ttl = seconds(3600), .jwt = true};
    auto undisturbed = counts_of(plan);
    plan.logins = Logins{.token_ttl = seconds(2), .jwt = true, .enabled_after = enabled_after};
    auto counts = counts_of(plan);
    EXPECT_GT(counts["path: writes of users"], 100u);
    EXPECT_EQ(counts["library: leases"], undisturbed["library: leases"]);
    EXPECT_EQ(counts["library: watches"], plan.clients.library);
  }
}

TEST(Conditions, ProgramsContinueAfterAFullQuota) {
  Plan plan = calm_plan();
  plan.settings.memory_quota = int64_t{128} << 10;
  auto counts = counts_of(plan);
  EXPECT_GT(counts["fault: quota filled"], 0u);
}

TEST(Conditions, AnOutageOutlastsTheLeasesOfPrograms) {
  Plan plan = calm_plan();
  auto undisturbed = counts_of(plan);
  plan.faults.outage = 30;
  auto counts = counts_of(plan);
  EXPECT_GT(counts["library: leases"], undisturbed["library: leases"]);
}

}  // namespace witan::sim::conditions_test
