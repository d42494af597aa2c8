// ChangeListener: receives the changes of the store, and of the member, on an API loop (core F1). History: past changes
// for a watch that starts in the past (core F3).
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "core/store/restore_record.h"
#include "core/store/types.h"
#include "foundation/base/member_id.h"
#include "foundation/base/time.h"

namespace witan::node {

// The cluster as one loop knows it. Delivered once at the start and after every change.
struct View {
  MemberId leader;
  uint64_t term = 0;
  bool is_learner = false;
  bool is_leader = false;
  uint32_t number = 0;  // of this member, 1 to 254; 0: not known yet
  // The version of the list that settled_members() returns after this view, and the time of its last change. The
  // version rises with every change.
  uint64_t members_version = 0;
  WallTime members_changed;
  // Clients may have seen another list of members up to this revision; 0: the list never changed.
  store::Revision members_since;
  Instant leader_since{};      // the last time at which this member found a leader, also the same one again
  uint32_t feature_level = 0;  // that this member has applied (core C5); 0: not known yet
  bool holds_writes = false;   // after a restore (core B6)
  store::SkippedRevisions skipped{};
  store::Revision restored{};  // as in store::RestoreRecord
  bool is_spare = false;       // implies is_learner

  // True for a learner that refuses most calls of etcd's API. A spare serves clients like a follower (core M12).
  bool is_plain_learner() const { return is_learner && !is_spare; }
};

// A session has ended or was attached to another connection, on any member (core L5e).
struct SessionNews {
  store::LeaseId id;
  uint64_t generation = 0;  // connections with a lower generation are no longer valid; 0: the session has ended
};

class ChangeListener {
 public:
  virtual ~ChangeListener() = default;
  // Revisions come in order, each once. They are contiguous except across a gap or a promotion (core B7).
  virtual void on_changes(std::span<const store::ChangeBatchPtr> batches) = 0;
  // May replace on_changes() if no batch has a key or a znode in the present ranges of StateClient::wake_for().
  virtual void on_unwatched_changes(std::span<const store::ChangeBatchPtr> batches) { on_changes(batches); }
  // The batches of revisions [from, to] are not delivered: read them with history() (core F4). Installing a snapshot
  // also causes a gap.
  virtual void on_gap(store::Revision from, store::Revision to) = 0;
  virtual void on_view(const View& view) = 0;
  // Delivered in the same sequence: after the changes of the same entry, and before the reply to its proposal.
  virtual void on_session(const SessionNews& /*news*/) {}
  // StateClient::judge() has changed, at this place in the sequence. No gap hides it.
  virtual void on_access() {}
  // StateClient::progress() has changed. This call is not in the sequence, because the state's loop may be stuck.
  virtual void on_progress() {}
  // The member is stopping: finish streams, and accept no new requests.
  virtual void on_stop() = 0;
};

struct HistoryRequest {
  std::vector<store::KeyRange> ranges;  // batches without a change in these ranges are left out
  store::Revision from;                 // the first requested revision
  size_t max_batches = 1000;
};
struct History {
  std::vector<store::ChangeBatchPtr> batches;  // whole revisions, in order, with their changes outside the ranges, too
  store::Revision through;                     // the batches are complete up to this revision
  bool caught_up = false;  // `through` is the present revision of this loop: later changes are delivered live
  // If `was_compacted`: the history was deleted up to this revision, so nothing was read.
  store::Revision compacted;
  bool was_compacted = false;
  store::Revision revision;  // of the store, for headers
  uint64_t term = 0;
};

}  // namespace witan::node
