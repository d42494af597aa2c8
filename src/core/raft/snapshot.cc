// Snapshots for followers that need compacted entries: thesis chapter 5. The bytes are transferred elsewhere (core M3).
// This file decides who needs a snapshot, and what a received one means for the log.
#include <algorithm>

#include "core/raft/core.h"

namespace witan::raft {

namespace {

// A member that can store a snapshot again has it offered within this time.
constexpr int kLongestPauseInElections = 4;

}  // namespace

// During the pause after a failure, the peer counts as probed, so that its heartbeat replies lead here again.
void Raft::Core::begin_snapshot(Peer& peer) {
  if (now_ < peer.next_snapshot) {
    peer.become_probe(peer.next);
    peer.probing = true;
    return;
  }
  logger_.info("sending a snapshot to {}: it needs entries from {} on, but the log begins at {}", peer.id, peer.next,
               log_.base() + 1);
  peer.become_snapshot(log_.base());
  out_.send_snapshot.push_back(peer.id);
}

// The peer is probed again after its next heartbeat reply. The cause of a failure may last, such as a full disk, so the
// pause before the next transfer doubles with each one.
void Raft::Core::on(const SnapshotSent& event) {
  LeaderRole* lead = leader();
  Peer* peer = lead == nullptr ? nullptr : lead->find(event.to);
  if (peer == nullptr || peer->flow != Flow::Snapshot) return;
  peer->become_probe(event.delivered ? peer->snapshot_floor + 1 : peer->match + 1);
  peer->probing = true;
  peer->last_sent = now_;
  const Duration longer = std::max(2 * peer->snapshot_pause, options_.heartbeat);
  peer->snapshot_pause = event.delivered ? Duration() : std::min(longer, kLongestPauseInElections * options_.election);
  peer->next_snapshot = now_ + peer->snapshot_pause;
}

void Raft::Core::on_message(MemberId from, const SnapshotReply& reply) {
  LeaderRole* lead = leader();
  Peer* peer = lead == nullptr ? nullptr : lead->find(from);
  if (peer == nullptr) return;
  if (reply.accepted) {
    if (reply.index <= log_.last()) return on_accepted(*peer, reply.index);
    logger_.error("dropped a snapshot reply from {}: index {} is beyond the log", from, reply.index);
  } else if (peer->flow == Flow::Snapshot) {
    peer->become_probe(peer->match + 1);
    peer->probing = true;
    peer->last_sent = now_;
  }
}

std::optional<Index> Raft::Core::contradiction(const SnapshotMeta& snapshot) const {
  if (contradicts(snapshot.index, snapshot.term)) return snapshot.index;
  // The term of an entry after the commit index cannot be lower than that of a committed one.
  if (snapshot.index > log_.commit() && snapshot.term < *log_.term_at(log_.commit())) return log_.commit();
  return committed_terms_.conflict_with(TermSpans::of(snapshot));
}

void Raft::Core::on(SnapshotReceived& event) {
  if (broken_) return;
  SnapshotMeta& meta = event.meta;
  if (event.term < term_ || meta.term > event.term || !is_plausible(event.term)) {
    return send(event.from, SnapshotReply{.term = term_, .accepted = false, .index = meta.index});
  }
  if (event.term > term_) become_follower(event.term, event.from);
  if (!follow(event.from)) return;
  if (const auto index = contradiction(meta)) return report_contradiction(*index, event.from);
  if (meta.index <= log_.commit()) {
    // The snapshot is late. Everything committed here agrees with the leader's log, so an acknowledgement is enough.
    return acknowledge(event.from, log_.commit());
  }
  const Configuration before = configuration();
  if (log_.matches(meta.index, meta.term)) {
    log_.skip_to(meta.index);  // thesis 5.1: entries after the snapshot stay valid
    configurations_.skip_to(meta.index, meta.configuration);
  } else {
    log_.reset(meta.index, meta.term);
    writes_.cut_after(meta.index);
    configurations_.restart(meta.index, meta.configuration);
    reset_ = meta;
  }
  if (configuration() != before) configuration_changed();
  logger_.info("continuing after a snapshot from {} at index {} of term {}", event.from, meta.index, meta.term);
  send_after_save(event.from, SnapshotReply{.term = term_, .accepted = true, .index = meta.index});
  committed_terms_ = TermSpans::of(meta);
  out_.install = std::move(meta);
}

}  // namespace witan::raft
