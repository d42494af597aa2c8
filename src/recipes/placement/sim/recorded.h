// RecordedPlacement: what the programs of a world have recorded of their placement, and the phases after the faults.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/session.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/planner/planner.h"
#include "recipes/placement/replicas.h"
#include "recipes/placement/sim/parameters.h"
#include "recipes/placement/verify/data.h"
#include "recipes/placement/verify/programs.h"
#include "recipes/placement/verify/store.h"
#include "simulation/sim/recipe_history.h"
#include "simulation/sim/system.h"

namespace witan::sim {

class Shards;

// The storage of a participant, which outlives its programs. Only strict placements store data.
struct ShardDisk {
  struct File {
    std::set<uint64_t> writes;
    placement::Revision token = 0;  // the highest one so far
    placement::Version version{};   // of the last write
  };
  std::string identity{};
  std::map<placement::PartitionId, File> files{};
};

class RecordedPlacement final : public RecipeHistory {
 public:
  // Each transaction with an order or an accepted loss of the operator writes this key, too.
  static constexpr std::string_view kOperatorMark = "library/operator";
  static constexpr int64_t kImpossibleWeight = 9999;  // above each capacity

  // Must be called first. `scheduler` must outlive this object.
  void begin(const Scheduler& scheduler, PlacementParameters drawn);
  Instant now() const { return scheduler_->now(); }  // the world's time

  // Records a valid role of a state with a bound, and returns its number for end_role(). `session` must exist until
  // then.
  size_t begin_role(const std::string& program, const placement::RoleGrant& role, const client::Session& session);
  void end_role(size_t role) { open_roles_.erase(role); }
  // Records an error that no fault of the world explains.
  void add_error(const std::string& program, const Error& error);

  // Called repeatedly after the faults. Moves on to the next phase, and describes what is missing; "" in Phase::Ended.
  std::string advance(const verify::Truth& truth);
  std::vector<verify::Violation> check(const verify::Truth& truth) const override;

  const placement::Keys keys{"library/placement"};
  // A write that is fenced by a role puts the fencing token into the key effects.slot(partition, state, 0). The key
  // has the form of a slot only so that the replay can parse the role's partition and state.
  const placement::Keys effects{"library/effects"};
  PlacementParameters parameters;
  std::vector<placement::Host> hosts;  // the participants, by id
  size_t processes = 0;
  std::map<std::string, const client::Session*> programs;  // that run now, by process
  verify::PlacementPrograms told;
  std::vector<verify::PlacementDrain> drains;
  std::map<std::string, ShardDisk> disks;     // by participant
  std::map<std::string, Shards*> shards;      // that run now, by participant
  std::vector<verify::PartitionWrites> data;  // by partition; without the accepted losses

  uint64_t power_failures = 0;  // each one ends the programs of all participants
  Instant plans_until;          // all calls of the planner so far have returned by this time
  bool created = false;         // the definition exists
  bool calm = false;            // the faults have ended, and the handlers are quick
  enum class Phase : uint8_t {
    Running,
    Stopping,  // the placement has converged and stood still. The programs end in order, but their sessions stay
    Ended,     // no key with a lease is left
  } phase = Phase::Running;

 private:
  struct OpenRole {
    const client::Session* session = nullptr;
    client::LeaseId lease = 0;
  };

  std::string unconverged(const verify::Truth& truth) const;
  bool is_planned(const verify::Truth& truth) const;
  // Records the data of all replicas of the converged placement, which are its holders.
  void record_final_copies();

  const Scheduler* scheduler_ = nullptr;
  std::map<size_t, OpenRole> open_roles_;  // by the index in PlacementPrograms::roles
  verify::Findings errors_;
  std::optional<verify::PlacementStore> store_;
  int64_t replayed_ = 1;                // the last revision that store_ has got
  std::optional<Instant> still_since_;  // no key has changed since
};

}  // namespace witan::sim
