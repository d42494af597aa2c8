#include "core/node/consensus/succession.h"

#include <algorithm>
#include <cstdint>

#include "foundation/base/check.h"

namespace witan::node {

// An old report understates the successor's age, so outlives_successor() errs towards yielding.
void Succession::recall(const founding::ServerReport& stored) {
  if (replaces_own_cluster(stored)) successor_ = stored;
}

// Only addresses that this member has chosen count, because a drill has the key too, and could otherwise end
// production.
void Succession::consider(const Inquiry& inquiry, const raft::Configuration& members) {
  if (!options_.yields) return;
  for (const auto& [address, report] : inquiry.reports()) {
    // A survivor keeps its member id, so it is recognised at its recorded address even while DNS is down.
    const bool is_survivor = members.find(report.id) != nullptr;
    if ((inquiry.seeds().contains(address) || is_survivor) && replaces_own_cluster(report)) successor_ = report;
  }
  for (const auto& [address, report] : inquiry.reports()) {
    if (successor_ && outlives_successor(report, inquiry.begun())) successor_.reset();
  }
}

bool Succession::replaces_own_cluster(const founding::ServerReport& other) const {
  const founding::ServerReport& own = options_.own;
  CHECK(own.lineage.has_value(), "every member of this release has a lineage");
  if (other.is_before_lineages() || other.cluster_id == own.cluster_id ||
      other.cluster_id == options_.ignored_successor)
    return false;
  // Ids have precedence over times, which come from the clocks of different machines.
  if (std::ranges::count(other.lineage->recovered_from, own.cluster_id) > 0) return true;
  if (std::ranges::count(own.lineage->recovered_from, other.cluster_id) > 0) return false;
  return other.lineage->restored > own.lineage->begun;
}

bool Succession::outlives_successor(const founding::ServerReport& fellow, Instant asked) const {
  if (fellow.cluster_id != options_.own.cluster_id) return false;
  const bool is_earlier_release = fellow.is_before_lineages();
  if (is_earlier_release) return true;  // may be serving, and cannot say so
  if (!fellow.served || fellow.served->first_ago_ms < (asked - started_) / milliseconds(1)) return false;
  if (fellow.serves()) return true;
  // The quorum may lack only this member, because the mistaken recovery has taken another one. So the last service
  // counts, if it is younger than the successor. Each age is a difference on one machine's clock.
  //   a real loss:  last service ... recovery ... now
  //   a mistake:    recovery ... last service ... now
  const int64_t successor_age_ms = std::max(successor_->clock.ms - successor_->lineage->begun.ms,
                                            successor_->served.value_or(founding::ServedSpan()).first_ago_ms);
  // A leader notices the loss of its quorum within two election timeouts, and a follower its end within two more.
  const int64_t unnoticed_ms = 4 * options_.election / milliseconds(1);
  return fellow.served->last_ago_ms + unnoticed_ms < successor_age_ms;
}

}  // namespace witan::node
