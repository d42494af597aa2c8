#include "recipes/placement/planner/planner.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <numeric>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "foundation/base/rng.h"
#include "recipes/placement/planner/moves.h"
#include "recipes/placement/planner/testing/reference_plan.h"

namespace witan::placement::planner_test {
namespace {

using ::testing::AllOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::Ge;
using ::testing::Le;
using Counts = std::vector<size_t>;

struct Shape {
  size_t partitions = 0;
  size_t replicas = 3;
  size_t hosts = 0;
  size_t zones = 0;
};

PlanInput equal_hosts(Shape shape) {
  PlanInput input{.replicas = shape.replicas, .present = Layout(shape.partitions, shape.replicas)};
  for (size_t i = 0; i < shape.hosts; ++i) {
    input.hosts.push_back({.id = fmt::format("h{:03}", i)});
    if (shape.zones > 0) input.hosts.back().zone = fmt::format("z{}", i % shape.zones);
  }
  return input;
}

PlanInput settled(PlanInput input) {
  input.present = plan(input).layout;
  return input;
}

// Has gone hosts, tags, capacities, unequal zones, and present rows that are short, long or illegal.
PlanInput arbitrary_input(Rng& rng, size_t most_partitions, size_t most_hosts) {
  const size_t partitions = rng.below(most_partitions + 1);
  PlanInput input = equal_hosts({.replicas = 1 + rng.below(5), .hosts = rng.below(most_hosts + 1)});
  const size_t zones = rng.below(6);
  const size_t limited_thirds = rng.below(4);
  if (rng.chance(1, 3)) input.tags = {"ssd"};
  for (Host& host : input.hosts) {
    if (zones > 0 && rng.chance(9, 10)) host.zone = fmt::format("z{}", rng.below(1 + rng.below(zones)));
    if (rng.chance(limited_thirds, 3)) host.capacity = static_cast<uint32_t>(rng.below(partitions + 2));
    if (rng.chance(5, 6)) host.tags = {"big", "ssd"};
    host.gone = rng.chance(1, 10);
  }
  std::vector<HostIndex> holders(rng.chance(1, 2) ? input.hosts.size() : rng.below(input.hosts.size() + 1));
  std::iota(holders.begin(), holders.end(), 0);
  input.present = Layout(partitions, input.replicas + 2);
  for (size_t partition = 0; partition < partitions; ++partition) {
    rng.shuffle(std::span(holders));
    const size_t length = rng.chance(1, 2) ? input.replicas : rng.below(input.replicas + 3);
    for (size_t i = 0; i < std::min(length, holders.size()); ++i) input.present.add(partition, holders[i]);
  }
  return input;
}

// Counts the first `places` hosts of each row.
Counts count_hosts(const PlanInput& input, const Layout& layout, size_t places) {
  Counts counts(input.hosts.size());
  for (size_t partition = 0; partition < layout.partitions(); ++partition) {
    const std::span<const HostIndex> row = layout.row(partition);
    for (const HostIndex host : row.first(std::min(places, row.size()))) ++counts[host];
  }
  return counts;
}
Counts replicas_of(const PlanInput& input, const Layout& layout) { return count_hosts(input, layout, layout.width()); }
Counts primaries_of(const PlanInput& input, const Layout& layout) { return count_hosts(input, layout, 1); }

Counts sorted(Counts counts) {
  std::ranges::sort(counts);
  return counts;
}

// Counts the hosts among the first `places` of each row that have no replica of the partition yet.
size_t new_replicas(const PlanInput& input, const Layout& layout, size_t places = 16) {
  size_t count = 0;
  for (size_t partition = 0; partition < layout.partitions(); ++partition) {
    const std::span<const HostIndex> row = layout.row(partition);
    for (const HostIndex host : row.first(std::min(places, row.size()))) {
      count += input.present.contains(partition, host) ? 0 : 1;
    }
  }
  return count;
}

size_t kept_primaries(const PlanInput& input, const Layout& layout) {
  size_t count = 0;
  for (size_t partition = 0; partition < layout.partitions(); ++partition) {
    if (layout.row(partition).empty() || input.present.row(partition).empty()) continue;
    count += layout.row(partition)[0] == input.present.row(partition)[0] ? 1 : 0;
  }
  return count;
}

// Returns the number of replicas for each pair of a partition and a zone, sorted.
Counts zone_spread(const PlanInput& input, const Layout& layout) {
  Counts counts;
  for (const std::vector<HostIndex>& zone : reference::zones_of(input)) {
    for (size_t partition = 0; partition < layout.partitions(); ++partition) {
      counts.push_back(std::ranges::count_if(zone, [&](HostIndex host) { return layout.contains(partition, host); }));
    }
  }
  return sorted(counts);
}

void expect_legal(const PlanInput& input, const Plan& result) {
  const Layout& layout = result.layout;
  ASSERT_EQ(layout.partitions(), input.present.partitions());
  ASSERT_EQ(layout.width(), input.replicas);
  const Counts loads = replicas_of(input, layout);
  for (size_t host = 0; host < loads.size(); ++host) {
    EXPECT_LE(loads[host], reference::usable(input, input.hosts[host]) ? input.hosts[host].capacity : 0);
  }
  const size_t placed = std::reduce(loads.begin(), loads.end());
  EXPECT_EQ(placed + result.unplaced, layout.partitions() * input.replicas);
  EXPECT_EQ(result.problem.empty(), result.unplaced == 0);
  EXPECT_FALSE(result.problem.ends_with(' ')) << "a problem without a cause: " << result.problem;
  for (size_t partition = 0; partition < layout.partitions(); ++partition) {
    const std::span<const HostIndex> row = layout.row(partition);
    EXPECT_LE(row.size() - placed / layout.partitions(), 1);
    for (const HostIndex host : row) EXPECT_EQ(std::ranges::count(row, host), 1);
  }
  const Counts spread = zone_spread(input, layout);
  if (reference::zones_of(input).size() >= input.replicas) {
    EXPECT_THAT(spread, Each(Le(1)));
  }
}

void expect_stable(PlanInput input, const Layout& layout) {
  input.present = layout;
  EXPECT_TRUE(plan(input).layout == layout);
}

// For equal hosts.
void expect_even_in_each_zone(const PlanInput& input, const Layout& layout) {
  const Counts loads = replicas_of(input, layout);
  for (size_t a = 0; a < loads.size(); ++a) {
    for (size_t b = 0; b < loads.size(); ++b) {
      if (input.hosts[a].gone || input.hosts[b].gone || input.hosts[a].zone != input.hosts[b].zone) continue;
      EXPECT_LE(loads[a], loads[b] + 1);
    }
  }
}

// For equal weights: no chain of changes can pass a primary to a host with two primaries less.
void expect_even_primaries(const PlanInput& input, const Layout& layout) {
  const Counts loads = primaries_of(input, layout);
  Counts fullest_source = loads;
  for (bool changed = true; std::exchange(changed, false);) {
    for (size_t partition = 0; partition < layout.partitions(); ++partition) {
      const std::span<const HostIndex> row = layout.row(partition);
      for (const HostIndex host : row) {
        changed |= fullest_source[host] < fullest_source[row[0]];
        fullest_source[host] = std::max(fullest_source[host], fullest_source[row[0]]);
      }
    }
  }
  for (size_t host = 0; host < loads.size(); ++host) EXPECT_LE(fullest_source[host], loads[host] + 1);
}

// For equal weights: the layout is as good as that of the model in every priority.
void expect_best(const PlanInput& input, const Layout& layout) {
  const Layout replicas = reference::best_replicas(input);
  EXPECT_EQ(zone_spread(input, layout), zone_spread(input, replicas));
  EXPECT_EQ(sorted(replicas_of(input, layout)), sorted(replicas_of(input, replicas)));
  EXPECT_EQ(new_replicas(input, layout), new_replicas(input, replicas));
  const Layout primaries = reference::best_primaries(input, layout);
  EXPECT_EQ(sorted(primaries_of(input, layout)), sorted(primaries_of(input, primaries)));
  EXPECT_EQ(new_replicas(input, layout, 1), new_replicas(input, primaries));
  EXPECT_EQ(kept_primaries(input, layout), kept_primaries(input, primaries));
}

// Runs the check with the seeds from 0, up to the first failure.
void for_seeds(uint64_t seeds, void (*check)(Rng&)) {
  for (uint64_t seed = 0; seed < seeds && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    Rng rng(seed);
    check(rng);
  }
}

TEST(Planner, ArbitraryInputsWithEqualWeightsGetTheBestLayout) {
  for_seeds(1500, [](Rng& rng) {
    const PlanInput input = arbitrary_input(rng, 12, 9);
    const Plan result = plan(input);
    expect_legal(input, result);
    expect_best(input, result.layout);
    expect_stable(input, result.layout);
  });
}

TEST(Planner, WeightsChangeNeitherTheConstraintsNorTheNumberOfReplicas) {
  for_seeds(700, [](Rng& rng) {
    PlanInput input = arbitrary_input(rng, 12, 9);
    for (Host& host : input.hosts) host.weight = static_cast<uint32_t>(1 + rng.below(rng.chance(1, 4) ? 10'000 : 4));
    const Plan result = plan(input);
    expect_legal(input, result);
    EXPECT_EQ(zone_spread(input, result.layout), zone_spread(input, reference::best_replicas(input)));
    expect_stable(input, result.layout);
  });
}

TEST(Planner, LargerArbitraryInputsGetALegalAndStableLayout) {
  for_seeds(200, [](Rng& rng) {
    PlanInput input = arbitrary_input(rng, 200, 40);
    const bool weighted = rng.chance(1, 2);
    for (Host& host : input.hosts) host.weight = static_cast<uint32_t>(1 + rng.below(weighted ? 100 : 1));
    const Plan result = plan(input);
    expect_legal(input, result);
    if (!weighted) expect_even_primaries(input, result.layout);
    expect_stable(input, result.layout);
  });
}

TEST(Planner, JoinsAndLeavesKeepTheLoadEvenWithTheFewestMoves) {
  for_seeds(15, [](Rng& rng) {
    PlanInput input = equal_hosts(
        {.partitions = 1 + rng.below(24), .replicas = 1 + rng.below(4), .hosts = 12, .zones = rng.below(5)});
    for (int step = 0; step < 40; ++step) {
      const Plan result = plan(input);
      expect_legal(input, result);
      expect_even_in_each_zone(input, result.layout);
      expect_even_primaries(input, result.layout);
      expect_best(input, result.layout);
      expect_stable(input, result.layout);
      input.present = result.layout;
      Host& changed = input.hosts[rng.below(input.hosts.size())];
      changed.gone = !changed.gone;
    }
  });
}

// A host that leaves must lose all replicas, and a host that joins must get its share, rounded down.
TEST(Planner, LargeLayoutsMoveOnlyWhatTheChangedHostLosesOrGets) {
  for_seeds(2, [](Rng& rng) {
    PlanInput input = settled(equal_hosts({.partitions = 1024, .hosts = 24}));
    size_t live = input.hosts.size();
    for (int step = 0; step < 50; ++step) {
      const size_t index = rng.below(input.hosts.size());
      Host& changed = input.hosts[index];
      changed.gone = !changed.gone && live > 6;
      live = std::ranges::count(input.hosts, false, &Host::gone);
      const size_t load = replicas_of(input, input.present)[index];
      const size_t bound = changed.gone ? load : load == 0 ? size_t{3072} / live : 0;
      const Layout next = plan(input).layout;
      EXPECT_THAT(new_replicas(input, next), AllOf(Ge(bound), Le(bound + bound / 10 + 2)));
      expect_even_in_each_zone(input, next);
      expect_even_primaries(input, next);
      input.present = next;
    }
  });
}

TEST(Planner, ReplicasAndPrimariesFollowTheWeights) {
  for_seeds(100, [](Rng& rng) {
    const size_t partitions = 1 + rng.below(300);
    PlanInput input = settled(equal_hosts({.partitions = partitions, .hosts = 15 + rng.below(10)}));
    size_t sum = 0;
    for (Host& host : input.hosts) sum += host.weight = static_cast<uint32_t>(1000 + rng.below(4000));
    const Layout layout = plan(input).layout;
    const Counts replicas = replicas_of(input, layout);
    const Counts primaries = primaries_of(input, layout);
    for (size_t host = 0; host < input.hosts.size(); ++host) {
      const double share = static_cast<double>(partitions * input.hosts[host].weight) / static_cast<double>(sum);
      EXPECT_NEAR(static_cast<double>(replicas[host]), 3 * share, 0.999'999);
      EXPECT_NEAR(static_cast<double>(primaries[host]), share, 0.999'999);
    }
  });
}

TEST(Planner, ShareAboveACapacityGoesToTheOthersByWeight) {
  PlanInput input = equal_hosts({.partitions = 100, .replicas = 1});
  input.hosts = {{.id = "a", .weight = 10, .capacity = 10}, {.id = "b", .weight = 1}, {.id = "c", .weight = 2}};
  EXPECT_THAT(replicas_of(input, plan(input).layout), ElementsAre(10, 30, 60));
}

TEST(Planner, ShareAboveTheRoomOfAZoneGoesToTheOtherZonesByWeight) {
  PlanInput input = equal_hosts({.partitions = 120, .replicas = 2});
  input.hosts = {{.id = "a", .zone = "big", .weight = 30},
                 {.id = "b", .zone = "big", .weight = 10},
                 {.id = "c", .zone = "small", .weight = 1},
                 {.id = "d", .zone = "other", .weight = 2}};
  EXPECT_THAT(replicas_of(input, plan(input).layout), ElementsAre(90, 30, 40, 80));
}

TEST(Planner, OnlyReplicaGoesToTheHeaviestHost) {
  PlanInput input = equal_hosts({.partitions = 1, .replicas = 1, .hosts = 5});
  input.hosts[3].weight = 3;
  EXPECT_THAT(plan(input).layout.row(0), ElementsAre(3));
}

TEST(Planner, EachPlaceOfAStateWithABoundIsEven) {
  PlanInput input = equal_hosts({.partitions = 30, .replicas = 3, .hosts = 5});
  input.bounds = {2};
  for (Host& host : input.hosts) host.gone = true;
  for (Host& host : input.hosts) {
    host.gone = false;
    input.present = plan(input).layout;
    expect_stable(input, input.present);
  }
  EXPECT_THAT(count_hosts(input, input.present, 2), Each(12));
  for_seeds(100, [](Rng& rng) {
    PlanInput arbitrary = arbitrary_input(rng, 20, 8);
    arbitrary.bounds = {2, 1};
    const Plan result = plan(arbitrary);
    expect_legal(arbitrary, result);
    expect_stable(arbitrary, result.layout);
  });
}

TEST(Planner, ChangeOfTheNumberOfReplicasOnlyAddsOrOnlyDrops) {
  PlanInput input = settled(equal_hosts({.partitions = 240, .replicas = 2, .hosts = 12, .zones = 4}));
  for (const size_t replicas : {3, 4, 6, 2, 1}) {
    const size_t added = 240 * (replicas - std::min(replicas, input.replicas));
    input.replicas = replicas;
    const Plan result = plan(input);
    expect_legal(input, result);
    EXPECT_THAT(replicas_of(input, result.layout), Each(20 * replicas));
    EXPECT_EQ(new_replicas(input, result.layout), added) << replicas;
    EXPECT_GE(kept_primaries(input, result.layout), 228) << replicas;
    input.present = result.layout;
  }
}

TEST(Planner, FreshLayoutSpreadsTheFailoverOfEachHost) {
  for (const size_t zones : {0, 3, 4}) {
    const PlanInput input = settled(equal_hosts({.partitions = 1024, .hosts = 12, .zones = zones}));
    std::vector<Counts> backups(12, Counts(12));
    for (size_t partition = 0; partition < 1024; ++partition) {
      const std::span<const HostIndex> row = input.present.row(partition);
      for (const HostIndex host : row.subspan(1)) ++backups[row[0]][host];
    }
    const size_t mean = 2 * 1024 / 12 / (zones == 0 ? 11 : 12 - 12 / zones);
    for (Counts& counts : backups) {
      std::erase(counts, 0);
      EXPECT_EQ(counts.size(), zones == 0 ? 11 : 12 - 12 / zones);
      EXPECT_THAT(counts, Each(AllOf(Ge(mean / 3), Le(2 * mean))));
    }
  }
}

TEST(Planner, LayoutThatGrewHostByHostIsMixed) {
  PlanInput input = equal_hosts({.partitions = 1024, .hosts = 12});
  for (Host& host : input.hosts) host.gone = true;
  for (Host& host : input.hosts) {
    host.gone = false;
    input.present = plan(input).layout;
  }
  for (HostIndex a = 0; a < 12; ++a) {
    for (HostIndex b = 0; b < a; ++b) {
      size_t shared = 0;
      for (size_t partition = 0; partition < 1024; ++partition) {
        shared += input.present.contains(partition, a) && input.present.contains(partition, b) ? 1 : 0;
      }
      EXPECT_THAT(shared, AllOf(Ge(23), Le(93))) << a << " and " << b;  // the mean is 46.5
    }
  }
}

TEST(Planner, PrimariesOfAGoneHostGoToExistingReplicas) {
  for (const size_t zones : {0, 3}) {
    for (size_t gone = 0; gone < 12; ++gone) {
      PlanInput input = settled(equal_hosts({.partitions = 1024, .hosts = 12, .zones = zones}));
      const size_t lost = primaries_of(input, input.present)[gone];
      input.hosts[gone].gone = true;
      const Layout next = plan(input).layout;
      EXPECT_EQ(new_replicas(input, next, 1), 0);
      // The three other hosts of the zone have no replica of these partitions, and each needs 8 more primaries.
      EXPECT_LE(1024 - kept_primaries(input, next), lost + (zones == 0 ? 2 : 3 * 8));
    }
  }
}

TEST(Planner, JoinChangesOnlyThePrimariesThatTheNewHostGets) {
  PlanInput input = settled(equal_hosts({.partitions = 1024, .hosts = 11}));
  input.hosts.push_back({.id = "new"});
  EXPECT_EQ(1024 - kept_primaries(input, plan(input).layout), 1024 / 12);
}

TEST(Planner, WithoutPrimariesTheReplicasThatStayKeepTheirOrder) {
  for_seeds(200, [](Rng& rng) {
    PlanInput input = arbitrary_input(rng, 20, 9);
    input.has_primary = false;
    const Layout layout = plan(input).layout;
    for (size_t partition = 0; partition < layout.partitions(); ++partition) {
      std::vector<HostIndex> staying(input.present.row(partition).begin(), input.present.row(partition).end());
      std::erase_if(staying, [&](HostIndex host) { return !layout.contains(partition, host); });
      EXPECT_TRUE(std::ranges::equal(layout.row(partition).first(staying.size()), staying));
    }
    expect_stable(input, layout);
  });
}

// Controllers that were built with different compilers must agree.
TEST(Planner, ResultIsTheSameInEveryBuild) {
  uint64_t digest = 0;
  Rng rng(7);
  for (int i = 0; i < 50; ++i) {
    PlanInput input = arbitrary_input(rng, 100, 30);
    for (Host& host : input.hosts) host.weight = static_cast<uint32_t>(1 + rng.below(3));
    const Layout layout = plan(input).layout;
    for (size_t partition = 0; partition < layout.partitions(); ++partition) {
      for (const HostIndex host : layout.row(partition)) digest = (digest * 31 + host) % 1'000'000'007;
    }
  }
  EXPECT_EQ(digest, 802187889);
}

TEST(Planner, ProblemNamesTheCauseAndTheRemedy) {
  PlanInput input = equal_hosts({.partitions = 10});
  EXPECT_EQ(plan(input).problem, "cannot place 30 of 30 replicas: there are no participants; start one");

  input = equal_hosts({.partitions = 10, .hosts = 3});
  input.hosts[0].gone = true;
  EXPECT_EQ(plan(input).problem,
            "cannot place 10 of 30 replicas: a partition needs 3 participants, but there are only 2; add participants, "
            "or lower the number of replicas");

  input = equal_hosts({.partitions = 10, .hosts = 4});
  input.tags = {"ssd"};
  input.hosts[1].tags = {"ssd"};
  EXPECT_EQ(plan(input).problem,
            "cannot place 20 of 30 replicas: a partition needs 3 participants with the tag ssd, which 1 of 4 has; add "
            "such participants, or require fewer tags, or lower the number of replicas");
  input.hosts[1].capacity = 4;
  EXPECT_THAT(plan(input).problem, ::testing::EndsWith(". Also, the capacities of the participants allow only 4; "
                                                       "raise a capacity, or add participants"));

  input = equal_hosts({.partitions = 10, .hosts = 5, .zones = 3});
  input.hosts[2].capacity = 6;
  EXPECT_EQ(plan(input).problem,
            "cannot place 4 of 30 replicas: the replicas of a partition need distinct zones, and the capacities allow "
            "only 26; raise a capacity or add participants outside the zones z0, z1");
}

TEST(Moves, LeadFromThePresentLayoutToThePlan) {
  for_seeds(300, [](Rng& rng) {
    const PlanInput input = arbitrary_input(rng, 20, 9);
    const Layout next = plan(input).layout;
    std::vector<std::vector<HostIndex>> rows;
    rows.reserve(next.partitions());
    for (size_t partition = 0; partition < next.partitions(); ++partition) {
      rows.emplace_back(input.present.row(partition).begin(), input.present.row(partition).end());
    }
    const std::vector<Move> moves = moves_to(input, next);
    EXPECT_TRUE(std::ranges::is_sorted(moves, {}, &Move::partition));
    for (const Move& move : moves) {
      std::vector<HostIndex>& row = rows[move.partition];
      EXPECT_NE(move.why, "");
      if (move.primary && move.to) {
        ASSERT_EQ(std::erase(row, *move.to), 1);
        row.insert(row.begin(), *move.to);
      }
      if (!move.primary && move.from) {
        EXPECT_EQ(std::erase(row, *move.from), 1);
      }
      if (!move.primary && move.to) row.push_back(*move.to);
    }
    for (size_t partition = 0; partition < next.partitions(); ++partition) {
      ASSERT_TRUE(std::ranges::is_permutation(rows[partition], next.row(partition)));
      EXPECT_TRUE(rows[partition].empty() || rows[partition][0] == next.row(partition)[0]);
    }
  });
}

// The hosts are named by one letter each, and a row is a word.
Layout layout_of(const std::vector<std::string>& rows) {
  Layout layout(rows.size(), 4);
  for (size_t partition = 0; partition < rows.size(); ++partition) {
    for (const char name : rows[partition]) layout.add(partition, static_cast<HostIndex>(name - 'a'));
  }
  return layout;
}

std::vector<std::string> describe(PlanInput input, const std::vector<std::string>& present,
                                  const std::vector<std::string>& next) {
  input.present = layout_of(present);
  std::vector<std::string> lines;
  for (const Move& move : moves_to(input, layout_of(next))) {
    lines.push_back(fmt::format("{}{} {}>{}: {}", move.partition, move.primary ? " primary" : "",
                                move.from ? input.hosts[*move.from].id : "", move.to ? input.hosts[*move.to].id : "",
                                move.why));
  }
  return lines;
}

TEST(Moves, NameTheDefectOfTheSource) {
  PlanInput input{.replicas = 2, .tags = {"ssd"}};
  for (const char* id : {"a", "b", "c", "d", "e"}) input.hosts.push_back({.id = id, .tags = {"ssd"}});
  input.hosts[0].gone = true;
  input.hosts[1].tags = {};
  input.hosts[2].capacity = 1;
  EXPECT_THAT(describe(input, {"ad", "db", "dc", "dc"}, {"de", "de", "de", "de"}),
              ElementsAre("0 a>e: a is gone", "0 primary a>d: a is gone", "1 b>e: b lacks the tag ssd",
                          "2 c>e: c is above its capacity of 1", "3 c>e: evens the replicas"));
}

TEST(Moves, NameAZoneOnlyIfTheSpreadImproves) {
  PlanInput input{.replicas = 3, .has_primary = false};
  input.hosts = {{.id = "a", .zone = "x"},
                 {.id = "b", .zone = "x"},
                 {.id = "c", .zone = "y"},
                 {.id = "d", .zone = "y"},
                 {.id = "e", .zone = "z"}};
  EXPECT_THAT(describe(input, {"abc", "abc", "ace", "ace"}, {"ace", "acd", "edb", "eca"}),
              ElementsAre("0 b>e: b shares the zone x with another replica", "1 b>d: evens the replicas",
                          "2 a>b: evens the replicas", "2 c>d: evens the replicas"));
}

TEST(Moves, NameMissingAndSurplusReplicasAndEvenPrimaries) {
  const PlanInput input{.replicas = 2, .hosts = {{.id = "a"}, {.id = "b"}, {.id = "c"}}};
  EXPECT_THAT(
      describe(input, {"", "abc", "ab", "ab", "ab"}, {"a", "ab", "ba", "a", "ab"}),
      ElementsAre("0 >a: a replica is missing", "0 primary >a: the primary is missing", "1 c>: a surplus replica",
                  "2 primary a>b: evens the primaries", "3 b>: makes room for another partition"));
}

}  // namespace
}  // namespace witan::placement::planner_test
