// Observer: receives events inside a member. The simulator uses it to check the member; in production there is none.
#pragma once

#include "core/node/client.h"
#include "core/raft/raft.h"
#include "core/store/store.h"

namespace witan::node {

class Observer {
 public:
  virtual ~Observer() = default;
  // `entry` was applied and caused `changes` (null: the revision did not change). Called on the state's loop.
  virtual void applied(const raft::Entry& entry, const store::Store& store, const store::ChangeBatchPtr& changes) = 0;
  // The state was replaced by the one at `index`: at the start (0: there is no snapshot), after a snapshot from the
  // leader, or after a rebuild. Called on the state's loop.
  virtual void replaced(raft::Index index, const store::Store& store) = 0;
  // Both are called on consensus' loop.
  virtual void raft_status(const raft::Status& raft_status) = 0;
  virtual void configuration(const raft::Configuration& configuration) = 0;
};

}  // namespace witan::node
