#include "recipes/configuration/tally.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"

namespace witan::configuration {
namespace {

using Counts = Tally::Counts;
constexpr std::array kCounts = {&Counts::accepting, &Counts::objecting,         &Counts::finished,
                                &Counts::canaries,  &Counts::finished_canaries, &Counts::confirming_canaries};

}  // namespace

// The contribution of one report: each count is 0 or 1.
Counts Tally::counts_of(const std::string& id, const Report& report) const {
  const bool objects = report.problem && report.problem->id == version_;
  const bool beyond = version_.number > 0 && report.uses && report.uses->number > version_.number;
  const bool finished = objects || beyond || (report.uses == version_ && !report.busy);
  const bool canary = canaries_.contains(id);
  return {.accepting = !objects && report.accepts == version_,
          .objecting = objects,
          .finished = finished,
          .canaries = canary,
          .finished_canaries = canary && finished,
          .confirming_canaries = canary && finished && report.confirms};
}

void Tally::add(const Counts& counts) {
  for (const auto count : kCounts) counts_.*count += counts.*count;
}

void Tally::subtract(const Counts& counts) {
  for (const auto count : kCounts) counts_.*count -= counts.*count;
}

void Tally::recount() {
  counts_ = {};
  for (const auto& [id, report] : reports_) add(counts_of(id, report));
}

void Tally::on_removed(const std::string& id, const Report& last) {
  if (counts_departures_ && counts_of(id, last).finished == 0) departed_.emplace(id, last);
}

void Tally::set(const std::string& id, std::optional<Report> report) {
  if (const auto old = reports_.extract(id)) {
    subtract(counts_of(id, old.mapped()));
    on_removed(id, old.mapped());
  }
  if (!report) return;
  departed_.erase(id);
  add(counts_of(id, *report));
  reports_.emplace(id, *std::move(report));
}

Reports Tally::take_reports() {
  for (const auto& [id, report] : reports_) on_removed(id, report);
  counts_ = {};
  return std::exchange(reports_, {});
}

void Tally::set_version(const VersionId& version) {
  version_ = version;
  recount();
}

std::string Tally::choose_canaries(int percent) {
  const auto able = std::ranges::count_if(reports_, [](const auto& each) { return each.second.uses.has_value(); });
  const auto wanted = static_cast<size_t>((able * percent + 99) / 100);
  for (const auto& [id, report] : reports_) {
    if (report.uses && canaries_.size() < wanted) canaries_.emplace(id, report.name);
  }
  recount();
  return canaries_.empty() ? "" : canaries_.rbegin()->first;
}

std::string Tally::objection() const {
  for (const auto& [id, report] : reports_) {
    if (!report.problem || report.problem->id != version_) continue;
    return fmt::format("{} {} version {}: {}", report.name, canaries_.contains(id) ? "has failed with" : "rejects",
                       version_.number, report.problem->reason);
  }
  const auto lost =
      std::ranges::find_if(canaries_, [this](const auto& each) { return !reports_.contains(each.first); });
  CHECK(lost != canaries_.end());
  return fmt::format("the canary {} has ended or lost its lease with version {}", lost->second, version_.number);
}

std::string Tally::silent(bool confirm) const {
  constexpr size_t kNamed = 3;
  std::string names;
  size_t count = 0;
  for (const auto& [id, report] : reports_) {
    const Counts own = counts_of(id, report);
    const bool answered =
        own.accepting == 1 && own.canaries == (confirm ? own.confirming_canaries : own.finished_canaries);
    if (!answered && ++count <= kNamed) names += (count == 1 ? "" : ", ") + report.name;
  }
  return count > kNamed ? fmt::format("{} and {} more", names, count - kNamed) : names;
}

}  // namespace witan::configuration
