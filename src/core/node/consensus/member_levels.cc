#include "core/node/consensus/member_levels.h"

#include <fmt/format.h>

#include "core/node/membership.h"
#include "core/store/feature_level.h"

namespace witan::node {

raft::Levels MemberLevels::of_sender(const raft::Envelope& envelope) {
  if (envelope.levels.limit != 0) return envelope.levels;
  // Release 2e35ca0 sends its clock with every message, and a93e439 with none.
  const uint32_t level = envelope.clock == WallTime{} ? store::kFeatureOfZnodes : store::kFeatureOfConsul;
  return {.limit = level, .first = level};
}

Result<> MemberLevels::check_release(const raft::Envelope& envelope, uint32_t written_at) {
  const uint32_t level = of_sender(envelope).first;
  if (written_at == 0 || envelope.levels.limit != 0 || level == written_at) return {};
  return fail(Code::Invalid,
              fmt::format("member {} runs the release {}, but --written-by names the other release: correct "
                          "--written-by and --max-feature-level, and delete the file `applied` in the data directory",
                          envelope.from, level == store::kFeatureOfZnodes ? "a93e439" : "2e35ca0"));
}

CommonLevel MemberLevels::common(const raft::Configuration& configuration, Instant now) const {
  CommonLevel lowest{.level = own_limit_, .member = self_};
  for (const raft::Member& member : configuration.members) {
    if (member.id == self_) continue;
    const auto report = reports_.find(member.id);
    const bool known = report != reports_.end();
    if (!known && record_of(member).directory_uuid.empty()) continue;
    const uint32_t limit = known && now - report->second.at <= validity_ ? report->second.limit : 0;
    if (limit < lowest.level) lowest = {.level = limit, .member = member.id};
  }
  return lowest;
}

}  // namespace witan::node
