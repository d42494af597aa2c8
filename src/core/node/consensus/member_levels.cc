#include "core/node/consensus/member_levels.h"

#include "core/node/membership.h"
#include "core/store/feature_level.h"

namespace witan::node {

CommonLevel MemberLevels::common(const raft::Configuration& configuration, Instant now) const {
  CommonLevel lowest{.level = own_limit_, .member = self_};
  for (const raft::Member& member : configuration.members) {
    if (member.id == self_) continue;
    const auto report = reports_.find(member.id);
    const bool known = report != reports_.end();
    if (!known && record_of(member).directory_uuid.empty()) continue;
    const bool is_silent = !known || now - report->second.at > validity_;
    const uint32_t limit = is_silent ? store::kMinFeatureLevel : report->second.limit;
    if (limit < lowest.level) lowest = {.level = limit, .member = member.id, .is_silent = is_silent};
  }
  return lowest;
}

}  // namespace witan::node
