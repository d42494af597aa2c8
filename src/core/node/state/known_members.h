// KnownMembers: the configurations that the state's loop knows, and the list of members that each kind of read shows
// (core M5c).
#pragma once

#include <cstdint>

#include "core/node/change_listener.h"
#include "core/raft/raft.h"
#include "core/store/types.h"
#include "foundation/base/member_id.h"

namespace witan::node {

class KnownMembers {
 public:
  // `applied` is the configuration of the state at the start, and `revision` the revision of that state.
  KnownMembers(MemberId self, const raft::Configuration& applied, store::Revision revision);

  // `configuration` was appended to the log. Returns true if view() has changed.
  bool on_appended(const raft::Configuration& configuration);
  // The entry of `configuration` was applied at `revision`. Returns true if view() has changed.
  bool on_applied(raft::Configuration configuration, store::Revision revision);
  // A snapshot with `configuration` has replaced the state.
  void on_replaced(raft::Configuration configuration, store::Revision revision);

  MemberId self() const { return self_; }
  // The newest configuration in this member's log, which may still be rolled back.
  const raft::Configuration& newest() const { return newest_; }
  // The configuration of the applied state.
  const raft::Configuration& applied() const { return applied_; }
  // The members that clients see: the last applied configuration that is not a joint one, if one is known.
  const raft::Configuration& settled() const { return settled_; }
  // The members for a linearizable read: all changes that were answered, and none that waits for a quorum.
  const raft::Configuration& certain() const;
  View view(const raft::Status& raft_status) const;

 private:
  const MemberId self_;
  raft::Configuration newest_;
  raft::Configuration applied_;
  raft::Configuration settled_;
  store::Revision settled_since_{0};  // View::members_since
  uint32_t number_ = 0;               // 0: not a member yet (core M1a)
};

}  // namespace witan::node
