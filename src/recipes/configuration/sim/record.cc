#include "recipes/configuration/sim/record.h"

#include <algorithm>
#include <string>

#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

// By the name of the program. A program has two reports while its lost lease still exists.
std::multimap<std::string, configuration::Report> config_reports_at(const verify::Truth& truth, int64_t revision) {
  const std::string prefix = simulated_config_keys().reports();
  std::multimap<std::string, configuration::Report> reports;
  for (const verify::KeyVersion& kv : truth.range(prefix, verify::end_of_prefix(prefix), revision)) {
    const configuration::Report report = configuration::decode_report(kv.version.value).value();
    if (!report.left) reports.emplace(report.name, report);
  }
  return reports;
}

void record_config_offer(const verify::Truth& truth, int64_t revision, const std::string& value,
                         verify::ConfigHistory& history) {
  const configuration::Offer offer = configuration::decode_offer(value).value();
  verify::OfferedVersion& version = history.versions[offer.id.number];
  version.bytes =
      truth.at(simulated_config_keys().version(offer.id.number), revision).value_or(verify::Version()).value;
  if (offer.chosen_at != 0) version.tried = std::min(version.tried, truth.when(revision));
}

void record_config_activation(const verify::Truth& truth, int64_t revision, const std::string& value,
                              verify::ConfigHistory& history) {
  const configuration::History stored = configuration::decode_history(value).value();
  if (stored.versions.empty()) return;
  const configuration::VersionId id = stored.versions.front().id;
  verify::OfferedVersion& version = history.versions[id.number];
  if (version.activated != Instant::never()) return;
  version.activated = truth.when(revision);
  for (const auto& [name, report] : config_reports_at(truth, revision - 1)) {
    version.answers.try_emplace(name, true).first->second &= report.accepts == id;
  }
}

verify::ConfigProgram::Rest config_rest_of(const verify::Truth& truth, int64_t revision,
                                           const verify::ConfigHistory& history, const std::string& name,
                                           const std::string& poison) {
  verify::ConfigProgram::Rest rest{.reported = -1};
  for (const auto& [number, version] : history.versions) {
    if (config_parser_accepts(poison, version.bytes)) rest.acceptable.insert(version.bytes);
  }
  const auto reports = config_reports_at(truth, revision);
  if (const auto found = reports.find(name); found != reports.end()) {
    const configuration::Report& report = found->second;
    rest.reported = report.uses ? report.uses->number : 0;
    rest.reported_problem = report.problem ? report.problem->id.number : 0;
  }
  return rest;
}

}  // namespace

configuration::Keys simulated_config_keys() {
  return configuration::Keys::of(std::string(kLibraryPrefix) + "config").value();
}

std::vector<verify::Violation> ConfigRecord::check(const verify::Truth& truth) const {
  const configuration::Keys keys = simulated_config_keys();
  verify::ConfigHistory history{.kept = configuration::kKeptVersions, .programs = programs, .pushes = pushes};
  for (int64_t revision = 2; revision <= truth.revision(); ++revision) {
    for (const verify::Change& change : truth.changes(revision)) {
      if (!change.after) continue;
      if (change.key == keys.offer()) record_config_offer(truth, revision, change.after->value, history);
      if (change.key == keys.history()) record_config_activation(truth, revision, change.after->value, history);
    }
  }
  const int64_t at_rest = truth.revision_by(rest);
  for (const auto& [number, version] : history.versions) {
    if (truth.at(keys.version(number), at_rest)) history.stored_at_rest.insert(number);
  }
  history.offer_at_rest = truth.at(keys.offer(), at_rest).has_value();
  for (const auto& [name, poison] : running) {
    history.programs[name].rest = config_rest_of(truth, at_rest, history, name, poison);
  }
  return verify::check_configuration(history);
}

}  // namespace witan::sim
