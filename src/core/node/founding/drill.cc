#include "core/node/founding/drill.h"

#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/planted.h"

namespace witan::node::founding {

std::string drill_obstacle(const BootstrapState& known, const Round& round) {
  if (known.restore_source == 0 || planted(Bug::DrillJoins)) return {};
  std::vector<std::string> members;
  for (const auto& [address, report] : round) {
    if (!report || report->cluster_id == 0) continue;
    if (report->is_before_lineages() || report->lineage->may_come_from(known.restore_source)) return {};
    members.push_back(address);
  }
  return fmt::format(
      "a cluster runs at the seeds that does not come from --restore-from, so this server neither restores nor joins. "
      "To replace that cluster, stop its servers at {}, move their data directories away, and restart the founders. "
      "For a drill or a staging copy, run `witan init` with other seeds, and restore with that file. To join the "
      "running cluster, remove --restore-from",
      fmt::join(members, ", "));
}

}  // namespace witan::node::founding
