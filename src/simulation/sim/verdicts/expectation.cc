#include "simulation/sim/verdicts/expectation.h"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

#include "services/status/condition.h"
#include "services/status/verdict.h"

namespace witan::sim {
namespace {

using Findings = std::vector<health::Finding>;

struct Objection {
  const char* rule;
  std::string what;
};

std::optional<Objection> find_omission(const Findings& findings, const Expectation& expected) {
  for (const std::string& member : expected.noticed) {
    const auto names_member = [&](const health::Finding& one) {
      return one.is_problem() && std::ranges::count(one.members, member) > 0;
    };
    if (std::ranges::none_of(findings, names_member)) return Objection{"verdict-noticed", "no problem names " + member};
  }
  for (const std::string& name : expected.conditions) {
    if (std::ranges::none_of(findings, [&](const health::Finding& one) { return one.condition->name == name; }))
      return Objection{"verdict-named", "the findings lack the condition " + name};
  }
  return std::nullopt;
}

std::optional<Objection> find_falsehood(const health::Finding& finding, const Expectation& expected) {
  const std::string name(finding.condition->name);
  if (expected.absent.contains(name)) return Objection{"verdict-cause", "this is not true: " + finding.sentence};
  if (!finding.is_problem() || expected.conditions.contains(name)) return std::nullopt;
  if (finding.condition->weight == health::Weight::Outage)
    return Objection{"verdict-advice", "a sound majority serves, but the advice is: " + finding.advice};
  if (std::ranges::any_of(finding.members, [&](const std::string& one) { return expected.faulty.contains(one); }))
    return std::nullopt;
  return Objection{"verdict-cause", "no fault explains this: " + finding.sentence};
}

}  // namespace

std::optional<verify::Violation> check_verdict(const health::ClusterStatus& cluster, const Expectation& expected) {
  const Findings findings = health::findings_of(cluster);
  std::optional<Objection> objection = find_omission(findings, expected);
  for (const health::Finding& finding : findings) {
    if (!objection) objection = find_falsehood(finding, expected);
  }
  if (!objection) return std::nullopt;
  verify::Violation violation{objection->rule, objection->what, {}};
  for (const health::Finding& finding : findings) violation.window.push_back("finding: " + finding.sentence);
  return violation;
}

std::optional<verify::Violation> await_verdict(Function<std::vector<Examinee>()> examinees, const Expectation& expected,
                                               Duration patience, RunFor run_for) {
  constexpr Duration kPause = seconds(1);
  Duration passed{};
  RunFor counted = [&](Duration span) {
    passed += span;
    run_for(span);
  };
  for (;; counted(kPause)) {
    std::optional<verify::Violation> violation = check_verdict(examine(examinees(), counted), expected);
    if (!violation || passed >= patience) return violation;
  }
}

}  // namespace witan::sim
