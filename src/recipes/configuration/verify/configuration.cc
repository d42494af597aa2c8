#include "recipes/configuration/verify/configuration.h"

#include <algorithm>

#include <fmt/format.h>

namespace witan::verify {
namespace {

bool config_accepted_by(const ConfigProgram& program, const std::string& bytes, Instant when) {
  const auto found = program.accepted.find(bytes);
  return found != program.accepted.end() && found->second <= when;
}

bool config_rejected_by(const ConfigProgram& program, const std::string& bytes, Instant when) {
  const auto found = program.rejected.find(bytes);
  return found != program.rejected.end() && found->second <= when;
}

// The newest version first.
std::vector<int64_t> kept_config_versions(const ConfigHistory& history) {
  std::vector<int64_t> kept;
  for (const auto& [number, version] : history.versions) {
    if (version.activated != Instant::never()) kept.push_back(number);
  }
  std::ranges::reverse(kept);
  kept.resize(std::min(kept.size(), history.kept));
  return kept;
}

void check_config_uses(const ConfigHistory& history, const std::string& name, const ConfigProgram& program,
                       Findings& findings) {
  int64_t newest = 0;
  for (const ConfigUse& use : program.uses) {
    const std::string what = fmt::format("{} used version {} at {}", name, use.version, verify::describe(use.when));
    const auto found = history.versions.find(use.version);
    if (found == history.versions.end() || found->second.bytes != use.bytes) {
      findings.add("whole", fmt::format("{} with the bytes {}, which were not offered", what, printable(use.bytes)));
    } else if (!config_accepted_by(program, use.bytes, use.when)) {
      findings.add("whole", what + ", but its parser had not accepted the version");
    } else if (use.canary) {
      if (use.when < found->second.tried) findings.add("canary", what + ", before canaries were chosen");
    } else if (use.when < found->second.activated) {
      findings.add("activated", what + ", which was not activated");
    } else if (use.version < newest) {
      findings.add("backwards", fmt::format("{}, after version {}", what, newest));
    } else if (use.version < program.inherited &&
               !config_rejected_by(program, history.versions.at(program.inherited).bytes, use.when)) {
      findings.add("restart", fmt::format("{}, but its file had version {}", what, program.inherited));
    }
    if (!use.canary) newest = std::max(newest, use.version);
  }
}

void check_config_rest(const ConfigHistory& history, const std::string& name, const ConfigProgram& program,
                       Findings& findings) {
  if (!program.rest) return;
  const ConfigProgram::Rest& rest = *program.rest;
  const std::vector<int64_t> kept = kept_config_versions(history);
  const auto best = std::ranges::find_if(
      kept, [&](int64_t number) { return rest.acceptable.contains(history.versions.at(number).bytes); });
  const ConfigUse last = program.uses.empty() ? ConfigUse() : program.uses.back();
  if (last.canary) findings.add("newest", fmt::format("{} still tries version {}", name, last.version));
  if (best != kept.end() && last.version != *best) {
    findings.add("newest", fmt::format("{} uses version {} instead of version {}", name, last.version, *best));
  }
  if (rest.reported != last.version) {
    findings.add("report", fmt::format("{} uses version {}, but reports {}", name, last.version, rest.reported));
  }
  if (best != kept.begin() && rest.reported_problem != kept.front()) {
    findings.add("report", fmt::format("{} does not report its rejection of version {}", name, kept.front()));
  }
}

void check_config_answers(const ConfigHistory& history, int64_t number, const OfferedVersion& version,
                          Findings& findings) {
  for (const auto& [name, accepts] : version.answers) {
    if (accepts && config_accepted_by(history.programs.at(name), version.bytes, version.activated)) continue;
    findings.add("unanimous", fmt::format("version {} was activated at {}, but {} had not accepted it", number,
                                          verify::describe(version.activated), name));
  }
}

}  // namespace

std::vector<Violation> check_configuration(const ConfigHistory& history) {
  Findings findings;
  for (const auto& [name, program] : history.programs) {
    check_config_uses(history, name, program, findings);
    check_config_rest(history, name, program, findings);
  }
  for (const auto& [number, version] : history.versions) check_config_answers(history, number, version, findings);
  for (const ConfigPush& push : history.pushes) {
    const auto found = history.versions.find(push.version);
    const bool activated = found != history.versions.end() && found->second.activated != Instant::never();
    if (push.outcome == CallOutcome::Unknown || activated == (push.outcome == CallOutcome::Ok)) continue;
    findings.add("outcome", fmt::format("the push of version {} has the outcome {}, but the version was {}activated",
                                        push.version, outcome_name(push.outcome), activated ? "" : "not "));
  }
  const std::vector<int64_t> kept = kept_config_versions(history);
  if (history.offer_at_rest) findings.add("abandoned", "an offer remains after all pushes have ended");
  if (history.stored_at_rest != std::set(kept.begin(), kept.end())) {
    findings.add("abandoned", fmt::format("the stored versions are {{{}}} instead of {{{}}}",
                                          fmt::join(history.stored_at_rest, ", "), fmt::join(kept, ", ")));
  }
  return findings.take();
}

}  // namespace witan::verify
