// Store::apply(): executes the command of one log entry. A change of any result needs a new level (feature_level.h).
#include <algorithm>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <variant>

#include "core/store/authorize.h"
#include "core/store/batch_writer.h"
#include "core/store/restore_step.h"
#include "core/store/revert.h"
#include "core/store/scan.h"
#include "core/store/state.h"
#include "core/store/store.h"
#include "core/store/txn.h"
#include "core/store/znode_txn.h"
#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::store {
namespace {

constexpr std::string_view kLeader[] = {auth::kMemberSubject};

// Only a leader proposes commands without an origin: the ends of leases, compactions, alarms.
std::span<const std::string_view> principals_of(const Header& header) {
  return header.origin.member == kNoMember ? std::span<const std::string_view>(kLeader) : header.principals;
}

// Applies one command. Each body has an overload of run(), which checks for failures first, in the order of etcd.
class Applier {
 public:
  Applier(State& state, const Header& header, bool want_reply, size_t slice)
      : state_(state), header_(header), reads_{.wanted = want_reply, .keys_left = slice, .pins = state.pins},
        permit_(state, principals_of(header), header.stamp), writer_(state, header.stamp) {}

  Applied apply(const Body& body) {
    Applied out;
    out.reply.failure = {.reason = refusal_of(body)};
    if (!out.reply.failure) out.reply.failure = std::visit([&](const auto& b) { return run(b, out.reply); }, body);
    CHECK(!out.reply.failure || !writer_.changed(), "a failed command has changed the state");
    out.changes = writer_.commit();
    state_.prefix_quotas.settle();
    out.late = std::move(reads_.late);
    out.reply.revision = state_.revision;
    // A cluster that has served without the level for its jump must not lose its history to a late jump (core B7).
    if (state_.level() < kFeatureOfRestores && out.changes && header_.origin.member != kNoMember) {
      state_.restore.plan.jump_above = Revision(0);
    }
    return out;
  }

 private:
  Reason refusal_of(const Body& body) const {
    if (!permit_.allows(header_, body)) return Reason::PermissionDenied;
    if (!state_.restore.plan.holds_writes()) return Reason::None;
    return refusal_during_hold(body, permit_.rights() == nullptr || permit_.rights()->is_root());
  }
  // Under a CORRUPT alarm most commands fail, as in etcd. Range, LeaseCheckpoint, AlarmChange and SettingsChange are
  // still executed.
  Failure refuse_corrupt() const {
    return {.reason = state_.alarms.active(AlarmKind::Corrupt) ? Reason::CorruptCluster : Reason::None};
  }
  // Under a NOSPACE alarm commands that need space fail. Deletes, compactions and ends of leases free space, so they
  // are executed.
  Failure refuse_growth() const {
    Failure failure = refuse_corrupt();
    if (!failure && state_.alarms.active(AlarmKind::NoSpace)) failure.reason = Reason::NoSpace;
    return failure;
  }
  Failure refuse_growth(bool despite_quota) const {
    return despite_quota && state_.level() >= kFeatureOfHealth ? refuse_corrupt() : refuse_growth();
  }
  Failure refuse_session() const {
    if (header_.session == LeaseId(0)) return {};
    if (!state_.leases.has(header_.session, LeaseKind::ZooKeeper)) return {.reason = Reason::SessionExpired};
    const bool current = state_.leases.find(header_.session)->generation == header_.attach_generation ||
                         planted(Bug::SessionMoveIgnored);
    return {.reason = current ? Reason::None : Reason::SessionMoved};
  }

  // The subject for the holder of a lease; empty while callers are not identified.
  std::string_view subject() const {
    const bool is_recorded = state_.level() >= kFeatureOfHolders && state_.access.judge().identifies_callers();
    return is_recorded ? auth::subject_of(header_.principals).substr(0, LeaseHolder::kMaxSubject) : std::string_view();
  }
  // A holder at the address of this command.
  LeaseHolder holder_of(std::string_view who) const {
    if (state_.level() < kFeatureOfHolders) return {};
    return LeaseHolder({.subject = who, .address = header_.remote});
  }
  // A ZooKeeper client logs in after its session was opened, so the transactions of the session name its subject.
  void record_login() {
    const std::string_view who = subject();
    if (who.empty() || header_.session == LeaseId(0)) return;
    const LeaseHolder& holder = state_.leases.find(header_.session)->holder;
    if (holder.subject() == who) return;
    state_.leases.set_holder(header_.session, LeaseHolder({.subject = who, .address = holder.address()}));
  }

  void remember_ttl(int64_t ttl_ms) {
    if (state_.level() >= kFeatureOfLongestTtl) state_.restore.remember_ttl(ttl_ms);
  }

  Failure run(const Nothing&, Reply&) { return {}; }

  Failure run(const Put& put, Reply& reply) {
    Failure failure = refuse_growth();
    if (!failure) failure = check_lease(state_, put);
    if (!failure) failure = check_put(state_, put);
    if (!failure) failure = state_.prefix_quotas.refusal(put);
    if (failure) return failure;
    VersionRef previous = writer_.put(put);
    if (reads_.wanted) reply.result = PutResult{put.want_previous ? std::move(previous) : VersionRef()};
    return {};
  }

  Failure run(const DeleteRange& del, Reply& reply) {
    const Failure failure = refuse_corrupt();
    if (failure) return failure;
    DeleteResult result;
    result.deleted = writer_.delete_range(del.range, del.want_previous && reads_.wanted ? &result.previous : nullptr);
    if (reads_.wanted) reply.result = std::move(result);
    return {};
  }

  // Changes nothing. A Range is logged only to read at a defined position among the writes.
  Failure run(const Range& range, Reply& reply) {
    const Failure failure = state_.readable(range.revision);
    if (failure || !reads_.wanted) return failure;
    Scan scan(state_, range, range.revision > Revision(0) ? range.revision : state_.revision, nullptr);
    scan.step(SIZE_MAX);
    reply.result = scan.finish();
    return {};
  }

  Failure run(const Txn& txn, Reply& reply) {
    Failure failure = has_put(txn) ? refuse_growth(txn.despite_quota) : refuse_corrupt();
    if (failure) return failure;
    const TxnRun run(state_, txn);
    failure = run.check();
    if (!failure) failure = run.check_quotas();
    if (failure) return failure;
    TxnResult result = run.run(writer_, reads_);
    if (reads_.wanted) reply.result = std::move(result);
    return {};
  }

  Failure run(const Compact& compact, Reply&) {
    Failure failure = refuse_corrupt();
    if (failure) return failure;
    if (compact.revision <= state_.compacted)
      return {.reason = Reason::RevisionCompacted, .compacted = state_.compacted};
    if (compact.revision > state_.revision) return {.reason = Reason::RevisionInFuture};
    state_.compacted = compact.revision;
    state_.former_acls.compact(compact.revision);
    return {};
  }

  Failure run(const LeaseGrant& grant, Reply& reply) {
    Failure failure = refuse_growth(grant.despite_quota);
    if (failure) return failure;
    if (grant.ttl_ms > LeaseTable::kMaxTtlMs) return {.reason = Reason::LeaseTtlTooLarge};
    if (grant.id != LeaseId(0) && state_.leases.find(grant.id) != nullptr) return {.reason = Reason::LeaseExists};
    const uint32_t owner = permit_.standing().owner;
    if (grant.max_owned != 0 && state_.leases.owned_by(owner) >= grant.max_owned)
      return {.reason = Reason::QuotaExceeded};
    failure = state_.prefix_quotas.refusal(grant.kind, grant.despite_quota);
    if (failure) return failure;
    const LeaseId id = grant.id == LeaseId(0) ? state_.leases.allocate() : grant.id;
    const int64_t least = grant.kind == LeaseKind::Etcd ? state_.settings.min_lease_ttl_ms : 1;
    const int64_t ttl_ms = std::max(grant.ttl_ms, least);
    const uint64_t generation = grant.kind == LeaseKind::ZooKeeper ? 1 : 0;
    state_.leases.insert(id, {.kind = grant.kind,
                              .owner = owner,
                              .ttl_ms = ttl_ms,
                              .generation = generation,
                              .holder = holder_of(subject())});
    remember_ttl(ttl_ms);
    // Set even without `want_reply`, because every member needs to know new leases.
    reply.result = LeaseGrantResult{.id = id, .ttl_ms = ttl_ms, .generation = generation};
    return {};
  }

  // Deletes the keys that the lease owns at this entry in one revision, sorted, up to lease_keys_at_once (core L4,
  // L4a).
  Failure run(const LeaseRevoke& revoke, Reply&) {
    Failure failure = refuse_corrupt();
    if (failure) return failure;
    if (!state_.leases.has(revoke.id, revoke.kind)) return {.reason = Reason::LeaseNotFound};
    // The session was attached again after its end was proposed, so the session stays (core L5c).
    if (revoke.generation != 0 && revoke.generation != state_.leases.find(revoke.id)->generation) {
      return {.reason = Reason::SessionMoved};
    }
    delete_owned(revoke.id, revoke.kind);
    return {};
  }

  Failure run(const LeaseCleanup& cleanup, Reply&) {
    const Failure failure = refuse_corrupt();
    if (failure) return failure;
    const LeaseRow* const lease = state_.leases.find(cleanup.id);
    if (lease == nullptr || !lease->ending) return {.reason = Reason::LeaseNotFound};
    delete_owned(cleanup.id, lease->kind);
    return {};
  }

  void delete_owned(LeaseId id, LeaseKind kind) {
    const bool in_slices = state_.level() >= kFeatureOfEnding;
    const size_t at_once = in_slices ? static_cast<size_t>(state_.settings.lease_keys_at_once) : SIZE_MAX;
    for (const Blob& key : state_.leases.keys(id, at_once)) {
      // The keys of a session are znodes, possibly hidden ones. An etcd lease can own a key below /zookeeper, which is
      // not a hidden znode.
      if (kind == LeaseKind::ZooKeeper) {
        writer_.delete_znode(key);
      } else {
        writer_.delete_range({.begin = key, .single = true}, nullptr);
      }
    }
    state_.leases.owns_keys(id) ? state_.leases.begin_ending(id) : state_.leases.erase(id);
  }

  // From level 3 on allowed under a NOSPACE alarm, because a ZooKeeper client needs a session to delete znodes.
  Failure run(const SessionOpen& open, Reply& reply) {
    Failure failure = state_.level() >= kFeatureOfEnding ? refuse_corrupt() : refuse_growth();
    if (!failure) failure = state_.prefix_quotas.refusal(LeaseKind::ZooKeeper, false);
    if (failure) return failure;
    const LeaseId id = state_.leases.allocate_session(open.member_number, open.salt);
    const int64_t ttl_ms = std::clamp<int64_t>(open.ttl_ms, 1, LeaseTable::kMaxTtlMs);
    state_.leases.insert(id, {.kind = LeaseKind::ZooKeeper,
                              .owner = permit_.standing().owner,
                              .ttl_ms = ttl_ms,
                              .generation = 1,
                              .holder = holder_of(subject())});
    remember_ttl(ttl_ms);
    reply.result = LeaseGrantResult{.id = id, .ttl_ms = ttl_ms, .generation = 1};
    return {};
  }

  Failure run(const SessionAttach& attach, Reply& reply) {
    const Failure failure = refuse_corrupt();
    if (failure) return failure;
    if (!state_.leases.has(attach.id, LeaseKind::ZooKeeper)) return {.reason = Reason::SessionExpired};
    if (permit_.rights() != nullptr && state_.leases.find(attach.id)->owner != 0 && !attach.proven) {
      return {.reason = Reason::SessionExpired};
    }
    if (has_revoked_holder(state_, attach.id)) return {.reason = Reason::PermissionDenied};
    const uint64_t generation = state_.leases.reattach(attach.id, attach.ttl_ms);
    remember_ttl(attach.ttl_ms);
    state_.leases.set_holder(attach.id, holder_of(state_.leases.find(attach.id)->holder.subject()));
    reply.result =
        LeaseGrantResult{.id = attach.id, .ttl_ms = state_.leases.find(attach.id)->ttl_ms, .generation = generation};
    return {};
  }

  // Checks the session before anything else (core L4, L5).
  Failure run(const ZnodeTxn& txn, Reply& reply) {
    Failure failure = refuse_session();
    if (!failure) failure = grows(txn) ? refuse_growth() : refuse_corrupt();
    if (failure) return failure;
    ZnodeTxnRun run(state_, txn, header_, permit_.rights());
    failure = run.plan();
    if (failure) return failure;
    record_login();
    ZnodeTxnResult result = run.run(writer_, reads_.wanted);
    if (reads_.wanted) reply.result = std::move(result);
    return {};
  }

  // ZnodeReads are executed by Store::read_znodes() and have no effect in the log.
  Failure run(const ZnodeReads&, Reply&) { return {}; }

  Failure run(const LeaseCheckpoint& checkpoint, Reply&) {
    for (const LeaseCheckpoint::Item& item : checkpoint.items) state_.leases.checkpoint(item.id, item.remaining_ms);
    return {};
  }

  Failure run(const AlarmChange& change, Reply& reply) {
    reply.result = AlarmResult{state_.alarms.apply(change)};
    return {};
  }

  Failure run(const SettingsChange& change, Reply&) {
    Settings& settings = state_.settings;
    if (change.memory_quota_bytes != 0) settings.memory_quota_bytes = std::max<int64_t>(change.memory_quota_bytes, -1);
    if (change.history_bytes > 0) settings.history_bytes = change.history_bytes;
    if (change.min_lease_ttl_ms > 0) {
      settings.min_lease_ttl_ms = std::min<int64_t>(change.min_lease_ttl_ms, LeaseTable::kMaxTtlMs);
    }
    if (change.enforce_znode_quotas != 0) settings.enforce_znode_quotas = change.enforce_znode_quotas > 0;
    if (change.lease_keys_at_once > 0) settings.lease_keys_at_once = change.lease_keys_at_once;
    return {};
  }

  // Runs under all alarms, so that an operator can always take a right away.
  Failure run(const AccessChange& change, Reply&) {
    return {.reason = state_.level() >= kFeatureOfAccess ? state_.access.apply(change.change, state_.level())
                                                         : Reason::BadArguments};
  }

  Failure run(const QuotaChange& change, Reply&) {
    return {.reason = state_.level() >= kFeatureOfQuotas ? state_.prefix_quotas.apply(change) : Reason::BadArguments};
  }

  Failure run(const Revert& revert, Reply& reply) {
    if (state_.level() < kFeatureOfRecovery) return {.reason = Reason::BadArguments};
    const Failure failure = passes_nospace(state_, revert) ? refuse_corrupt() : refuse_growth();
    if (failure) return failure;
    OrFailure<RevertResult> result = apply_revert(state_, revert, writer_);
    if (!result) return result.error();
    reply.result = std::move(*result);
    return {};
  }

  Failure run(const BackupNote& note, Reply&) {
    if (state_.level() < kFeatureOfRecovery) return {.reason = Reason::BadArguments};
    BackupRecord& backups = state_.backups;
    const bool names_history = note.history != 0 || note.new_history != 0;
    if (names_history && note.history != backups.history) return {.reason = Reason::VersionMismatch};
    if (note.new_history != 0) backups.history = note.new_history;
    const WallTime covered = std::min(WallTime{note.covered_ms}, state_.largest_stamp);
    if (covered > backups.covered) backups.is_download = note.is_download && state_.level() >= kFeatureOfDownloads;
    backups.covered = std::max(backups.covered, covered);
    return {};
  }

  // Runs under all alarms, because the cluster accepts no delete before these steps.
  Failure run(const RestoreStep& step, Reply&) {
    if (state_.level() < kFeatureOfRestores) return {.reason = Reason::BadArguments};
    switch (step.kind) {
      case RestoreStep::Kind::Jump: jump_revision(state_, step.above); break;
      case RestoreStep::Kind::Raise: raise_revision(state_, step.above); break;
      case RestoreStep::Kind::EndLeases: end_restored_leases(step.sessions); break;
      case RestoreStep::Kind::Promote: promote_revision(state_); break;
    }
    return {};
  }

  // No lease is granted during the hold, so all leases are restored ones. One entry does about as much work as the end
  // of one large lease (core L4a).
  void end_restored_leases(std::string_view sessions) {
    if (!state_.restore.plan.holds_writes()) return;
    for (int64_t work = 0; state_.leases.rows().size() > 0;) {
      if (work >= state_.settings.lease_keys_at_once) return;
      const LeaseId id = state_.leases.rows().begin()->first;
      work += 1 + std::ssize(state_.leases.keys(id, static_cast<size_t>(state_.settings.lease_keys_at_once)));
      delete_owned(id, state_.leases.find(id)->kind);
    }
    if (!sessions.empty()) writer_.delete_range({sessions, auth::end_of_prefix(sessions)}, nullptr);
    state_.restore.plan.hold_ms = 0;
  }

  State& state_;
  const Header& header_;
  TxnReads reads_;
  const Permit permit_;
  BatchWriter writer_;
};

}  // namespace

Applied Store::apply(uint64_t index, const Command& command, bool want_reply, size_t slice) {
  advance(index);
  state_->largest_stamp = std::max(state_->largest_stamp, command.header.stamp);
  if (const auto marked = marked_level(command)) raise_level(*marked);
  if (std::holds_alternative<Revert>(command.body)) state_->prefix_quotas.note_undo();
  return Applier(*state_, command.header, want_reply, slice).apply(command.body);
}

void Store::raise_level(uint32_t level) {
  if (state_->level() < kFeatureOfRecovery) state_->znode_history_since = state_->revision;
  if (state_->level() < kFeatureOfTenants && level >= kFeatureOfTenants) state_->prefix_quotas.record_excess();
  if (state_->level() < kFeatureOfFreshIds && level >= kFeatureOfFreshIds) {
    state_->leases.skip_ids_by_clock(state_->largest_stamp);
  }
  if (state_->level() < kFeatureOfLongestTtl && level >= kFeatureOfLongestTtl) {
    state_->restore.remember_ttl(longest_lock_ttl_ms());
  }
  assume_first_level(level);
  state_->marked_level = std::max(state_->marked_level, level);
  state_->access.follow_level(state_->level());
}

Failure Store::foresee_denial(const Command& command, WallTime now) const {
  const Header& header = command.header;
  const Permit permit(*state_, header.principals, now);
  if (!permit.allows(header, command.body)) return {.reason = Reason::PermissionDenied};
  const auto* const txn = std::get_if<ZnodeTxn>(&command.body);
  return txn == nullptr ? Failure{} : ZnodeTxnRun(*state_, *txn, header, permit.rights()).plan();
}

void Store::advance(uint64_t index) {
  if (!planted(Bug::NonIdempotentReplay)) {
    CHECK(index > state_->applied_index, "entry {} was applied after entry {}", index, state_->applied_index);
  }
  state_->applied_index = index;
}

}  // namespace witan::store
