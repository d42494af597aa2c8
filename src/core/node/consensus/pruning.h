// Pruning: the removals of members that a leader makes without an operator's command (core M16, M17). It removes
// abandoned learners, and the members that the list of *wanted* names (--members-file) lacks. A member that has only
// stopped is not removed.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/node/consensus/admissions.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"

namespace witan::node {

class Pruning {
 public:
  explicit Pruning(Admissions::Parts parts) : parts_(std::move(parts)) {}

  // Starts at most one change, and none while another change is in progress. Called at the leader's heartbeats.
  void run();
  void on_leadership_lost() { waiting_.end(); }

 private:
  using Members = std::vector<MemberInfo>;

  // Both return null if no such member may be removed now. A learner is abandoned if it joined to replace the voter of
  // its name, but is silent now while that voter answers again.
  const MemberInfo* abandoned_learner(const Members& members) const;
  const MemberInfo* unwanted_member(const Members& members);
  void remove(const MemberInfo& member, std::string_view reason);
  // A removal by a command bars the name, so that an unchanged list does not bring the member back. A name that has
  // left the list may return with its next listing.
  void unbar_unlisted_names();
  void change(MembershipServer::Plan plan, std::string report);

  const Admissions::Parts parts_;
  bool is_busy_ = false;
  Instant next_run_;
  LastingWarning waiting_{parts_.log, "removal_waits"};
};

}  // namespace witan::node
