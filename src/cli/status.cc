#include "cli/status.h"

#include <algorithm>
#include <cmath>
#include <set>

#include <fmt/format.h>

#include "base/json.h"
#include "base/printable.h"

namespace witan::cli {
namespace {

// A larger difference has a visible effect on leases and time stamps.
constexpr int64_t kClockTolerance_ms = 500;
constexpr int64_t kDay_s = 86'400;
constexpr int64_t kCertificateNotice_s = 30 * kDay_s;

std::string hex(uint64_t id) { return fmt::format("{:x}", id); }

std::string name_of(const MemberStatus& member) {
  if (!member.name.empty()) return member.name;
  return member.id == kNoMember ? member.address : hex(member.id.value);
}

// "12 B", "1.5 MiB"
std::string size_text(int64_t bytes) {
  constexpr std::string_view kUnits[] = {"B", "KiB", "MiB", "GiB", "TiB"};
  auto value = static_cast<double>(bytes);
  size_t unit = 0;
  for (; value >= 1024 && unit + 1 < std::size(kUnits); ++unit) value /= 1024;
  return unit == 0 ? fmt::format("{} B", bytes) : fmt::format("{:.1f} {}", value, kUnits[unit]);
}

// "+3 ms", "-12.5 s"
std::string clock_text(int64_t ms) {
  return std::abs(ms) < 1000 ? fmt::format("{:+} ms", ms) : fmt::format("{:+.1f} s", static_cast<double>(ms) / 1000);
}

std::string_view role_of(const MemberStatus& member) {
  if (!member.answers()) return "unreachable";
  if (member.learner) return "learner";
  if (member.leader == kNoMember) return "no leader";
  return member.leader == member.id ? "leader" : "follower";
}

// Converts "memberID:123 alarm:NOSPACE" to "alarm NOSPACE of n1"; other errors are unchanged.
std::string error_text(const ClusterStatus& cluster, const std::string& error) {
  const size_t space = error.find(" alarm:");
  if (!error.starts_with("memberID:") || space == std::string::npos) return error;
  const std::string id = error.substr(9, space - 9);
  const auto member =
      std::ranges::find_if(cluster.members, [&](const auto& m) { return fmt::format("{}", m.id.value) == id; });
  return fmt::format("alarm {} of {}", error.substr(space + 7),
                     member == cluster.members.end() ? "member " + id : name_of(*member));
}

std::string member_json(const ClusterStatus& cluster, const MemberStatus& member) {
  std::string out = fmt::format(R"({{"id":{},"name":{},"address":{},"reachable":{},"role":{})",
                                json_string(hex(member.id.value)), json_string(member.name),
                                json_string(member.address), member.answers(), json_string(role_of(member)));
  if (!member.answers()) return out + fmt::format(R"(,"error":{}}})", json_string(member.error));
  const std::optional<int64_t> clock = cluster.clock_ms(member);
  out += fmt::format(
      R"(,"version":{},"leader":{},"term":{},"committed_index":{},"applied_index":{},"lag":{},"revision":{},)"
      R"("size_bytes":{},"in_use_bytes":{},"quota_bytes":{},"clock_difference_ms":{})",
      json_string(member.version), json_string(hex(member.leader.value)), member.term, member.committed, member.applied,
      cluster.lag(member), member.revision, member.size, member.in_use, member.quota,
      clock ? fmt::format("{}", *clock) : "null");
  if (member.certificate_left_s) out += fmt::format(R"(,"certificate_expires_in_s":{})", *member.certificate_left_s);
  if (member.feature_level == 0) return out + '}';
  return out + fmt::format(R"(,"witan_version":{},"commit":{},"feature_level":{},"max_feature_level":{}}})",
                           json_string(member.witan_version), json_string(member.commit), member.feature_level,
                           member.max_feature_level);
}

// The columns WITAN, COMMIT and LEVEL.
void add_program(const MemberStatus& member, std::vector<std::string>& row) {
  if (member.feature_level == 0) {
    row.insert(row.end(), 3, "-");
  } else {
    row.insert(row.end(), {member.witan_version, member.commit,
                           fmt::format("{}/{}", member.feature_level, member.max_feature_level)});
  }
}

void add_member_problems(const ClusterStatus& cluster, std::vector<std::string>& out) {
  std::set<std::string> errors;
  for (const MemberStatus& member : cluster.members) {
    const std::string name = name_of(member);
    if (member.other_cluster) {
      out.push_back(
          fmt::format("{} is no member of this cluster: {}. Members of a new cluster need the same "
                      "--initial-cluster and --initial-cluster-token",
                      name, member.error));
      continue;
    }
    if (!member.answers()) {
      out.push_back(fmt::format("{} does not answer: {}", name, member.error));
      continue;
    }
    if (member.leader == kNoMember) {
      out.push_back(fmt::format("{} has no leader", name));
    } else if (!member.serves() && !member.learner) {
      out.push_back(fmt::format("{} does not answer reads: {}", name, member.refusal));
    }
    const std::optional<int64_t> clock = cluster.clock_ms(member);
    if (clock && std::abs(*clock) > kClockTolerance_ms) {
      out.push_back(fmt::format("the clock of {} differs from {} by {}", name,
                                cluster.leader() != nullptr ? "the leader's" : "this machine's", clock_text(*clock)));
    }
    if (member.certificate_left_s.value_or(0) < 0) out.push_back(fmt::format("a certificate of {} has expired", name));
    for (const std::string& error : member.errors) {
      if (member.leader != kNoMember) errors.insert(error_text(cluster, error));
    }
  }
  out.insert(out.end(), errors.begin(), errors.end());
}

}  // namespace

std::string table(const std::vector<std::vector<std::string>>& rows) {
  std::vector<size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string out;
  for (const auto& row : rows) {
    for (size_t i = 0; i + 1 < row.size(); ++i) out += fmt::format("{:<{}}  ", row[i], widths[i]);
    out += row.back() + "\n";
  }
  return out;
}

const MemberStatus* ClusterStatus::leader() const {
  const MemberStatus* newest = nullptr;  // a deposed leader may still report itself
  for (const MemberStatus& member : members) {
    const bool leads = member.answers() && member.leader == member.id && member.id != kNoMember;
    if (leads && (newest == nullptr || member.term > newest->term)) newest = &member;
  }
  return newest;
}

uint64_t ClusterStatus::lag(const MemberStatus& member) const {
  uint64_t committed = 0;
  for (const MemberStatus& other : members) committed = std::max(committed, other.committed);
  return committed - std::min(committed, member.applied);
}

std::optional<int64_t> ClusterStatus::clock_ms(const MemberStatus& member) const {
  const MemberStatus* const reference = leader();
  if (!member.clock_ms || reference == nullptr) return member.clock_ms;
  if (!reference->clock_ms) return std::nullopt;
  return *member.clock_ms - *reference->clock_ms;
}

std::vector<std::string> problems_of(const ClusterStatus& cluster) {
  std::vector<std::string> out;
  add_member_problems(cluster, out);
  if (cluster.id == 0)
    out.emplace_back("no endpoint answers: is a server running there? Use --endpoints to name others");
  return out;
}

std::vector<std::string> warnings_of(const ClusterStatus& cluster) {
  std::vector<std::string> out;
  for (const MemberStatus& member : cluster.members) {
    const int64_t left_s = member.certificate_left_s.value_or(INT64_MAX);
    if (left_s < 0 || left_s >= kCertificateNotice_s) continue;
    out.push_back(fmt::format(
        "a certificate of {} expires in {}", name_of(member),
        left_s < 2 * kDay_s ? fmt::format("{} minutes", left_s / 60) : fmt::format("{} days", left_s / kDay_s)));
  }
  return out;
}

Condition condition_of(const ClusterStatus& cluster) {
  if (problems_of(cluster).empty()) return Condition::Healthy;
  const auto has_alarm = [](const MemberStatus& member) {
    return std::ranges::any_of(member.errors, [](const std::string& error) { return error.contains(" alarm:"); });
  };
  const bool serves = std::ranges::any_of(cluster.members, &MemberStatus::serves);
  return serves && std::ranges::none_of(cluster.members, has_alarm) ? Condition::Degraded : Condition::NotServing;
}

std::string text_of(const ClusterStatus& cluster) {
  std::string out;
  if (cluster.id != 0) {
    const MemberStatus* const leader = cluster.leader();
    const size_t count = cluster.members.size();
    out += fmt::format("cluster {}, {} {}, {}\n\n", hex(cluster.id), count, count == 1 ? "member" : "members",
                       leader == nullptr ? "no leader"
                                         : fmt::format("leader {} in term {}, revision {}", printable(name_of(*leader)),
                                                       leader->term, leader->revision));
  }
  std::vector<std::vector<std::string>> rows = {{"MEMBER", "ADDRESS", "ROLE", "BEHIND", "SIZE", "IN USE", "QUOTA",
                                                 "CLOCK", "VERSION", "WITAN", "COMMIT", "LEVEL"}};
  for (const MemberStatus& member : cluster.members) {
    std::vector<std::string> row = {name_of(member), member.address, std::string(role_of(member))};
    if (member.answers()) {
      const std::optional<int64_t> clock = cluster.clock_ms(member);
      row.insert(row.end(), {fmt::format("{}", cluster.lag(member)), size_text(member.size), size_text(member.in_use),
                             member.quota == 0 ? "none" : size_text(member.quota), clock ? clock_text(*clock) : "?",
                             member.version});
      add_program(member, row);
    }
    for (std::string& cell : row) cell = printable(cell);
    rows.push_back(std::move(row));
  }
  out += table(rows) + "\n";
  switch (condition_of(cluster)) {
    case Condition::Healthy: out += "healthy\n"; break;
    case Condition::NotServing: out += "NOT SERVING\n"; break;
    case Condition::Degraded: out += "DEGRADED: the cluster serves its clients, but\n"; break;
  }
  for (const std::string& problem : problems_of(cluster)) out += fmt::format("  {}\n", printable(problem));
  for (const std::string& warning : warnings_of(cluster)) out += fmt::format("warning: {}\n", printable(warning));
  return out;
}

std::string json_of(const ClusterStatus& cluster) {
  const std::vector<std::string> problems = problems_of(cluster);
  const MemberStatus* const leader = cluster.leader();
  std::string out =
      fmt::format(R"({{"healthy":{},"serving":{},"cluster_id":{},"leader":{},"members":[)", problems.empty(),
                  condition_of(cluster) != Condition::NotServing, json_string(hex(cluster.id)),
                  leader == nullptr ? "null" : json_string(name_of(*leader)));
  for (const MemberStatus& member : cluster.members) {
    if (!out.ends_with('[')) out += ',';
    out += member_json(cluster, member);
  }
  out += R"(],"complaints":[)";
  for (const std::string& problem : problems) {
    if (!out.ends_with('[')) out += ',';
    out += json_string(problem);
  }
  const std::vector<std::string> warnings = warnings_of(cluster);
  if (!warnings.empty()) out += R"(],"warnings":[)";
  for (const std::string& warning : warnings) {
    if (!out.ends_with('[')) out += ',';
    out += json_string(warning);
  }
  return out + "]}\n";
}

}  // namespace witan::cli
