// The planner's part of `./dev bench placement`. Prints its figures as one line of JSON.
//
//   planner_load [WORD]
//
// Plans each case with 100,000 partitions on 1,000 hosts, and with a tenth of both. Some cases name
// other sizes. A time is the least processor time of a few runs. With WORD, only the cases whose names
// contain WORD run.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <functional>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/resource.h>

#include "foundation/base/check.h"
#include "foundation/base/rng.h"
#include "recipes/placement/layout.h"
#include "recipes/placement/planner/planner.h"

namespace witan::placement {
namespace {

constexpr int kRuns = 5;

struct Size {
  size_t partitions = 0;
  size_t hosts = 0;
};

struct Case {
  std::string name;
  size_t zones = 0;
  std::function<void(PlanInput&)> prepare;  // gets equal hosts, 3 replicas and an empty layout
  Size full{.partitions = 100'000, .hosts = 1'000};
  Size tenth{.partitions = 10'000, .hosts = 100};
};

// Sets the present layout to a plan for the first hosts.
void settle_on(PlanInput& input, size_t hosts) {
  PlanInput before = input;
  before.hosts.resize(hosts);
  input.present = plan(before).layout;
}

void from_nothing(PlanInput& /*input*/) {}

void join(PlanInput& input) { settle_on(input, input.hosts.size() - 1); }

void leave(PlanInput& input) {
  settle_on(input, input.hosts.size());
  input.hosts[input.hosts.size() / 2].gone = true;
}

void grow_from_a_twentieth(PlanInput& input) { settle_on(input, input.hosts.size() / 20); }

void replace_most(PlanInput& input) {
  settle_on(input, input.hosts.size());
  for (size_t i = 0; i < input.hosts.size() * 9 / 10; ++i) input.hosts[i].gone = true;
}

void name_zones(PlanInput& input) {
  settle_on(input, input.hosts.size());
  for (size_t i = 0; i < input.hosts.size(); ++i) input.hosts[i].zone = fmt::format("z{}", i % 3);
}

void one_huge_zone(PlanInput& input) {
  for (size_t i = 4; i < input.hosts.size(); ++i) input.hosts[i].zone = "huge";
  leave(input);
}

void extreme_weights(PlanInput& input) {
  settle_on(input, input.hosts.size());
  for (size_t i = 0; i < input.hosts.size(); i += 50) input.hosts[i].weight = 10'000;
}

void varied_hosts(PlanInput& input) {
  settle_on(input, input.hosts.size());
  for (size_t i = 0; i < input.hosts.size(); ++i) {
    input.hosts[i].weight = static_cast<uint32_t>(1 + i * 7919 % 10'000);  // primes scatter the values
    if (i % 4 != 0) input.hosts[i].capacity = static_cast<uint32_t>(1 + i * 131 % 400);
  }
}

void capacity_one(PlanInput& input) {
  settle_on(input, input.hosts.size());
  for (Host& host : input.hosts) host.capacity = 1;
}

// Neighbours share their partitions, so a primary needs a long chain of changes to reach a distant host.
void leave_a_ring(PlanInput& input) {
  for (size_t partition = 0; partition < input.present.partitions(); ++partition) {
    for (size_t i = 0; i < input.replicas; ++i) {
      input.present.add(partition, static_cast<HostIndex>((partition + i) % input.hosts.size()));
    }
  }
  input.hosts[0].gone = true;
}

// One partition in a hundred has more than 50 times the lowest weight.
Amounts skewed_weights(Rng& rng) {
  return {10'000'000 / rng.between(100, 10'000), 10'000'000 / rng.between(100, 10'000)};
}

void add_weights(PlanInput& input, int64_t fill_percent) {
  Rng rng(1);
  Amounts total{};
  input.dimensions = {{"cpu"}, {"disk"}};
  input.tolerance_percent = 5;
  for (PartitionId partition = 0; partition < input.present.partitions(); ++partition) {
    add_amounts(total, input.weights.emplace_back(partition, skewed_weights(rng)).amounts);
  }
  const int64_t capacity =
      total[0] * static_cast<int64_t>(input.replicas) * 100 / fill_percent / std::ssize(input.hosts);
  for (Host& host : input.hosts) host.capacities = {capacity, capacity};
}

void double_weights_of_some_hosts(PlanInput& input) {
  settle_on(input, input.hosts.size());
  for (RowWeights& row : input.weights) {
    if (input.present.row(row.partition).front() % 10 == 0) row.amounts[0] *= 2;
  }
}

std::vector<Case> weighted_cases() {
  std::vector<Case> cases;
  const auto add = [&](std::string_view name, void (*change)(PlanInput&), int64_t fill_percent) {
    const auto prepare = [=](PlanInput& input) {
      add_weights(input, fill_percent);
      change(input);
    };
    cases.push_back({.name = fmt::format("weights: {}, 3 zones", name), .zones = 3, .prepare = prepare});
    cases.push_back(
        {.name = fmt::format("weights: {}, always 100 hosts", name), .prepare = prepare, .full = {100'000, 100}});
  };
  add("from nothing", from_nothing, 60);
  add("one host joins", join, 60);
  add("one host leaves", leave, 60);
  add("a tenth gets heavier", double_weights_of_some_hosts, 60);
  add("too heavy", from_nothing, 120);
  return cases;
}

std::vector<Case> all_cases() {
  std::vector<Case> cases = weighted_cases();
  for (const size_t zones : {0, 3, 10}) {
    const auto add = [&](std::string_view name, void (*prepare)(PlanInput&)) {
      cases.push_back({.name = fmt::format("{}, {} zones", name, zones), .zones = zones, .prepare = prepare});
    };
    add("from nothing", from_nothing);
    add("one host joins", join);
    add("one host leaves", leave);
    add("twenty times the hosts", grow_from_a_twentieth);
    add("nine tenths leave", replace_most);
  }
  cases.push_back({.name = "hosts get zones", .prepare = name_zones});
  cases.push_back({.name = "fewer zones than replicas", .zones = 2, .prepare = grow_from_a_twentieth});
  cases.push_back({.name = "one host", .prepare = [](PlanInput& input) { input.hosts.resize(1); }});
  cases.push_back({.name = "fewer hosts than replicas", .prepare = [](PlanInput& input) { input.hosts.resize(2); }});
  cases.push_back({.name = "everything on one host", .prepare = [](PlanInput& input) { settle_on(input, 1); }});
  cases.push_back({.name = "one huge zone", .prepare = one_huge_zone});
  cases.push_back({.name = "extreme weights", .prepare = extreme_weights});
  cases.push_back({.name = "varied weights and capacities", .zones = 10, .prepare = varied_hosts});
  cases.push_back({.name = "capacity 1", .prepare = capacity_one});
  cases.push_back({.name = "one host leaves a ring", .prepare = leave_a_ring});
  cases.push_back({.name = "small failover (the tenth is 1,024 partitions on 12 hosts)",
                   .zones = 3,
                   .prepare = leave,
                   .full = {.partitions = 10'240, .hosts = 120},
                   .tenth = {.partitions = 1'024, .hosts = 12}});
  return cases;
}

PlanInput input_of(const Case& measured, Size size) {
  PlanInput input{.replicas = 3, .present = Layout(size.partitions, 3)};
  for (size_t i = 0; i < size.hosts; ++i) {
    input.hosts.push_back({.id = fmt::format("h{:04}", i)});
    if (measured.zones > 0) input.hosts.back().zone = fmt::format("z{}", i % measured.zones);
  }
  measured.prepare(input);
  return input;
}

double seconds_per_plan(const PlanInput& input, int plans) {
  const std::clock_t start = std::clock();
  for (int i = 0; i < plans; ++i) CHECK(plan(input).layout.partitions() == input.present.partitions());
  return static_cast<double>(std::clock() - start) / CLOCKS_PER_SEC / plans;
}

// The two sizes alternate, and a run of the small size has ten plans, so that other processes disturb both alike.
std::string measure(const Case& measured) {
  const PlanInput full_input = input_of(measured, measured.full);
  const PlanInput tenth_input = input_of(measured, measured.tenth);
  double full = std::numeric_limits<double>::max();
  double tenth = full;
  for (int run = 0; run < kRuns; ++run) {
    full = std::min(full, seconds_per_plan(full_input, 1));
    tenth = std::min(tenth, seconds_per_plan(tenth_input, 10));
  }
  return fmt::format(R"({{"name": "{}", "seconds": {:.6f}, "tenth_seconds": {:.6f}}})", measured.name, full, tenth);
}

}  // namespace
}  // namespace witan::placement

int main(int argc, char** argv) {
  const std::string_view word = argc > 1 ? argv[1] : "";
  std::vector<std::string> lines;
  for (const witan::placement::Case& measured : witan::placement::all_cases()) {
    if (measured.name.contains(word)) lines.push_back(measure(measured));
  }
  rusage usage{};
  CHECK(getrusage(RUSAGE_SELF, &usage) == 0);
  fmt::print("{{\"cases\": [{}], \"peak_mib\": {:.1f}}}\n", fmt::join(lines, ", "),
             static_cast<double>(usage.ru_maxrss) / 1024);
}
