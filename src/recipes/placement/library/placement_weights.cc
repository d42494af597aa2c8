// PlacementWeights: the operator's calls for partitions of unequal size. A *dimension* is a resource such as disk
// space, in which each partition has a weight and each participant a capacity.
#include "witan/placement_weights.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "recipes/placement/library/extensions.h"
#include "recipes/placement/planner/weighted_planner.h"

namespace witan {
namespace library {
namespace {

constexpr size_t kWeightsOfTransaction = 100;  // below the servers' limit of 128 operations

void apply_weight_settings(const WeightChange& change, placement::Extensions& extensions) {
  if (change.dimensions) {
    extensions.dimensions.clear();
    for (const Dimension& each : *change.dimensions)
      extensions.dimensions.push_back({each.name, each.weight, each.capacity});
  }
  if (change.tolerance_percent) extensions.tolerance_percent = *change.tolerance_percent;
  // Otherwise the definition would keep a format that earlier programs cannot read.
  if (!extensions.has_weights()) extensions.tolerance_percent = placement::Extensions().tolerance_percent;
}

// Returns the extensions after the change. Errors: Invalid.
Result<placement::Extensions> checked_weight_change(placement::Definition definition, const WeightChange& change) {
  apply_weight_settings(change, definition.extensions);
  TRY(placement::check(definition));
  const std::vector<placement::Dimension>& dimensions = definition.extensions.dimensions;
  if (dimensions.empty() && change.tolerance_percent) return fail(Code::Invalid, "a tolerance needs a dimension");
  for (const auto& [partition, weights] : change.weights) {
    TRY(placement::check_partition(definition, partition));
    if (const Result<> valid = placement::check_weights(weights); !valid) {
      return fail(Code::Invalid, fmt::format("partition {}: {}", partition, valid.error().message));
    }
    for (const auto& [name, weight] : weights) {
      if (std::ranges::count(dimensions, name, &placement::Dimension::name) > 0) continue;
      return fail(Code::Invalid,
                  fmt::format("partition {}: there is no dimension {}; define it first", partition, name));
    }
  }
  return definition.extensions;
}

Result<> store_weights(const PlacementAccess& access, const StoredDefinition& stored,
                       const std::map<int, DimensionAmounts>& all) {
  for (auto next = all.begin(); next != all.end();) {
    client::TxnRequest request{.compare = {client::Compare::create_revision(
                                   access.keys.definition(), client::CompareResult::Equal, stored.created)}};
    for (; next != all.end() && request.success.size() < kWeightsOfTransaction; ++next) {
      const auto& [partition, weights] = *next;
      const std::string key = access.keys.weights(static_cast<placement::PartitionId>(partition));
      if (weights.empty()) {
        request.success.push_back({client::DeleteRangeRequest{.key = key}});
      } else {
        request.success.push_back({client::PutRequest{.key = key, .value = encode(placement::WeightRecord{weights})}});
      }
    }
    if (!TRY(run_placement_txn(*access.engine, request)).succeeded) return placement::no_such_placement(access.keys);
  }
  return {};
}

std::vector<ParticipantLoad> participant_loads(const placement::PlanInput& input, const placement::Layout& layout) {
  const std::vector<placement::Amounts> used = placement::planner::used_amounts(input, layout);
  std::vector<ParticipantLoad> loads(used.size());
  for (size_t host = 0; host < used.size(); ++host) {
    ParticipantLoad& load = loads[host];
    load.id = input.hosts[host].id;
    for (size_t i = 0; i < input.dimensions.size(); ++i) {
      const int64_t capacity = input.hosts[host].capacities[i];
      load.used[input.dimensions[i].name] = used[host][i];
      load.capacities[input.dimensions[i].name] = capacity;
      load.utilisation = std::max(load.utilisation, static_cast<double>(used[host][i]) / static_cast<double>(capacity));
    }
  }
  return loads;
}

}  // namespace
}  // namespace library

PlacementWeights::PlacementWeights(Placement placement) : placement_(std::move(placement)) {}

// The weights go first, so that the first plan with a new dimension has all weights.
Result<> PlacementWeights::apply(const WeightChange& change) const {
  const auto access = TRY(library::PlacementAccess::of(placement_));
  const library::StoredDefinition stored = TRY(read_definition(*access.engine, access.keys));
  const placement::Extensions next = TRY(library::checked_weight_change(stored.definition, change));
  TRY(check_programs(access, stored.definition.extensions, next));
  TRY(library::store_weights(access, stored, change.weights));
  if (next == stored.definition.extensions) return {};
  return change_extensions(access, [&](placement::Extensions& each) { library::apply_weight_settings(change, each); });
}

Result<WeightPlan> PlacementWeights::plan(const WeightChange& change) const {
  const auto access = TRY(library::PlacementAccess::of(placement_));
  const auto survey = TRY(access.survey());
  placement::Board& board = survey->board();
  board.assume(TRY(library::checked_weight_change(board.definition(), change)));
  for (const auto& [partition, weights] : change.weights)
    board.assume(static_cast<placement::PartitionId>(partition), weights);
  PlacementPlan moves = TRY(survey->plan({}));
  const placement::PlanInput input = board.plan_job().input;
  return WeightPlan{std::move(moves), library::participant_loads(input, input.present),
                    library::participant_loads(input, placement::plan(input).layout)};
}

Result<WeightStatus> PlacementWeights::status() const {
  const auto access = TRY(library::PlacementAccess::of(placement_));
  const auto survey = TRY(access.survey());
  placement::Board& board = survey->board();
  const placement::PlanInput input = board.plan_job().input;
  WeightStatus made{.tolerance_percent = static_cast<int>(input.tolerance_percent),
                    .participants = library::participant_loads(input, input.present)};
  for (const placement::Dimension& each : input.dimensions)
    made.dimensions.push_back({each.name, each.weight, each.capacity});
  for (size_t partition = 0; partition < board.partitions().size(); ++partition) {
    const placement::NamedAmounts& weights = board.partitions()[partition].weights;
    if (!weights.empty()) made.weights.emplace(static_cast<int>(partition), weights);
  }
  if (!input.dimensions.empty()) made.problems = TRY(survey->plan({})).problems;
  return made;
}

}  // namespace witan
