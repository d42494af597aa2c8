#include "program/cli/status.h"

#include <algorithm>
#include <map>
#include <optional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/printable.h"
#include "foundation/wire/json.h"
#include "services/status/links.h"

namespace witan::cli {
namespace {

// "12 B", "1.5 MiB"
std::string size_text(int64_t bytes) {
  constexpr std::string_view kUnits[] = {"B", "KiB", "MiB", "GiB", "TiB"};
  auto value = static_cast<double>(bytes);
  size_t unit = 0;
  for (; value >= 1024 && unit + 1 < std::size(kUnits); ++unit) value /= 1024;
  return unit == 0 ? fmt::format("{} B", bytes) : fmt::format("{:.1f} {}", value, kUnits[unit]);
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

// A member that serves has just reached its leader, even if this command cannot.
std::string leader_text(const ClusterStatus& cluster) {
  if (const MemberStatus* const leader = cluster.leader()) {
    return fmt::format("leader {} in term {}, revision {}", printable(name_of(*leader)), leader->term,
                       leader->revision);
  }
  for (const MemberStatus& member : cluster.members) {
    if (!member.serves() || member.leader == kNoMember) continue;
    const auto leader = std::ranges::find(cluster.members, member.leader, &MemberStatus::id);
    if (leader == cluster.members.end() || leader->answers()) continue;
    return fmt::format("leader {} according to {}", printable(name_of(*leader)), printable(name_of(member)));
  }
  return "no leader";
}

// The lines between the table and the verdict. The zones are no column, because scripts read the columns by position.
std::string notes_on(const ClusterStatus& cluster) {
  std::map<std::string, std::vector<std::string>> zones;
  for (const MemberStatus& member : cluster.members) zones[cluster.zone_of(member)].push_back(name_of(member));
  zones.erase("");
  std::string out;
  for (const auto& [zone, names] : zones)
    out += printable(fmt::format("zone {}: {}", zone, fmt::join(names, ", "))) + '\n';
  if (const auto names = health::members_with_unreported_links(cluster); !names.empty()) {
    out += printable(fmt::format("not checked, because not reported: the links of {}", fmt::join(names, ", "))) + '\n';
  }
  if (const std::optional<int64_t> age = cluster.backup_age_s()) {
    out +=
        fmt::format("the newest backup is {} old\n", wire::duration_text(seconds(std::min<int64_t>(*age, INT32_MAX))));
  }
  for (const std::string& note : health::notes_of(cluster)) out += printable(note) + '\n';
  return out;
}

}  // namespace

std::string table(const std::vector<std::vector<std::string>>& rows, size_t gap) {
  std::vector<size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string out;
  for (const auto& row : rows) {
    for (size_t i = 0; i + 1 < row.size(); ++i) out += fmt::format("{:<{}}", row[i], widths[i] + gap);
    out += row.back() + "\n";
  }
  return out;
}

std::string text_of(const ClusterStatus& cluster) {
  std::string out;
  if (cluster.id != 0) {
    const auto count = std::ranges::count_if(
        cluster.members, [&](const MemberStatus& member) { return member.listed || cluster.voters() == 0; });
    out += fmt::format("cluster {:x}, {} {}, {}\n\n", cluster.id, count, count == 1 ? "member" : "members",
                       leader_text(cluster));
  }
  std::vector<std::vector<std::string>> rows = {{"MEMBER", "ADDRESS", "ROLE", "BEHIND", "SIZE", "IN USE", "QUOTA",
                                                 "CLOCK", "VERSION", "WITAN", "COMMIT", "LEVEL"}};
  for (const MemberStatus& member : cluster.members) {
    std::vector<std::string> row = {name_of(member), member.address, std::string(role_of(member))};
    if (member.answers()) {
      const std::optional<int64_t> clock = cluster.clock_ms(member);
      row.insert(row.end(), {fmt::format("{}", cluster.lag(member)), size_text(member.size), size_text(member.in_use),
                             member.quota == 0 ? "none" : size_text(member.quota),
                             clock ? health::clock_text(*clock) : "?", member.version});
      add_program(member, row);
    }
    for (std::string& cell : row) cell = printable(cell);
    rows.push_back(std::move(row));
  }
  out += table(rows) + "\n" + notes_on(cluster);
  switch (verdict_of(cluster)) {
    case Verdict::Healthy: out += "healthy\n"; break;
    case Verdict::NotServing: out += "NOT SERVING\n"; break;
    case Verdict::Degraded: out += "DEGRADED: the cluster serves its clients, but\n"; break;
    case Verdict::Unknown: out += "UNKNOWN: only a part of the cluster could be seen\n"; break;
  }
  for (const std::string& problem : problems_of(cluster)) out += fmt::format("  {}\n", printable(problem));
  for (const std::string& step : advice_for(cluster)) out += fmt::format("to do: {}\n", printable(step));
  for (const std::string& warning : warnings_of(cluster)) out += fmt::format("warning: {}\n", printable(warning));
  return out;
}

}  // namespace witan::cli
