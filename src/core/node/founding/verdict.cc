#include "core/node/founding/verdict.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/node/founding/drill.h"
#include "foundation/base/json.h"
#include "foundation/base/planted.h"

namespace witan::node::founding {
namespace {

using Addresses = std::vector<std::string>;

Verdict wait_because(std::string reason) { return {.reason = std::move(reason)}; }

// A report counts only from the address that it names, so that each server has one report in a round.
const ServerReport* report_from(const Round& round, const std::string& address) {
  const auto found = round.find(address);
  return found != round.end() && found->second && found->second->self.address == address ? &*found->second : nullptr;
}

// Explains for the log why report_from() returns null.
std::string why_no_report(const Round& round, const std::string& address) {
  const auto found = round.find(address);
  if (found == round.end()) return address + " is not asked yet";
  if (!found->second) return found->second.error().message;
  return fmt::format("{} advertises {}", address, found->second->self.address);
}

std::string state_of_seeds(const BootstrapState& known, const Round& round) {
  std::string text = fmt::format("the seeds are {}", fmt::join(known.seeds, ", "));
  for (const auto& [address, report] : round) {
    if (!report && known.seeds.contains(address)) text += "; " + report.error().message;
  }
  return text;
}

// Decides on an existing cluster: Join, or Found if this server is among its founders, or Wait if the ids of clusters
// conflict. Returns nullopt if no member of a cluster has answered.
std::optional<Verdict> judge_members(const BootstrapState& known, const Round& round) {
  Verdict verdict{.step = Verdict::Step::Join};
  uint64_t cluster = known.former_cluster;
  for (const auto& [address, report] : round) {
    if (!report || report->cluster_id == 0) continue;
    // The others may have founded the cluster with this server, which has not created its log yet.
    const std::string& uuid = known.own.self.directory_uuid;
    const bool is_founder = !uuid.empty() && std::ranges::count(report->founders, uuid, &Founder::directory_uuid) > 0;
    if (planted(Bug::FoundingIgnoresSurvivor) && !known.own.founders.empty() && !is_founder) continue;
    if (cluster != 0 && report->cluster_id != cluster) {
      return wait_because(fmt::format("{} belongs to cluster {:x}, {}", address, report->cluster_id,
                                      known.former_cluster != 0
                                          ? "but this directory has data of another one: empty it to join that cluster"
                                          : "but other servers to another one: correct the seeds"));
    }
    cluster = report->cluster_id;
    verdict.cluster_id = cluster;
    verdict.members.push_back(address);
    if (report->lineage && verdict.lineage.begun.ms == 0) verdict.lineage = *report->lineage;
    if (!is_founder) continue;
    verdict.step = Verdict::Step::Found;
    verdict.founders = report->founders;
  }
  if (verdict.members.empty()) return std::nullopt;
  std::string obstacle = verdict.step == Verdict::Step::Join ? drill_obstacle(known, round) : "";
  return obstacle.empty() ? std::move(verdict) : wait_because(std::move(obstacle));
}

// With more seeds than founders, each side of a network partition could have enough servers, so only the side with a
// majority of the seeds may found a cluster. With as many seeds as founders, each seed is a founder. Fewer seeds than
// founders do not list all servers, and prove nothing.
size_t seeds_that_must_answer(size_t seed_count, size_t founder_count) {
  if (seed_count < founder_count) return 0;
  return seed_count == founder_count ? seed_count : seed_count / 2 + 1;
}

// Returns the reason for which the servers of this round must not found a cluster; empty if there is none.
std::string obstacle_to_founding(const BootstrapState& known, const Round& round) {
  const ServerReport& own = known.own;
  if (!known.had_data.empty()) {
    return "a server with data does not answer now: " + why_no_report(round, known.had_data.begin()->first) +
           "; if its data is gone for good, restart this server";
  }
  Addresses silent;
  size_t seed_count = known.seeds.size();
  for (const auto& [address, report] : round) {
    if (!report && known.seeds.contains(address)) {
      if (report.error().code != Code::Unavailable) return "a seed may have data: " + report.error().message;
      silent.push_back(report.error().message);
    }
    if (!report) continue;
    if (report->self.address == own.self.address) {
      if (report->self != own.self) return fmt::format("{} advertises the address of this server", address);
      seed_count -= known.seeds.count(address);  // a second name of this server
    } else if (report->expect != 0 && (report->expect != own.expect || report->token != own.token)) {
      if (known.has_cluster_file && report->expect == own.expect) {
        return fmt::format(
            "{} begins with {}, and this server with {}: give both the same release, and the same settings for "
            "--restore-from and --may-found",
            address, json_string(report->token), json_string(own.token));
      }
      return fmt::format("{} expects {} servers with the token {}, and this server {} with {}: make them equal",
                         address, report->expect, json_string(report->token), own.expect, json_string(own.token));
    }
  }
  // The remaining rule prevents two separate groups of founders. If the founders are named, there is only one group.
  if (!known.named_founders.empty()) return {};
  const size_t needed = seeds_that_must_answer(seed_count, own.expect);
  if (seed_count - silent.size() >= needed) return {};
  return fmt::format(
      "{} of the {} listed servers must answer{}: {}", needed, seed_count,
      known.has_cluster_file && seed_count > own.expect ? ", unless the cluster file names the founders" : "",
      fmt::join(silent, "; "));
}

// ---- Without a cluster file, the founders agree on addresses.
// The founding with a cluster file, in the next section, also uses these two functions.

// Step 1: returns the addresses to promise. Adopts the proposal of another server if there is one. Otherwise the number
// of empty servers must be exact, because servers could choose different subsets of a larger number. The error is the
// reason to wait.
Result<Addresses> choose_founders(const BootstrapState& known, const Round& round) {
  const ServerReport& own = known.own;
  std::set<std::string> found = {own.self.address};
  std::string unreached;  // an address that a report names, and whose server may have data or be one too many
  for (const auto& [address, report] : round) {
    if (!report || report->expect == 0) continue;
    if (Addresses theirs = addresses_of(report->founders); !theirs.empty()) {
      if (std::ranges::count(theirs, own.self.address) == 1) return theirs;
      return fail(Code::Refused,
                  fmt::format("{} found a cluster, which this server joins afterwards", fmt::join(theirs, ", ")));
    }
    found.insert(report->self.address);
    for (const std::string& other : report->servers) {
      if (other != own.self.address && !round.contains(other)) unreached = other;
    }
    if (report->self.address != own.self.address && report_from(round, report->self.address) == nullptr) {
      unreached = report->self.address;
    }
  }
  if (found.size() > own.expect) {
    return fail(Code::Refused, fmt::format("{} empty servers run ({}), but {} are expected: stop the others until the "
                                           "cluster is founded, or {}",
                                           found.size(), fmt::join(found, ", "), own.expect,
                                           known.has_cluster_file ? "name the founders in the cluster file"
                                                                  : "correct bootstrap_expect on all"));
  }
  if (!unreached.empty()) return fail(Code::Refused, why_no_report(round, unreached));
  if (found.size() == own.expect) return Addresses(found.begin(), found.end());
  return fail(Code::Refused, fmt::format("{} of {} expected servers are found: {}; {}", found.size(), own.expect,
                                         fmt::join(found, ", "), state_of_seeds(known, round)));
}

// Steps 2 and 3: builds the list of founders from the present reports of the promised `addresses`. Returns Found if all
// other founders propose the same list, and otherwise Wait, with the list as the proposal if the list is complete.
Verdict judge_founders(const ServerReport& own, const Addresses& addresses, const Round& round) {
  constexpr std::string_view kWayOut = "if that is not possible, empty the data directories of all these servers";
  if (addresses.size() != own.expect) {
    return wait_because(fmt::format("this server has agreed to found a cluster of {}: set bootstrap_expect to {}; {}",
                                    fmt::join(addresses, ", "), addresses.size(), kWayOut));
  }
  Verdict verdict;
  for (const std::string& address : addresses) {
    const ServerReport* report = address == own.self.address ? &own : report_from(round, address);
    if (report == nullptr) {
      return wait_because(fmt::format("this server has agreed to found a cluster of {}, but {}: start that server; {}",
                                      fmt::join(addresses, ", "), why_no_report(round, address), kWayOut));
    }
    verdict.founders.push_back(report->self);
  }
  for (const std::string& address : addresses) {
    if (address == own.self.address || report_from(round, address)->founders == verdict.founders) continue;
    verdict.reason = fmt::format("{} has not agreed to the founders {} yet", address, fmt::join(addresses, ", "));
    return verdict;
  }
  verdict.step = Verdict::Step::Found;
  return verdict;
}

// ---- With a cluster file, the founders agree on data directories, because their addresses may change.

// Returns the report of the empty founder with this name, wherever that server is now.
const ServerReport* report_by_name(const BootstrapState& known, const Round& round, const std::string& name) {
  if (name == known.own.self.name) return &known.own;
  for (const auto& [address, report] : round) {
    if (report && report->expect != 0 && report->self.name == name) return &*report;
  }
  return nullptr;
}

// Returns the reason to wait if two empty founders have one name.
std::string duplicate_name(const BootstrapState& known, const Round& round) {
  for (const auto& [address, report] : round) {
    if (!report || report->expect == 0) continue;
    const Founder& first = report_by_name(known, round, report->self.name)->self;
    if (first == report->self) continue;
    return fmt::format("the servers at {} and {} both have the name {}: give each its own --name", first.address,
                       report->self.address, json_string(first.name));
  }
  return {};
}

// Returns the reason to wait if the clock of this server differs from the clocks of all others. The limit is far above
// the error of any synchronised clock, and below the error of a wrong time zone.
// Without a cluster file, the clocks in all reports are 0.
std::string wrong_clock(const ServerReport& own, const Round& round) {
  constexpr int64_t kMostMinutes = 10;
  std::string reason;
  for (const auto& [address, report] : round) {
    if (!report || report->self == own.self) continue;
    const int64_t minutes = (std::abs(own.clock.ms - report->clock.ms) + 30'000) / 60'000;  // rounded
    if (minutes <= kMostMinutes) return {};
    reason = fmt::format("the clock of this machine is {} minutes {} that of {}: correct the wrong clock", minutes,
                         own.clock > report->clock ? "ahead of" : "behind", report->self.address);
  }
  return reason;
}

// Continues the reason of a wait with the named founders that have not answered as founders.
std::string missing_founders(const BootstrapState& known, const Round& round) {
  std::set<std::string> missing = known.named_founders;
  std::erase_if(missing, [&](const std::string& name) { return report_by_name(known, round, name) != nullptr; });
  if (missing.empty()) return {};
  return fmt::format("; missing founders: {} (for a restore, --restore-founders names others)",
                     fmt::join(missing, ", "));
}

// Steps 1 and 2: returns Wait with the list to promise, if there is one. A directory's UUID promises only one list, so
// two clusters never share a directory. The list of another server is adopted unchanged, because a list that is built
// again could have newer addresses, and would then never be equal.
Verdict propose_directories(const BootstrapState& known, const Round& round) {
  Verdict verdict{.reason = "the founders agree on their list"};
  for (const auto& [address, report] : round) {
    if (!report || report->expect == 0 || report->founders.empty()) continue;
    if (std::ranges::count(report->founders, known.own.self.directory_uuid, &Founder::directory_uuid) == 0) {
      return wait_because(report->self.address + " has agreed to found a cluster without this data directory");
    }
    verdict.founders = report->founders;
  }
  if (!verdict.founders.empty()) return verdict;
  const Result<Addresses> addresses = choose_founders(known, round);
  if (!addresses) return wait_because(addresses.error().message + missing_founders(known, round));
  // Only the list is used, because with a cluster file judge_directories() decides whether the founders agree.
  verdict.founders = judge_founders(known.own, *addresses, round).founders;
  return verdict;
}

// Step 3: returns Found if all founders report the promised list. The promise is void if a founder has a new directory
// or has promised another list, because that founder can never agree.
Verdict judge_directories(const BootstrapState& known, const Round& round) {
  const std::vector<Founder>& promised = known.own.founders;
  Verdict verdict{.step = Verdict::Step::Found, .founders = promised};
  std::string changed;
  for (const Founder& founder : promised) {
    const ServerReport* const report = report_by_name(known, round, founder.name);
    if (report == nullptr) {
      return wait_because(
          fmt::format("the founder {} does not answer: start it, or empty the data directories of all founders",
                      json_string(founder.name)));
    }
    const bool has_same_directory = report->self.directory_uuid == founder.directory_uuid;
    if (report->founders == promised && has_same_directory) continue;
    verdict = wait_because(fmt::format("{} has not agreed to the founders yet", json_string(founder.name)));
    if (!has_same_directory || !report->founders.empty()) changed = founder.name;
  }
  if (changed.empty()) return verdict;
  return {.reason = fmt::format("the founder {} has changed, so the founding begins again", json_string(changed)),
          .is_void = true};
}

Verdict judge_with_cluster_file(const BootstrapState& known, const Round& round) {
  if (std::string reason = duplicate_name(known, round); !reason.empty()) return wait_because(std::move(reason));
  return known.own.founders.empty() ? propose_directories(known, round) : judge_directories(known, round);
}

}  // namespace

std::vector<std::string> addresses_of(const std::vector<Founder>& founders) {
  Addresses out;
  out.reserve(founders.size());
  for (const Founder& founder : founders) out.push_back(founder.address);
  return out;
}

Verdict judge(const BootstrapState& known, const Round& round) {
  for (const auto& [address, report] : round) {
    if (!report || report->datacenter == known.own.datacenter) continue;
    return wait_because(fmt::format("{} is in the datacenter {}, and this server in {}: correct -retry-join", address,
                                    json_string(report->datacenter), json_string(known.own.datacenter)));
  }
  if (std::string reason = wrong_clock(known.own, round); !reason.empty()) return wait_because(std::move(reason));
  // A planted bug is switched on only to test that the simulator finds the bug (foundation/base/planted.h).
  if (planted(Bug::FoundingIgnoresSurvivor) && known.own.expect != 0) {
    if (Verdict verdict = judge_with_cluster_file(known, round); !verdict.founders.empty()) return verdict;
  }
  if (std::optional<Verdict> verdict = judge_members(known, round)) return std::move(*verdict);
  if (known.own.expect == 0) {
    const std::string advice = known.advice.empty() ? "" : ". " + known.advice;
    return wait_because("no member of a cluster answers; " + state_of_seeds(known, round) + advice);
  }
  if (std::string reason = obstacle_to_founding(known, round); !reason.empty()) return wait_because(std::move(reason));
  if (known.has_cluster_file) return judge_with_cluster_file(known, round);
  const Result<Addresses> addresses = known.promised.empty() ? choose_founders(known, round) : known.promised;
  return addresses ? judge_founders(known.own, *addresses, round) : wait_because(addresses.error().message);
}

}  // namespace witan::node::founding
