#include "core/node/state/known_members.h"

#include <algorithm>
#include <utility>

#include "core/node/membership.h"

namespace witan::node {

KnownMembers::KnownMembers(MemberId self, const raft::Configuration& applied, store::Revision revision)
    : self_(self), applied_(applied), settled_(applied) {
  on_appended(applied);
  // The last change of members before a snapshot is unknown, so the revision of the snapshot is used.
  if (settled_.version > 0) settled_since_ = revision;
}

bool KnownMembers::on_appended(const raft::Configuration& configuration) {
  const bool was_learner = newest_.is_learner(self_);
  const bool was_spare = is_spare(newest_, self_);
  newest_ = configuration;
  if (const raft::Member* const me = newest_.find(self_)) number_ = record_of(*me).number;
  return newest_.is_learner(self_) != was_learner || is_spare(newest_, self_) != was_spare;
}

bool KnownMembers::on_applied(raft::Configuration configuration, store::Revision revision) {
  if (configuration.joint) {
    applied_ = std::move(configuration);
    return false;
  }
  on_replaced(std::move(configuration), revision);
  return true;
}

void KnownMembers::on_replaced(raft::Configuration configuration, store::Revision revision) {
  applied_ = std::move(configuration);
  if (settled_.version != applied_.version) settled_since_ = revision;
  settled_ = applied_;
}

// The addition of a second voter is answered before its commit (core M5a).
const raft::Configuration& KnownMembers::certain() const {
  const auto voters = [](const raft::Configuration& of) {
    return std::ranges::count_if(of.members, [&](const raft::Member& member) { return of.is_voter(member.id); });
  };
  return voters(settled_) <= 1 && voters(newest_) > 1 ? newest_ : settled_;
}

View KnownMembers::view(const raft::Status& raft_status) const {
  return View{.leader = raft_status.leader,
              .term = raft_status.term.value,
              .is_learner = newest_.is_learner(self_),
              .is_leader = raft_status.role == raft::Role::Leader,
              .number = number_,
              .members_version = settled_.version,
              .members_changed = settled_.changed,
              .members_since = settled_since_,
              .is_spare = is_spare(newest_, self_)};
}

}  // namespace witan::node
