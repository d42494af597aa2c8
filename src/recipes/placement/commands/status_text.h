// The status and the plan of a placement as text for people. All functions are pure, and escape stored text.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "witan/placement.h"

namespace witan::cli {

struct PlacementView {
  std::string_view name;  // of the placement
  bool all = false;       // long lists are not cut
  size_t width = 120;     // a wider grid becomes a list of the replicas
};

// The summary, the participants, the partitions, the errors and the problems, in complete lines.
std::string placement_text(const PlacementView& view, const DataStatus& data);
// The replicas of one partition with their tokens and addresses, and its holders, in complete lines.
std::string partition_text(const DataStatus& data, size_t partition);
std::string plan_text(const PlacementView& view, const PlacementPlan& plan);
// Aligns the columns. The first row has the titles.
std::string placement_table(std::vector<std::vector<std::string>> rows);

// The next three functions return a part of a line.
// "settled", or the transitions that run; then the partitions that lack replicas or holders.
std::string activity_text(const DataStatus& data);
// How to get a controller.
std::string no_controller_advice(std::string_view name, const PlacementSpec& spec);
// `reason`, and how to end the freeze.
std::string frozen_advice(std::string_view name, const PlacementSpec& spec, std::string_view reason);

// Whether each partition has a replica in the first state of the model, and enough holders for a write.
bool is_placement_ready(const DataStatus& data);
// Whether the replica is in one of the states that count as a replica of its partition.
bool replica_serves(const StateModel& model, const PlacementStatus::Replica& replica);
// Returns null for an unknown id.
const PlacementStatus::Member* find_participant(const PlacementStatus& status, std::string_view id);
// Returns the empty text for an unknown id.
std::string address_of(const PlacementStatus& status, std::string_view id);

}  // namespace witan::cli
