// Store::begin_cluster(): prepares the state of one cluster as the first state of another one, which starts from a
// restored backup or from the survivor of a lost majority (core M9).
#include <utility>

#include <fmt/format.h>

#include "core/store/state.h"
#include "core/store/store.h"
#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::store {
namespace {

// Half of the limit in snapshot_decoder.cc, so that the new cluster can raise the revision further.
constexpr int64_t kMaxRevision = int64_t{1} << 61;

void append_empty_batch(State& state, Revision revision) {
  auto batch = std::make_shared<ChangeBatch>();
  batch->revision = revision;
  state.history.append(std::move(batch), state.largest_stamp);
  state.revision = revision;
}

}  // namespace

Result<> Store::begin_cluster(uint64_t cluster_id, int64_t revision_bump, const RestorePlan& plan) {
  CHECK(revision_bump > 0 || !plan.owes_jump(), "a jump extends the revisions that a bump has skipped");
  State& state = *state_;
  if (revision_bump < 0 || revision_bump > kMaxRevision - state.revision.value) {
    return fail(Code::Invalid, fmt::format("the revision {} cannot be raised by {}: the highest revision is {}",
                                           state.revision, revision_bump, kMaxRevision));
  }
  state.backups = {};
  state.alarms.apply({.member = kNoMember, .kind = AlarmKind::None, .active = false});
  for (const LeaseInfo& lease : state.leases.list({}, SIZE_MAX)) {
    if (lease.remaining_ms != 0) state.leases.checkpoint(lease.id, 0);
  }
  // The old cluster may have granted more leases after this state was saved, and their clients may still be connected.
  // No new lease may get the id of such a lease.
  constexpr uint64_t kClusters = uint64_t{1} << 16;
  state.leases.skip_ids((1 + cluster_id % kClusters) << 32);
  if (plan.holds_writes()) state.restore.restored = state.revision;
  if (revision_bump > 0) {
    state.restore.skipped.add({.after = state.revision, .before = state.revision + revision_bump});
    restart_history_at(state.revision + revision_bump);
  }
  state.restore.plan = plan;
  if (planted(Bug::RestoreWithoutJump)) state.restore.plan.jump_above = Revision(0);
  // Older programs would ignore the hold, so they must not open this state.
  if (plan.holds_writes()) {
    raise_level(level());
    raise_level(kFeatureOfRestores);
  }
  return {};
}

// Below level 14, the present leases are the only evidence.
int64_t Store::longest_lock_ttl_ms() const {
  if (level() >= kFeatureOfLongestTtl) return state_->restore.longest_ttl_ms;
  RestoreRecord present;
  for (const auto& [id, lease] : state_->leases.rows()) present.remember_ttl(lease.ttl_ms);
  return present.longest_ttl_ms;
}

void Store::take_later_access(const auth::Tables& later, uint32_t later_level) {
  if (later_level > level()) raise_level(later_level);
  const bool is_valid = state_->access.restore(auth::encode(later));
  CHECK(is_valid, "the tables of a state are invalid");
}

void Store::restart_history_at(Revision revision) {
  State& state = *state_;
  CHECK(!state.pins.lowest(), "history is dropped while a reader or snapshot pins it");
  // Compacts at an empty revision, so that each key keeps one version and no deletion remains.
  append_empty_batch(state, state.revision + 1);
  state.compacted = state.revision;
  while (compact_step(SIZE_MAX)) {
  }
  state.history = History();
  state.history.start_at(revision);
  append_empty_batch(state, revision);
  state.compacted = state.trimmed = revision;
  state.prefix_quotas.settle();
}

}  // namespace witan::store
