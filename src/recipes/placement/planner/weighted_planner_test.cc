#include "recipes/placement/planner/weighted_planner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "foundation/base/rng.h"
#include "recipes/placement/planner/moves.h"

namespace witan::placement::weighted_test {

PlanInput input_of(size_t hosts, int64_t capacity, size_t replicas, const std::vector<Amounts>& weights) {
  PlanInput input{.replicas = replicas,
                  .present = {weights.size(), replicas},
                  .dimensions = {{"cpu"}, {"disk"}},
                  .tolerance_percent = 5};
  for (size_t i = 0; i < hosts; ++i)
    input.hosts.push_back({.id = fmt::format("h{}", i), .capacities = {capacity, capacity}});
  for (const Amounts& each : weights) input.weights.push_back({static_cast<PartitionId>(input.weights.size()), each});
  return input;
}

std::vector<Amounts> skewed(size_t partitions, Rng& rng) {
  std::vector<Amounts> weights(partitions);
  for (Amounts& each : weights) each = {100'000 / rng.between(10, 1000), 100'000 / rng.between(10, 1000)};
  return weights;
}

// The highest load as a multiple of the mean load in the fuller dimension. Requires equal hosts.
double peak_of(const PlanInput& input, const Layout& layout) {
  Amounts total{};
  int64_t peak = 0;
  for (const Amounts& used : planner::used_amounts(input, layout)) {
    add_amounts(total, used);
    peak = std::max(peak, std::ranges::max(used));
  }
  return static_cast<double>(peak * std::ssize(input.hosts)) / static_cast<double>(std::ranges::max(total));
}

TEST(WeightedPlanner, JoinEvensTheLoadWithFewMovesAndSmallChangesMoveNothing) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    Rng rng(seed);
    PlanInput input = input_of(10, 1'000'000, 3, skewed(400, rng));
    input.hosts[0].gone = true;
    input.present = plan(input).layout;
    input.hosts[0].gone = false;
    const Layout next = plan(input).layout;
    EXPECT_LT(peak_of(input, next), 1.01);
    EXPECT_LT(std::ranges::count(moves_to(input, next), false, &Move::primary), 80);  // even numbers would take 120
    input.present = next;
    for (RowWeights& row : input.weights) {
      for (int64_t& weight : row.amounts) weight += weight * rng.between(-2, 2) / 100;
    }
    EXPECT_EQ(moves_to(input, plan(input).layout).size(), 0);
  }
}

TEST(WeightedPlanner, LoadFollowsTheCapacities) {
  PlanInput input = input_of(2, 100, 1, std::vector(40, Amounts{5}));
  input.hosts[1].capacities = {300, 300};
  EXPECT_THAT(planner::used_amounts(input, plan(input).layout), testing::ElementsAre(Amounts{50}, Amounts{150}));
}

TEST(WeightedPlanner, FullHostsExchangeReplicasOfDifferentShapes) {
  PlanInput input = input_of(2, 100, 1, {{60, 30}, {60, 30}, {30, 60}, {30, 60}});
  for (HostIndex row = 0; row < 4; ++row) input.present.add(row, row / 2);
  EXPECT_EQ(peak_of(input, plan(input).layout), 1);
}

TEST(WeightedPlanner, LightReplicasMakeRoomForAHeavyOne) {
  PlanInput input = input_of(2, 100, 1, {{40}, {40}, {90}});
  for (HostIndex row = 0; row < 2; ++row) input.present.add(row, row);
  EXPECT_EQ(plan(input).problem, "");
}

TEST(WeightedPlanner, WeightThatCannotFitIsNamedAndKeepsItsReplica) {
  PlanInput input = input_of(3, 100, 2, {{10}, {500}});
  input.present.add(1, 2);
  const Plan next = plan(input);
  EXPECT_TRUE(next.unplaced == 1 && next.layout.contains(1, 2));
  EXPECT_THAT(next.problem, testing::HasSubstr("cannot fit a replica of partition 1 (cpu 500, disk 0)"));
  EXPECT_THAT(next.problem, testing::HasSubstr("h2 has cpu 500 of 100"));
}

PlanInput arbitrary_input(Rng& rng) {
  const std::vector<Amounts> weights = skewed(rng.below(30), rng);
  const size_t replicas = 1 + rng.below(4);
  PlanInput input = input_of(1 + rng.below(8), 1, replicas, weights);
  input.bounds = {1, static_cast<uint32_t>(rng.below(3))};
  input.tolerance_percent = rng.between(1, 20);
  const uint64_t zones = rng.below(5);
  const int64_t most = rng.chance(1, 2) ? 8000 : 100'000;
  for (Host& host : input.hosts) {
    if (zones > 0) host.zone = fmt::format("z{}", rng.below(zones));
    host.capacities = {rng.between(1, most), rng.between(1, most)};
    host.gone = rng.chance(1, 8);
    if (rng.chance(1, 8)) host.capacity = static_cast<uint32_t>(rng.below(10));
  }
  for (size_t row = 0; row < weights.size(); ++row) {
    for (size_t left = rng.below(replicas + 1); left > 0; --left) {
      const auto host = static_cast<HostIndex>(rng.below(input.hosts.size()));
      if (!input.present.contains(row, host)) input.present.add(row, host);
    }
  }
  return input;
}

void expect_distinct_zones_if_possible(const PlanInput& input, const Plan& next) {
  const auto zone_of = [](const Host& host) { return host.zone.empty() ? host.id : host.zone; };
  std::set<std::string> all;
  for (const Host& host : input.hosts) {
    if (!host.gone) all.insert(zone_of(host));
  }
  for (size_t row = 0; row < next.layout.partitions() && next.problem.empty(); ++row) {
    std::set<std::string> own;
    for (const HostIndex host : next.layout.row(row)) own.insert(zone_of(input.hosts[host]));
    EXPECT_EQ(own.size(), std::min(all.size(), input.replicas));
  }
}

TEST(WeightedPlanner, ArbitraryInputsLoseNoReplicaOverfillNoHostAndAreStable) {
  for (uint64_t seed = 1; seed <= 3000 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Rng rng(seed);
    PlanInput input = arbitrary_input(rng);
    const Plan next = plan(input);
    const auto stays = [&](HostIndex host) { return !input.hosts[host].gone; };
    for (size_t row = 0; row < next.layout.partitions(); ++row) {
      EXPECT_TRUE(std::ranges::all_of(next.layout.row(row), stays));
      EXPECT_GE(std::ssize(next.layout.row(row)), std::ranges::count_if(input.present.row(row), stays));
    }
    const std::vector<Amounts> before = planner::used_amounts(input, input.present);
    const std::vector<Amounts> after = planner::used_amounts(input, next.layout);
    for (size_t host = 0; host < after.size(); ++host) {
      for (size_t i = 0; i < 2; ++i)
        EXPECT_LE(after[host][i], std::max(before[host][i], input.hosts[host].capacities[i]));
    }
    expect_distinct_zones_if_possible(input, next);
    input.present = next.layout;
    EXPECT_TRUE(plan(input).layout == next.layout);
  }
}

}  // namespace witan::placement::weighted_test
