#include "core/store/restore_step.h"

#include <algorithm>
#include <cstdint>
#include <variant>

namespace witan::store {
namespace {

// Clients that keep numbers as doubles are exact below 2^53. The rest is room for 200 years of 1,000 writes a second.
constexpr Revision kHighestJump{9'000'000'000'000'000};
static_assert(kHighestJump.value < int64_t{1} << 53);

template <class... Bodies>
bool is_any_of(const Body& body) {
  return (std::holds_alternative<Bodies>(body) || ...);
}

int64_t bounded_stamp_ms(const State& state) {
  return std::clamp<int64_t>(state.largest_stamp.ms, 0, kHighestJump.value / kRevisionsPerMs);
}

Revision far_above(Revision revision) { return std::min(revision, kHighestJump - kSafeBump) + kSafeBump; }

// The result must not run ahead of the clock without need, because the next restore may know only the clock. A clock
// that is not ahead of `above` has gone back, or the revision has another origin. Then a fixed distance must do.
Revision by_the_clock(const State& state, Revision above) {
  const Revision of_stamp(bounded_stamp_ms(state) * kRevisionsPerMs);
  return of_stamp > above ? of_stamp : far_above(above);
}

void skip_to(State& state, Revision target) {
  state.revision = std::max(target, state.revision + 1);
  state.history.skip_to(state.revision, state.largest_stamp);
}

}  // namespace

Reason refusal_during_hold(const Body& body, bool is_root) {
  const auto* const txn = std::get_if<Txn>(&body);
  if (txn != nullptr && txn->despite_hold && is_root) return Reason::None;
  // The owners learn at once that their leases have ended. But the keys of the leases stay, because a waiter takes a
  // lock without any write when the key before its own key is deleted.
  if (std::holds_alternative<SessionAttach>(body)) return Reason::SessionExpired;
  if (std::holds_alternative<LeaseRevoke>(body)) return Reason::LeaseNotFound;
  // Changes of users, quotas and settings pass, so that an operator can revoke the credentials that have returned.
  const bool writes = is_any_of<Put, DeleteRange, Txn, ZnodeTxn, Revert, LeaseGrant, SessionOpen>(body);
  return writes ? Reason::WritesAreHeld : Reason::None;
}

bool has_compacted_no_write(const State& state) {
  return std::ranges::any_of(state.restore.skipped.spans, [&](const SkippedRevisions::Span& span) {
    return span.after == Revision(1) && span.before == state.compacted;
  });
}

void jump_revision(State& state, Revision above) {
  skip_to(state, by_the_clock(state, std::max(above, state.revision)));
  // An earlier attempt at this restore may have issued any revision up to here. The compaction ends the watches of its
  // clients, and the span that Store::begin_cluster() has added grows for their sessions and queries.
  state.compacted = state.revision;
  state.former_acls.compact(state.revision);
  state.restore.skipped.spans.front().before = state.revision;
  state.leases.skip_ids_by_clock(state.largest_stamp);
  state.restore.plan.jump_above = Revision(0);
}

void raise_revision(State& state, Revision above) {
  const Revision last = state.revision;
  if (above <= last) return;
  // The clock is needed only to pass a cluster that has jumped. Other clusters keep short revisions.
  skip_to(state, above >= kFirstClockRevision ? by_the_clock(state, above) : far_above(above));
  state.restore.skipped.add({.after = last, .before = state.revision});
}

// Records no skipped revisions. The state has room for only a few spans, which a caller who is not root must not
// displace, and the clients of the former source have no session in this cluster.
void promote_revision(State& state) {
  const Revision of_stamp(bounded_stamp_ms(state) * kRevisionsPerMs);
  if (of_stamp > state.revision) skip_to(state, of_stamp);
}

}  // namespace witan::store
