// The checker of the verdict (core G7). A world knows what it has broken, and states that as an Expectation.
//
//   verdict-noticed  the verdict is not healthy during a fault that an operator must repair
//   verdict-named    the findings include the conditions that the world has made
//   verdict-cause    each problem involves a faulty member, or is such a condition. So a sound cluster is healthy
//   verdict-advice   while a sound majority serves, no finding claims an outage, and so none forbids a repair
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "services/status/cluster_status.h"
#include "simulation/sim/verdicts/examination.h"
#include "simulation/verify/violation.h"

namespace witan::sim {

struct Expectation {
  std::set<std::string> faulty{};      // members by name; the others are a sound majority
  std::set<std::string> noticed{};     // those of them whose fault is not mild
  std::set<std::string> conditions{};  // by name; each must be found
  std::set<std::string> absent{};      // warnings by name; none may be found
};

std::optional<verify::Violation> check_verdict(const health::ClusterStatus& cluster, const Expectation& expected);

// Examines the cluster until the verdict is as expected, and returns the last violation after `patience`.
std::optional<verify::Violation> await_verdict(Function<std::vector<Examinee>()> examinees, const Expectation& expected,
                                               Duration patience, RunFor run_for);

}  // namespace witan::sim
