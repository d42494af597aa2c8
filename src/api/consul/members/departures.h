// Departures: deletes the node of a server of `consul agent` that is no member any more, with its services and
// sessions. `consul leave` deletes the node itself, but a spare or `witan member remove` changes only the membership.
//
// Every member notes the names that vanish from the membership, because the leader may change before the deletion.
// The check of a silent server (failure.h) is a second trace, which survives a restart of all members. A node without
// either trace stays, because it may belong to an external service or come from a backup.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "api/consul/context.h"

namespace witan::api::consul {

class Departures {
 public:
  // `context` must outlive this object.
  explicit Departures(Context& context) : context_(context) {}

  // Must be called after each change of the view's membership.
  void on_membership();
  // Notes a node that has the check of a silent server. The node of a present member is ignored.
  void on_failure_check(const std::string& node);
  // Must be called once a second with a ready view. The leader deletes the noted nodes.
  void tick();

  bool is_pending(const std::string& node) const { return pending_.contains(node); }
  bool has_work() const { return !pending_.empty(); }

 private:
  void note(const std::string& node);
  void delete_orphan(const std::string& node);

  Context& context_;
  std::vector<registry::Member> members_;  // of the last on_membership()
  std::map<std::string, int> pending_;     // node -> ticks until the note expires
  size_t deletions_ = 0;                   // that the committer has
  Guard guard_;
};

}  // namespace witan::api::consul
