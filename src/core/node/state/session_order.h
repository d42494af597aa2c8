// SessionOrder: keeps the commands of a session in order and without gaps (core L5d). After a command of a session may
// have been lost, the session is broken until it is attached again.
#pragma once

#include <algorithm>
#include <cstdint>

#include <absl/container/flat_hash_map.h>

#include "core/store/store.h"

namespace witan::node {

class SessionOrder {
 public:
  // See Proposal::order_epoch.
  uint64_t epoch() const { return epoch_; }
  // Counts an event that may have lost any command on its way.
  void next_epoch() { ++epoch_; }

  // Breaks the session up to this generation. A session that has ended is not recorded, because apply rejects its
  // commands, and because no later event would remove the record.
  void command_lost(const store::Store& store, store::LeaseId session, uint64_t generation) {
    if (session == store::LeaseId(0) || !store.lease(session)) return;
    uint64_t& broken = broken_[session];
    broken = std::max(broken, generation);
  }
  bool is_broken(store::LeaseId session, uint64_t generation) const {
    const auto broken = broken_.find(session);
    return broken != broken_.end() && broken->second >= generation;
  }
  // The session was attached again, or has ended.
  void forget(store::LeaseId session) { broken_.erase(session); }
  // Forgets the sessions that `store` does not have.
  void forget_ended(const store::Store& store) {
    absl::erase_if(broken_, [&](const auto& entry) { return !store.lease(entry.first); });
  }

 private:
  uint64_t epoch_ = 1;
  absl::flat_hash_map<store::LeaseId, uint64_t> broken_;  // the highest generation whose commands are refused
};

}  // namespace witan::node
