// The holders of leases and sessions in the answers of the console. docs/operate/console.md says who sees a holder.
#pragma once

#include <string>
#include <vector>

#include "api/console/call.h"

namespace witan::console {

// The leases and sessions that an answer lists.
struct ListedSessions {
  std::vector<store::LeaseId> leases;  // of etcd and ZooKeeper
  std::vector<std::string> consul;
  // The visitor may read a key of each lease. Otherwise only root and the creator of a lease see its holder.
  bool has_read_keys = false;
};

// Adds the field `holders` to the answer, and finishes the call. Leases and sessions that have ended are left out.
void finish_with_holders(const CallPtr& call, ListedSessions listed);

// Whether the visitor may ask for the end. The store also demands the right to write all keys of an etcd lease.
bool may_end(const Visitor& visitor, store::LeaseKind kind);
bool may_end(const Visitor& visitor, const discovery::Session& session);

}  // namespace witan::console
