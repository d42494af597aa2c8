// A plan has two steps: replica_choice.cc chooses the hosts of each partition, and primary_choice.cc chooses the
// primary among these hosts. Each step computes quotas (quotas.cc) and meets them at the least cost (balancer.cc). The
// quotas do not depend on the present layout, and a layout that meets them costs nothing, so a plan is its own plan.
#include "recipes/placement/planner/planner.h"

#include <algorithm>
#include <string_view>

#include <absl/container/btree_map.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/check.h"
#include "foundation/base/rng.h"
#include "recipes/placement/planner/primary_choice.h"
#include "recipes/placement/planner/replica_choice.h"
#include "recipes/placement/planner/weighted_planner.h"

namespace witan::placement {
namespace {

// Random choices only break ties. They differ with the hosts, because equal choices would move the same replicas at
// every join, and leave the other replicas unmixed.
Rng tie_breaker(const PlanInput& input) {
  Rng rng(0);
  for (const Host& host : input.hosts) {
    if (!host.gone) rng = rng.fork(host.id);
  }
  return rng;
}

// Returns the cause and the remedy if there are fewer fit hosts than replicas of a partition.
std::string lack_of_hosts(const PlanInput& input, size_t live, size_t fit) {
  if (live == 0) return "there are no participants; start one";
  const std::string need =
      fmt::format("a partition needs {} participant{}", input.replicas, input.replicas > 1 ? "s" : "");
  const std::string_view fewer = fit > 0 ? ", or lower the number of replicas" : "";
  if (fit == live)
    return fmt::format("{}, but there {} only {}; add participants{}", need, live > 1 ? "are" : "is", live, fewer);
  return fmt::format("{} with the tag{} {}, which {} of {} {}; add such participants, or require fewer tags{}", need,
                     input.tags.size() > 1 ? "s" : "", fmt::join(input.tags, ", "), fit, live,
                     fit == 1 ? "has" : "have", fewer);
}

// Returns the cause and the remedy if the capacities allow only `placed` replicas.
std::string lack_of_capacity(const PlanInput& input, size_t placed) {
  const size_t partitions = input.present.partitions();
  size_t room = 0;
  absl::btree_map<std::string_view, size_t> zones;
  for (const Host& host : input.hosts) {
    if (host.gone || missing_tag(input, host) != nullptr) continue;
    room += std::min<size_t>(host.capacity, partitions);
    if (!host.zone.empty()) zones[host.zone] += std::min<size_t>(host.capacity, partitions);
  }
  if (room == placed) {
    return fmt::format("the capacities of the participants allow only {}; raise a capacity, or add participants",
                       placed);
  }
  std::vector<std::string_view> full;
  for (const auto& [zone, own] : zones) {
    if (own >= partitions) full.push_back(zone);
  }
  return fmt::format(
      "the replicas of a partition need distinct zones, and the capacities allow only {}; raise a capacity or add "
      "participants outside the zone{} {}",
      placed, full.size() > 1 ? "s" : "", fmt::join(full, ", "));
}

std::string describe_unplaced(const PlanInput& input, size_t unplaced) {
  const size_t wanted = input.present.partitions() * input.replicas;
  size_t live = 0;
  size_t fit = 0;
  for (const Host& host : input.hosts) {
    live += host.gone ? 0 : 1;
    fit += host.gone || missing_tag(input, host) != nullptr ? 0 : 1;
  }
  std::vector<std::string> causes;
  if (fit < input.replicas) causes.push_back(lack_of_hosts(input, live, fit));
  if (input.dimensions.empty() && wanted - unplaced < input.present.partitions() * std::min(fit, input.replicas)) {
    causes.push_back(lack_of_capacity(input, wanted - unplaced));
  }
  if (causes.empty()) return {};
  return fmt::format("cannot place {} of {} replicas: {}", unplaced, wanted, fmt::join(causes, ". Also, "));
}

Layout plan_by_number(const PlanInput& input) {
  Rng rng = tie_breaker(input);
  Layout layout = planner::choose_replicas(input, rng);
  if (input.has_primary) planner::choose_primaries(input, layout, rng);
  return layout;
}

}  // namespace

const std::string* missing_tag(const PlanInput& input, const Host& host) {
  for (const std::string& tag : input.tags) {
    if (std::ranges::find(host.tags, tag) == host.tags.end()) return &tag;
  }
  return nullptr;
}

Plan plan(const PlanInput& input) {
  CHECK(input.replicas >= 1 && input.replicas <= 16, "cannot plan {} replicas", input.replicas);
  const bool has_weights = !input.dimensions.empty();
  Plan result{
      .layout = has_weights ? planner::plan_by_weight(input) : plan_by_number(input), .unplaced = 0, .problem = {}};
  for (size_t partition = 0; partition < result.layout.partitions(); ++partition) {
    result.unplaced += input.replicas - result.layout.row(partition).size();
  }
  if (result.unplaced > 0) result.problem = describe_unplaced(input, result.unplaced);
  if (!has_weights) return result;
  for (const std::string& problem : planner::weight_problems(input, result.layout)) {
    result.problem += (result.problem.empty() ? "" : ". Also, ") + problem;
  }
  return result;
}

}  // namespace witan::placement
