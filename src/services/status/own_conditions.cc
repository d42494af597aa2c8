#include "services/status/own_conditions.h"

#include <ranges>
#include <set>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "services/status/condition.h"
#include "services/status/member_metrics.h"

namespace witan::health {
namespace {

constexpr env::Metric kConditionMetric{"witan_condition", env::MetricKind::Gauge,
                                       "1 while this member finds a condition of `witan status`, and otherwise 0."};
constexpr env::Metric kLastingMetric{"witan_lasting_warning", env::MetricKind::Gauge,
                                     "1 for each warning of the log whose cause still exists, by `name`."};

// Returns the labels of the case, each after a comma.
std::string labels_of(const Condition& condition, const Case& one) {
  std::string labels;
  for (const auto part : condition.labels | std::views::split(',')) {
    const std::string_view name(part.begin(), part.end());
    labels += fmt::format(R"(,{}="{}")", name, env::label_value(one.values.at(name)));
  }
  return labels;
}

}  // namespace

void add_own_conditions(const Logger& log, env::MetricPage& page) {
  for (const std::string& name : log.lasting_warnings()) page.add(kLastingMetric, 1, fmt::format(R"(name="{}")", name));
  // The rules read the warnings back from the page, as `witan status` does. Any id but 0 says that a member answers.
  const ClusterStatus alone{.id = 1, .members = {own_status(page.text())}};
  for (const Condition& condition : conditions()) {
    if (condition.sight == Sight::AllMembers) continue;
    const std::string name = fmt::format(R"(condition="{}")", condition.name);
    std::set<std::string> series;  // a set, because the page would add up the cases with equal labels
    for (const Case& one : cases_of(condition, alone)) series.insert(name + labels_of(condition, one));
    for (const std::string& labels : series) page.add(kConditionMetric, 1, labels);
    if (series.empty()) page.add(kConditionMetric, 0, name);
  }
}

}  // namespace witan::health
