#include "core/node/founding/drill.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include <fmt/format.h>

#include "foundation/base/planted.h"

namespace witan::node::founding {
namespace {

// True if `witan member add` has made a place at the server's address, or if the server has taken a place already.
bool has_place_in(const ServerReport& report, const Founder& self) {
  return std::ranges::any_of(report.members, [&self](const ReportedMember& member) {
    const bool is_vacant = member.server.name.empty();
    return (is_vacant && member.server.address == self.address) || member.server.directory_uuid == self.directory_uuid;
  });
}

bool may_come_from(const ServerReport& report, uint64_t source) {
  return report.is_before_lineages() || report.lineage->source == source ||
         report.lineage->source == Lineage::kUnknownSource;
}

}  // namespace

std::string drill_obstacle(const BootstrapState& known, const Round& round) {
  const Founder& self = known.own.self;
  if (known.restore_source == 0 || known.seed_addresses.contains(self.address) || planted(Bug::DrillJoins)) return {};
  bool is_name_taken = false;
  for (const auto& [address, report] : round) {
    if (!report) continue;
    for (const ReportedMember& member : report->members)
      is_name_taken = is_name_taken || member.server.name == self.name;
    // The seeds may lead to this server at an address that it does not advertise.
    if (report->self == self && known.seed_addresses.contains(address)) return {};
    if (report->cluster_id != 0 && (has_place_in(*report, self) || may_come_from(*report, known.restore_source)))
      return {};
  }
  const std::string by_command =
      fmt::format(", or run `witan member add {} --learner --peer-urls http://{}`", self.name, self.address);
  return fmt::format(
      "a cluster runs at the seeds, which do not lead to this server, so --restore-from neither restores nor joins. "
      "For "
      "a drill or a staging copy, run `witan init` with other seeds, and restore with that file. To join the running "
      "cluster, remove --restore-from{}",
      is_name_taken ? "" : by_command);
}

}  // namespace witan::node::founding
