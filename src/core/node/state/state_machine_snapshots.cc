// Snapshots of the state machine, and the replacement of its state by a received snapshot or by a rebuild.
#include <algorithm>
#include <utility>

#include "core/node/state/state_machine.h"
#include "foundation/base/planted.h"

namespace witan::node {

// ---- Writing snapshots --------------------------------------------------------------------------

void StateMachine::snapshot_soon() {
  snapshot_trigger_.demand();
  maybe_snapshot();
}

void StateMachine::maybe_snapshot() {
  if (stopped_ || replacing() || snapshots_.writing() || replay_check_->pending()) return;
  if (progress_.has_lost_directory) return;
  const int64_t quota = store_->settings().memory_quota_bytes;
  if (!snapshot_trigger_.due(snapshots_.newest_bytes(), quota)) return;
  const raft::SnapshotMeta meta{
      .index = applied_, .term = applied_term_, .configuration = members_.applied(), .terms = applied_terms_};
  const uint64_t kept = snapshot_trigger_.kept_entries(snapshots_.newest_bytes(), quota);
  snapshot_trigger_.reset(used_bytes(store_->usage()));
  if (planted(Bug::NonIdempotentReplay)) {
    // The bug: the snapshot gets the present index, but the content of the time when the log is durable.
    return consensus_->post(&ConsensusPort::when_durable, applied_, [this, meta, kept] {
      if (stopped_ || replacing() || snapshots_.writing()) return;
      write_snapshot(meta, kept);
      snapshots_.durable(meta.index);
    });
  }
  write_snapshot(meta, kept);
  consensus_->post(&ConsensusPort::when_durable, applied_, [this, index = applied_] {
    snapshots_.durable(index);
    if (planted(Bug::LogCutBeforeSnapshotDurable)) consensus_->post(&ConsensusPort::compact, index);
  });
}

void StateMachine::write_snapshot(const raft::SnapshotMeta& meta, uint64_t kept) {
  snapshots_.write(*store_, meta, [this, index = meta.index, kept](Result<uint64_t> bytes) {
    if (!bytes) {
      // The lost directory would be the cause, and the end of the member would destroy a copy of the data (core G5).
      return consensus_->post(&ConsensusPort::unless_directory_is_lost,
                              Task([this, error = std::move(bytes.error())]() mutable { fatal(std::move(error)); }));
    }
    // Core D3: only now may the log be cut. Recent entries stay for members that are slightly behind.
    const uint64_t keep_from = index.value > kept ? index.value - kept : 0;
    if (keep_from > 0) log_reader_.compact(*store_, raft::Index(keep_from));
  });
}

// ---- Replacing the state ------------------------------------------------------------------------

void StateMachine::install(raft::SnapshotMeta meta) {
  if (meta.index <= applied_) return;
  installing_ = meta;
  rebuild_.cancel();
  snapshots_.load([this, meta](Result<std::optional<LoadedSnapshot>> loaded) {
    if (!installing_ || installing_->index != meta.index) return;  // another snapshot was requested meanwhile
    if (!loaded) return fatal(std::move(loaded.error()));
    // A newer snapshot may have replaced the requested one meanwhile.
    if (!*loaded || (*loaded)->meta.index < meta.index) {
      return fatal(Error{Code::Corrupt, fmt::format("the snapshot of entry {} no longer exists", meta.index)});
    }
    logger_.info("installed the leader's snapshot of entry {}", (*loaded)->meta.index);
    installing_.reset();
    replace_state(std::move((*loaded)->store), std::move((*loaded)->meta));
  });
}

// Term, vote and log are correct and stay. Only the state is discarded and rebuilt. Clients see a pause, and then a gap
// (core F4).
void StateMachine::rebuild() {
  if (replacing() || stopped_) return;
  if (std::exchange(rebuilt_, true)) {
    return fatal(
        Error{Code::Corrupt,
              "the state of this member differs from the majority's again after it was rebuilt from its own "
              "snapshot and log: keep a copy of the data directory for the authors of this program, remove the "
              "member from the cluster, and add it again with an empty directory"});
  }
  logger_.error("the state of this member at entry {} is not the majority's: rebuilding it from snapshot and log",
                applied_);
  snapshots_.abandon();
  raft::SnapshotMeta target{
      .index = applied_, .term = applied_term_, .configuration = members_.applied(), .terms = applied_terms_};
  rebuild_.start(applied_, store_->first_level(),
                 [this, target = std::move(target)](Result<std::unique_ptr<store::Store>> store) mutable {
                   if (!store) return fatal(std::move(store.error()));
                   logger_.info("rebuilt the state up to entry {}", target.index);
                   replace_state(std::move(*store), std::move(target));
                 });
}

void StateMachine::replace_state(std::unique_ptr<store::Store> store, raft::SnapshotMeta meta) {
  const store::Revision before = store_->revision();
  long_work_.cancel_all();
  snapshots_.abandon();
  compacting_ = false;
  client_snapshots_.close_all();
  const std::unique_ptr<store::Store> old = std::exchange(store_, std::move(store));
  store_->assume_first_level(std::max(store_->first_level(), old->first_level()));
  consensus_->post(&ConsensusPort::set_first_level, store_->first_level());
  applied_ = meta.index;
  applied_term_ = meta.term;
  applied_terms_ = raft::TermSpans::of(meta);
  members_.on_replaced(std::move(meta.configuration), store_->revision());
  members_applied_ = true;
  announce_view();
  snapshot_trigger_.reset(used_bytes(store_->usage()));
  std::erase_if(inbox_, [&](const raft::Entry& entry) { return entry.index <= applied_; });
  proposer_.replaced(applied_, applied_term_);
  trial_.on_access();
  subscribers_.deliver_to_all(store_->access());
  if (store_->revision() > before) subscribers_.skip_changes(before, store_->revision());
  announce_sessions_since(*old);
  lease_ends_.answer_ended(*store_);
  check_replay(store_->digest());
  digest_checker_.replaced(applied_, store_->digest());
  if (options_.observer != nullptr) options_.observer->replaced(applied_, *store_);
  reads_.applied(applied_);
  apply_some();
}

// ---- Reactions to different digests (core S7) ---------------------------------------------------

DigestChecker::Actions StateMachine::digest_actions() {
  return {.rebuild = [this] { rebuild(); },
          .hand_over =
              [this](MemberId to) {
                logger_.error("the state of this leader is not the majority's: transferring leadership to {:x}",
                              to.value);
                consensus_->post(&ConsensusPort::transfer_leadership, to, [this](Result<> result) {
                  if (!result) logger_.warn("the transfer of leadership failed: {}", result.error().message);
                });
              },
          .raise_corrupt = [this](const std::vector<MemberId>& members) { upkeep_.raise_corrupt(*store_, members); }};
}

StateRebuild::Sources StateMachine::rebuild_sources() {
  return {
      .when_durable = [this](raft::Index index,
                             Task done) { consensus_->post(&ConsensusPort::when_durable, index, std::move(done)); },
      .load_snapshot =
          [this](Function<void(Result<std::optional<LoadedSnapshot>>)> done) { snapshots_.load(std::move(done)); },
      .read_log =
          [this](raft::Index from, raft::Index to, size_t max_bytes, Function<void(std::vector<raft::Entry>)> done) {
            consensus_->post(&ConsensusPort::read_log, from, to, max_bytes, std::move(done));
          }};
}

}  // namespace witan::node
