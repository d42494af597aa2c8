#include "simulation/sim/changes/fleet.h"

#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/env/testing/loop.h"

namespace witan::sim::changes {
namespace {

struct Kind {
  const char* name;
  std::unique_ptr<Application> (*make)(Rng);
};
constexpr std::array kApplications{Kind{"coordination", make_coordination}, Kind{"discovery", make_discovery},
                                   Kind{"messages", make_messengers},       Kind{"tasks", make_workers},
                                   Kind{"configuration", make_followers},   Kind{"placement", make_participants}};
constexpr std::array kChangeNames{"scale-in", "new ids", "no return", "long outage"};
constexpr Duration kLongestOutage = seconds(180);  // beyond the minute for which a placement remembers a crash

}  // namespace

Plan draw_plan(uint64_t seed) {
  Plan plan = draw_library_plan(seed);
  plan.clients.recipe = Recipe::Changes;
  plan.clients.with_recipe = 3 + Rng(seed).fork("hosts").below(7);  // the first one is the operator's
  plan.clients.library = 0;
  plan.settings.memory_quota = 0;  // a full quota is a lasting fault of its own, which the recipes' own worlds have
  plan.fault_period = seconds(10);
  plan.rest_patience += kLongestOutage + 5 * kPatience;
  return plan;
}

void Fleet::begin(uint64_t seed, Instant now, Duration fault_period) {
  Rng rng = Rng(seed).fork("fleet");
  const Kind& kind = kApplications[seed % kApplications.size()];
  application = kind.make(rng.fork("application"));
  change = static_cast<Change>(rng.below(kChangeNames.size()));
  spread = rng.chance(1, 2) ? milliseconds(10) : seconds(6);
  outage = Duration(rng.between(kPatience.count(), kLongestOutage.count()));
  // The end of the faults would also end an outage.
  changes_during_faults_ = change != Change::LongOutage && rng.chance(1, 3);
  if (changes_during_faults_) change_at = now + Duration(rng.between(0, fault_period.count()));
  ++counts[fmt::format("changes: {}, {}", kind.name, kChangeNames[static_cast<size_t>(change)])];
}

std::string Fleet::advance(const verify::Truth& truth, Instant now) {
  if (phase == Phase::Faults) demand_work(changes_during_faults_ ? Phase::Changing : Phase::Recovering, now);
  if (phase == Phase::Recovering && judge(truth, now)) {
    change_at = now + seconds(1);
    demand_work(Phase::Changing, now);  // so that the change meets running work
  }
  if (phase == Phase::Changing && unchanged_hosts == 0) demand_work(Phase::Resuming, now);
  if (phase == Phase::Resuming && judge(truth, now)) phase = Phase::Stopping;
  if (phase != Phase::Stopping) return "the change of the fleet";
  return programs.empty() ? "" : programs.begin()->first + " does not end";
}

void Fleet::demand_work(Phase next, Instant now) {
  phase = next;
  demanded_at_ = now;
  follows_advice_ = false;
  demand_work();
}

void Fleet::demand_work() {
  application->demand_work();
  for (const auto& [id, program] : programs) program->forget_work();
}

std::string Fleet::missing_at_programs() const {
  if (programs.size() != wanted_programs) return fmt::format("{} of {} programs run", programs.size(), wanted_programs);
  std::set<std::string> running;
  for (const auto& [id, program] : programs) running.insert(id);
  for (const auto& [id, program] : programs) {
    if (const std::string lacks = program->missing(running); !lacks.empty()) return fmt::format("{} {}", id, lacks);
  }
  return "";
}

std::string Fleet::missing_work(const verify::Truth& truth) const {
  const std::string missing = missing_at_programs();
  return missing.empty() ? application->missing(truth, programs.size()) : missing;
}

std::string Fleet::idle_programs(const verify::Truth& truth) const {
  const std::string missing = missing_at_programs();
  return missing.empty() ? application->missing_first(truth, programs.size()) : missing;
}

// Work must resume within kPatience. After that, a problem must be listed, and the operator follows its advice for
// another kPatience. An orderly change must need no operator. Returns true when the wait is over.
bool Fleet::judge(const verify::Truth& truth, Instant now) {
  const std::string missing = missing_work(truth);
  if (missing.empty()) return true;
  if (now < demanded_at_ + kPatience) return false;
  const std::vector<std::string> problems = application->problems(truth, env::testing::Clock::right(now));
  const bool is_orderly = phase == Phase::Resuming && !changes_during_faults_ && !application->needs_drains() &&
                          (change == Change::ScaleIn || change == Change::NewIds);
  std::string_view fault;
  if (!follows_advice_ && problems.empty()) fault = "no problem is listed";
  if (is_orderly) fault = "the change was orderly";
  if (now >= demanded_at_ + 2 * kPatience) fault = "the advice was followed";
  if (!fault.empty()) {
    const char* cause = phase == Phase::Resuming ? kChangeNames[static_cast<size_t>(change)] : "the faults";
    findings_.add("recipe progress", fmt::format("work has not resumed after {}, although {}: {}; problems: {}", cause,
                                                 fault, missing, problems));
    return true;
  }
  if (!follows_advice_) ++counts["path: change needs an operator"];
  follows_advice_ = true;
  application->follow_advice(*operators_api, truth);
  return false;
}

std::vector<verify::Violation> Fleet::check(const verify::Truth& /*truth*/) const {
  return verify::Findings(findings_).take();
}

}  // namespace witan::sim::changes
