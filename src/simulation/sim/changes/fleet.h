// Fleet: the programs of one application, their lasting change, and the checker of core G9.
//
// A world has the usual faults. During these or afterwards, the fleet changes for good. Work must then resume within
// kPatience. Otherwise `witan list` must show a problem, and work must resume within kPatience after its advice. An
// orderly change without faults must need no advice, because an orderly leaver is no sign of a disaster.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "simulation/sim/changes/application.h"
#include "simulation/sim/plan.h"
#include "simulation/sim/recipe_history.h"

namespace witan::sim::changes {

// Covers the longest TTL (6 s), the longest delay of a placement (8 s), a push that waits for a dead follower (10 s),
// and the work itself.
inline constexpr Duration kPatience = seconds(30);

// Each kind of application has every sixth seed.
Plan draw_plan(uint64_t seed);

enum class Change : uint8_t {
  ScaleIn,     // all programs but one stop in order
  NewIds,      // each program stops in order, and starts with a new id, up to three times
  NoReturn,    // some programs are killed; new ones with new ids and disks may follow
  LongOutage,  // no program reaches the cluster for minutes
};

class Fleet final : public RecipeHistory {
 public:
  enum class Phase : uint8_t {
    Faults,
    Recovering,  // from the faults, before a change
    Changing,
    Resuming,  // after the change
    Stopping,
  };

  // Must be called first.
  void begin(uint64_t seed, Instant now, Duration fault_period);
  // Called repeatedly after the faults. Moves on to the next phase, and describes what is missing; "" at the end.
  std::string advance(const verify::Truth& truth, Instant now);
  std::vector<verify::Violation> check(const verify::Truth& truth) const override;

  // For scenarios without advance(): asks for new work, and describes the programs that have not begun with it.
  void demand_work();
  std::string idle_programs(const verify::Truth& truth) const;

  std::unique_ptr<Application> application;
  Change change = Change::ScaleIn;
  Instant change_at = Instant::never();  // each host begins its part then, or up to `spread` later
  Duration spread{};
  Duration outage{};
  Phase phase = Phase::Faults;
  size_t hosts = 0;
  size_t unchanged_hosts = 0;                 // have not finished their part of the change
  size_t wanted_programs = 0;                 // the hosts that should run a program
  std::map<std::string, Instance*> programs;  // that run now, by id
  client::Api* operators_api = nullptr;

 private:
  void demand_work(Phase next, Instant now);
  std::string missing_at_programs() const;
  std::string missing_work(const verify::Truth& truth) const;
  // Returns true when the work has resumed, or when a violation was found.
  bool judge(const verify::Truth& truth, Instant now);

  bool changes_during_faults_ = false;
  Instant demanded_at_;
  bool follows_advice_ = false;  // since demanded_at_ + kPatience
  verify::Findings findings_;
};

}  // namespace witan::sim::changes
