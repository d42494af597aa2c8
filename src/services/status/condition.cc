#include "services/status/condition.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/check.h"
#include "foundation/wire/json_object.h"
#include "services/status/rules.h"

namespace witan::health {
namespace {

std::string value_of_placeholder(std::string_view placeholder, const Case& one) {
  if (placeholder == "names") return fmt::format("{}", fmt::join(one.members, ", "));
  if (placeholder == "name") return one.members.at(0);
  const auto found = one.values.find(placeholder);
  CHECK(found != one.values.end(), "a rule gives no value for {}", placeholder);
  return found->second;
}

// Only the table's text is searched for placeholders, so the braces in a value stay as they are.
std::string filled(std::string_view text, const Case& one) {
  std::string out;
  for (size_t open = text.find('{'); open != std::string_view::npos; open = text.find('{')) {
    const size_t close = text.find('}', open);
    out.append(text.substr(0, open)).append(value_of_placeholder(text.substr(open + 1, close - open - 1), one));
    text.remove_prefix(close + 1);
  }
  return out.append(text);
}

Cases merged_by_values(Cases cases) {
  Cases merged;
  for (Case& one : cases) {
    const auto same = std::ranges::find(merged, one.values, &Case::values);
    if (same == merged.end()) {
      merged.push_back(std::move(one));
    } else {
      same->members.insert(same->members.end(), one.members.begin(), one.members.end());
    }
  }
  return merged;
}

std::string condition_json(const Condition& condition) {
  constexpr std::array kSightWords = {"member", "any member", "all members"};
  wire::JsonObject out;
  out.field("name", condition.name).field("weight", word_for(condition.weight));
  out.field("sight", kSightWords.at(static_cast<size_t>(condition.sight)));
  out.field("sentence", condition.sentence).field("advice", condition.advice).field("labels", condition.labels);
  const Alert& alert = condition.alert;
  if (alert.name.empty()) return out.text();
  wire::JsonObject rule;
  rule.field("name", alert.name).field("severity", alert.severity).field("wait", alert.wait);
  rule.field("summary", alert.summary).field("only", alert.only).field("query", alert.query);
  return out.raw("alert", rule.text()).text();
}

}  // namespace

std::string_view word_for(Weight weight) {
  constexpr std::array kWeightWords = {"outage", "fault", "blind spot", "warning", "note"};
  return kWeightWords.at(static_cast<size_t>(weight));
}

std::string conditions_json() { return wire::JsonObject().list("conditions", conditions(), condition_json).line(); }

std::string Finding::line() const {
  if (advice.empty()) return sentence;
  return fmt::format("{}{} {}", sentence, sentence.contains(": ") ? ';' : ':', advice);
}

Cases cases_of(const Condition& condition, const ClusterStatus& cluster) {
  if (condition.rule != nullptr) return condition.rule(cluster);
  return members_where(cluster, [name = std::string(condition.name)](const MemberStatus& member) {
    return member.lasting_warnings.contains(name);
  });
}

std::vector<Finding> findings_of(const ClusterStatus& cluster) {
  const bool lacks_quorum = cluster.missing_voters() > 0;  // also if the voters are unknown
  std::vector<Finding> findings;
  for (const Condition& condition : conditions()) {
    Cases cases = cases_of(condition, cluster);
    if (condition.sentence.contains("{names}")) cases = merged_by_values(std::move(cases));
    const std::string_view advice = condition.advice_needs_quorum && lacks_quorum ? "" : condition.advice;
    for (const Case& one : cases)
      findings.push_back({&condition, one.members, filled(condition.sentence, one), filled(advice, one)});
  }
  return findings;
}

}  // namespace witan::health
