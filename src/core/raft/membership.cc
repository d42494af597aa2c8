// Membership changes, thesis chapter 4. Adding or removing exactly one voter takes one entry (4.1). Any other change of
// voters, a demotion included, goes through a joint configuration, which the leader completes once it is committed
// (4.3).
#include <algorithm>

#include "core/raft/core.h"
#include "foundation/base/check.h"

namespace witan::raft {
namespace {

Suffrage incoming_of(const Configuration& configuration, MemberId id) {
  const Member* member = configuration.find(id);
  return member == nullptr ? Suffrage::None : member->incoming;
}

// Returns the wanted configuration without the fields that only a joint one uses.
Configuration plain(Configuration target) {
  target.joint = false;
  std::erase_if(target.members, [](const Member& member) { return member.incoming == Suffrage::None; });
  for (Member& member : target.members) member.outgoing = Suffrage::None;
  return target;
}

bool needs_joint(const Configuration& current, const Configuration& target) {
  size_t moved = 0;
  bool demoted = false;
  for (const Member& member : current.members) {
    if (member.incoming != Suffrage::Voter) continue;
    const Suffrage wanted = incoming_of(target, member.id);
    if (wanted != Suffrage::Voter) ++moved;
    if (wanted == Suffrage::Learner) demoted = true;
  }
  for (const Member& member : target.members) {
    if (member.incoming == Suffrage::Voter && incoming_of(current, member.id) != Suffrage::Voter) ++moved;
  }
  return moved > 1 || demoted;
}

// Returns the joint configuration: the members of both, with their suffrage in each.
Configuration join(const Configuration& current, Configuration target) {
  for (Member& member : target.members) member.outgoing = incoming_of(current, member.id);
  for (const Member& member : current.members) {
    if (target.find(member.id) != nullptr) continue;
    const auto at = std::ranges::lower_bound(target.members, member.id, {}, &Member::id);
    target.members.insert(
        at, {.id = member.id, .incoming = Suffrage::None, .outgoing = member.incoming, .info = member.info});
  }
  target.joint = true;
  return target;
}

std::optional<Error> check_target(const Configuration& target) {
  // Decoding makes the same checks that every other member will make.
  if (Result<Configuration> decoded = decode_configuration(encode(target)); !decoded) {
    return Error{Code::Invalid, decoded.error().message};
  }
  const auto votes = [](const Member& member) { return member.incoming == Suffrage::Voter; };
  if (std::ranges::none_of(target.members, votes)) return Error{Code::Invalid, "a configuration needs a voter"};
  return std::nullopt;
}

}  // namespace

void Raft::Core::on(ProposeMembership& event) {
  std::optional<Error> error = refuse_proposal(event.only_in);
  if (!error && log_.commit() < leader()->first) {
    // This check prevents a known bug of single-server changes: an uncommitted change of an earlier term could be
    // undone later (Ongaro, raft-dev, 2015).
    error = Error{Code::Unavailable, "the leader has not committed an entry of its term yet"};
  }
  if (!error && (configuration().joint || !configuration_committed())) {
    error = Error{Code::Refused, "another change of membership is not committed yet"};
  }
  const Configuration target = plain(std::move(event.target));
  if (!error) error = check_target(target);
  if (error) {
    out_.proposed = std::unexpected(std::move(*error));
    return;
  }
  append_configuration(needs_joint(configuration(), target) ? join(configuration(), target) : target);
  out_.proposed = Accepted{.first = log_.last(), .last = log_.last(), .term = term_};
}

void Raft::Core::append_configuration(const Configuration& next) {
  append_own(EntryKind::Membership, Blob(encode(next)));
  adopt_configuration(log_.last(), next);
}

// Core M2: a configuration is in force as soon as it is in the log, committed or not.
void Raft::Core::adopt_configuration(Index index, Configuration configuration) {
  configurations_.append(index, std::move(configuration));
  configuration_changed();
}

void Raft::Core::cut_log(Index from) {
  log_.cut(from);
  writes_.cut_after(from - 1);
  if (configurations_.cut(from)) configuration_changed();
}

void Raft::Core::configuration_changed() {
  quorum_ = Quorum(configuration());
  report_configuration_ = true;
  if (leader() != nullptr) update_peers();
}

void Raft::Core::update_peers() {
  LeaderRole* lead = leader();
  for (Peer& peer : lead->peers) {
    const bool removed = configuration().find(peer.id) == nullptr;
    if (removed && !peer.served_until) peer.served_until = now_ + 2 * options_.election;
  }
  // The first message to a new member refers to the entry before the one that began the term, or that added the member.
  const Index next = std::max(lead->first, configurations_.newest_index());
  for (const Member& member : configuration().members) {
    if (member.id == options_.id) continue;
    Peer fresh{.id = member.id, .match = Index(0), .next = next, .last_contact = now_};
    const auto at = std::ranges::lower_bound(lead->peers, member.id, {}, &Peer::id);
    if (at == lead->peers.end() || at->id != member.id) {
      lead->peers.insert(at, std::move(fresh));
    } else if (at->served_until) {
      *at = std::move(fresh);  // added again, perhaps with another disk (core M1)
    }
  }
  if (lead->transfer && !configuration().is_voter(lead->transfer->to)) lead->transfer.reset();
}

// Forgets removed members. A removed member is served until it knows of its removal, or for two election timeouts. Its
// process can then end instead of waiting for a leader that no longer contacts it.
void Raft::Core::forget_removed_peers() {
  const Index removal = configurations_.newest_index();
  std::erase_if(leader()->peers, [&](const Peer& peer) {
    if (!peer.served_until) return false;
    return peer.sent_commit >= removal || now_ >= *peer.served_until || peer.flow == Flow::Snapshot;
  });
}

// Thesis 4.3: once the joint configuration is committed, the new configuration replaces it. A leader that was elected
// meanwhile does this after it has committed the entry of its own term.
void Raft::Core::finish_joint_change() {
  const LeaderRole* lead = leader();
  if (!configuration().joint || !configuration_committed() || log_.commit() < lead->first || lead->transfer) return;
  append_configuration(plain(configuration()));
}

// Thesis 4.2.2: a leader that is not a voter in the new configuration leads until that is committed, and then steps
// down. replicate() has already sent the commit index to the others. Naming a successor saves an election timeout.
void Raft::Core::step_down_if_removed() {
  if (configuration().is_voter(options_.id) || !configuration_committed() || configuration().joint) return;
  logger_.info("stepping down as leader: this member has no vote in the committed configuration");
  if (const Peer* successor = best_successor()) send(successor->id, TimeoutNow{.term = term_});
  become_follower(term_, kNoMember);
}

}  // namespace witan::raft
