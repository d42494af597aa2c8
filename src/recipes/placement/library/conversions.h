// Conversions between the public types of placement and those of the module.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "recipes/placement/holder_lookup.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/planner/planner.h"
#include "recipes/placement/records.h"
#include "witan/placement.h"

namespace witan::library {

// Errors: Invalid, with the limit that is exceeded.
Result<placement::Keys> placement_keys(const std::string& name);
Result<placement::Definition> placement_definition(const PlacementSpec& spec, const Durability& durability = {});
Result<placement::Profile> placement_profile(const ParticipantInfo& info);
// Rounds up. A negative duration stays negative, so that the check rejects it.
milliseconds placement_span(std::chrono::nanoseconds span);
// An empty name means the first state.
Result<placement::StateId> serving_state(const placement::Model& model, std::string_view name);

PlacementSpec placement_spec(const placement::Definition& definition);
PlacementSettings placement_settings(const placement::Definition& definition);
Holder public_holder(const placement::LocatedHolder& located);
PartitionData partition_data(const placement::Holders& record, const std::vector<placement::LocatedHolder>& holders);
ParticipantInfo participant_info(std::string id, const placement::Profile& profile);

// Runs a program's planner. Errors: those of the planner; Invalid for an exception or a wrong result.
Result<placement::Plan> run_own_planner(const PlacementPlanner& planner, const placement::Definition& definition,
                                        const placement::PlanInput& input);

}  // namespace witan::library
