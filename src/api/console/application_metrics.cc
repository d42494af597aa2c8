#include "api/console/application_metrics.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "services/discovery/loss_recorder.h"
#include "services/discovery/service_health.h"

namespace witan::console {
namespace {

using inventory::RecipeKind;

constexpr Duration kShortestCountPause = seconds(5);
// After a long time without a scrape, old figures would pass for the present ones. Prometheus, too, drops a sample
// after five minutes.
constexpr Duration kFiguresOutliveTheirPause = seconds(300);
constexpr size_t kCountedPerTurn = 512;  // recipes or instances; about 1 ms

constexpr env::Metric kFailingApplications{
    "witan_failing", env::MetricKind::Gauge,
    "Services, queues, placements and configurations that the first page of the console names, by `kind`."};
constexpr env::Metric kServicesDown{"witan_services_down", env::MetricKind::Gauge,
                                    "Services whose instances are all critical or have all crashed."};
constexpr env::Metric kTasksStalled{"witan_tasks_stalled", env::MetricKind::Gauge,
                                    "Due tasks that do not start, by `reason`."};
constexpr env::Metric kStallAge{"witan_task_stall_seconds", env::MetricKind::Gauge,
                                "Time for which the oldest task of `witan_tasks_stalled` has been due."};
constexpr env::Metric kSchedulesStopped{"witan_schedules_stopped", env::MetricKind::Gauge,
                                        "Schedules whose tick is overdue, or that report an error."};
constexpr env::Metric kPartitionsAtRisk{"witan_partitions_at_risk", env::MetricKind::Gauge,
                                        "Partitions of strict placements that may lack acknowledged writes."};
constexpr env::Metric kTasksByState{"witan_tasks", env::MetricKind::Gauge, "Stored tasks of all queues, by `state`."};
constexpr env::Metric kReplicasByState{"witan_replicas", env::MetricKind::Gauge,
                                       "Replicas of all placements, by `state`: serving, missing or failed."};
constexpr env::Metric kPartitionsUnavailable{
    "witan_partitions_unavailable", env::MetricKind::Gauge,
    "Partitions without a primary, or without a replica if their placement has no primaries."};
constexpr env::Metric kFollowersBehind{"witan_configuration_followers_behind", env::MetricKind::Gauge,
                                       "Followers that do not use the active version of their configuration."};
constexpr env::Metric kSurveyAge{"witan_survey_age_seconds", env::MetricKind::Gauge,
                                 "Age of `witan_failing` and of the other figures of applications."};
constexpr env::Metric kSurveyIncomplete{
    "witan_survey_incomplete", env::MetricKind::Gauge,
    "1 if `witan_failing` leaves out recipes, because there are too many of one kind."};

void add_stalls(env::MetricPage& page, const inventory::Summary& summary) {
  page.add(kSchedulesStopped, static_cast<double>(summary.stopped_schedules));
  for (const inventory::Stall& stall : summary.stalls) {
    page.add(kTasksStalled, static_cast<double>(stall.tasks), fmt::format(R"(reason="{}")", name_of(stall.reason)));
    // A page sums its values, and this metric is a maximum.
    const double longest = page.value(kStallAge.name, "").value_or(0);
    page.add(kStallAge, std::max(0.0, static_cast<double>(stall.age_s) - longest));
  }
}

void add_recipe_figures(env::MetricPage& page, RecipeKind kind, const inventory::Summary& summary) {
  const auto figure = [&](std::string_view name) { return static_cast<double>(summary.figure(name)); };
  const auto add_states = [&](const env::Metric& metric, std::initializer_list<std::string_view> states) {
    for (const std::string_view state : states) page.add(metric, figure(state), fmt::format(R"(state="{}")", state));
  };
  page.add(kFailingApplications, summary.problems.empty() ? 0 : 1, fmt::format(R"(kind="{}")", name_of(kind)));
  switch (kind) {
    case RecipeKind::Queue:
      add_stalls(page, summary);
      return add_states(kTasksByState, {"waiting", "running", "done", "failed", "cancelled"});
    case RecipeKind::Configuration: return page.add(kFollowersBehind, figure("behind"));
    case RecipeKind::Placement:
      add_states(kReplicasByState, {"serving", "missing", "failed"});
      page.add(kPartitionsAtRisk, static_cast<double>(summary.partitions_at_risk));
      return page.add(kPartitionsUnavailable, figure("unavailable"));
  }
}

// Adds the next slice of some figures to the page. Returns true after the last slice.
using CountSlice = Function<bool(env::MetricPage&)>;

// `recipes` must outlive the result.
CountSlice count_recipes(RecipeKind kind, const Survey::Recipes& recipes) {
  return [kind, next = recipes.begin(), end = recipes.end()](env::MetricPage& page) mutable {
    for (size_t count = 0; count < kCountedPerTurn && next != end; ++count, ++next) {
      add_recipe_figures(page, kind, next->second->summary(inventory::Sight::All));
    }
    return next == end;
  };
}

CountSlice count_services(const discovery::View& view) {
  return [walk = discovery::ServiceWalk(view.catalog().snapshot(), losses_in(view))](env::MetricPage& page) mutable {
    double failing = 0;
    double down = 0;
    for (const discovery::ServiceHealth& service : walk.next(kCountedPerTurn)) {
      if (!service.problems().empty()) ++failing;
      if (service.is_down()) ++down;
    }
    page.add(kFailingApplications, failing, R"(kind="service")");
    page.add(kServicesDown, down);
    return walk.is_done();
  };
}

}  // namespace

void ApplicationMetrics::measure(env::MetricPage& page) {
  const Instant now = context_.loop.now();
  if (last_ && now < last_->expires) {
    page.add(last_->figures);
    page.add(kSurveyAge, std::chrono::duration<double>(now - last_->begun).count());
  }
  if (is_counting_ || now < due_) return;
  is_counting_ = true;
  due_ = now + kShortestCountPause;  // holds if the survey fails
  context_.surveyor.get(context_, [this](const Result<SurveyPtr>& survey) {
    is_counting_ = survey.has_value();
    if (survey) add_up(*survey);
  });
}

void ApplicationMetrics::add_up(const SurveyPtr& survey) {
  env::MetricPage figures;
  const auto is_full = [](const auto& of_kind) { return of_kind.second.size() >= Survey::kMaxEntries; };
  figures.add(kSurveyIncomplete, std::ranges::any_of(survey->recipes, is_full) ? 1 : 0);
  // An empty recipe of each kind adds zeros, so that each series exists even if the cluster has no such recipe.
  for (const RecipeKind kind : {RecipeKind::Queue, RecipeKind::Placement, RecipeKind::Configuration}) {
    add_recipe_figures(figures, kind, inventory::RecipeState::make(kind, "", {})->summary(inventory::Sight::All));
  }
  figures.add(kStallAge, 0);
  for (const std::string_view reason : inventory::kStallReasons) {
    figures.add(kTasksStalled, 0, fmt::format(R"(reason="{}")", reason));
  }
  std::vector<CountSlice> work;
  work.reserve(survey->recipes.size() + 1);
  for (const auto& [kind, recipes] : survey->recipes) work.push_back(count_recipes(kind, recipes));
  // A member without a registry knows no services. It has no series for them, because a zero would be a guess.
  if (const auto view = view_of(context_)) work.push_back(count_services(**view));

  context_.turns.add([this, survey, begun = context_.loop.now(), work = std::move(work),
                      figures = std::move(figures)]() mutable {
    if (!work.empty()) {
      const bool is_done = work.back()(figures);
      if (is_done) work.pop_back();
      return false;
    }
    // The pause has a limit, because a count during which the machine was frozen would otherwise be the last for hours.
    constexpr Duration kLongestCountPause = seconds(300);
    const Instant now = context_.loop.now();
    due_ = now + std::clamp(kPausesPerSurvey * (survey->took + (now - begun)), kShortestCountPause, kLongestCountPause);
    last_ = Count{survey->begun, due_ + kFiguresOutliveTheirPause, std::move(figures)};
    is_counting_ = false;
    return true;
  });
}

}  // namespace witan::console
