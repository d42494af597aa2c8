#include "core/node/standing.h"

#include <fmt/format.h>

#include "foundation/base/check.h"

namespace witan::node {

Standing standing_of(const Identity& identity, bool has_unfinished_change) {
  if (has_unfinished_change) return Standing::Interrupted;
  if (identity.removed) return Standing::Removed;
  if (!identity.broken.empty()) return Standing::RolledBack;
  if (identity.copy_mark != 0) return Standing::Copy;
  return identity.successor ? Standing::Replaced : Standing::Usable;
}

std::string describe(Standing standing, const Identity& identity, const std::string& directory) {
  CHECK(standing != Standing::Usable);
  switch (standing) {
    case Standing::Interrupted: return fmt::format("`witan recover` did not finish in {}", directory);
    case Standing::Removed:
      return fmt::format("member {:x} ({}) was removed from cluster {:x}", identity.member.value, identity.name,
                         identity.cluster_id);
    case Standing::RolledBack: return "an earlier start has found that " + identity.broken;
    case Standing::Copy:
      return fmt::format("{} is a copy of the data directory of member {}", directory, identity.name);
    default: break;
  }
  CHECK(identity.successor.has_value());
  return fmt::format("a recovery or restore has replaced the cluster {:x} of this server by the cluster {:x}",
                     identity.cluster_id, identity.successor->cluster_id);
}

std::string warning_about_data(Standing standing, const Identity& identity, const std::string& directory) {
  if (standing == Standing::Usable) return "";
  std::string mark = describe(standing, identity, directory);
  if (standing == Standing::Interrupted) return mark;
  return "this data may lack writes that a running cluster has acknowledged, because " + mark;
}

}  // namespace witan::node
