// Leader election: thesis 3.4 (elections), 3.10 (leadership transfer), 4.2.3 (disruptive members), 6.2 (check-quorum),
// 9.6 (pre-vote).
#include <algorithm>
#include <tuple>

#include "core/raft/core.h"
#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::raft {
namespace {

// How far another member's term may be ahead of ours (core M10). An election raises the term by one, takes an election
// timeout, and needs a majority that agreed in the pre-vote. So the terms differ by thousands only if this member was
// away for long. Larger differences are accepted once in an election timeout, and none that a century of elections
// could not reach.
constexpr uint64_t kUsualTermGap = 1024;
constexpr uint64_t kMaxTermGap = uint64_t{1} << 32;
constexpr Duration kWarningInterval = seconds(10);

}  // namespace

Instant Raft::Core::deadline_within(Duration span) {
  return now_ + Duration(static_cast<int64_t>(rng_.below(static_cast<uint64_t>(std::max<int64_t>(span.count(), 1)))));
}

// Chosen at random each time, so that members that split a vote do not collide again (thesis 3.4).
Instant Raft::Core::election_deadline() { return deadline_within(options_.election) + options_.election; }

// The voters take turns in the order of their ids. The first turn begins a little late, so that the other voters have
// noticed the loss, too. A turn has room for two round trips and two syncs within a datacenter.
Duration Raft::Core::turn_after(MemberId leader_id) const {
  const Duration notice = options_.election / 200;
  const Duration turn = options_.election / 40;
  const auto is_earlier = [&](MemberId id) { return id != leader_id && id < options_.id; };
  return notice + std::ranges::count_if(quorum_.incoming(), is_earlier) * turn;
}

// Thesis 4.2.2: a member that is being removed campaigns until its removal is committed, because it may be the only one
// whose log is complete enough to lead. Such a leader does not count itself.
bool Raft::Core::can_campaign() const { return !broken_ && configurations_.has_voter(options_.id); }

void Raft::Core::become_follower(Term term, MemberId leader_id) {
  if (leader() != nullptr) {
    logger_.info("no longer leader in term {}", term_);
    fail_reads();
  }
  if (term > term_) {
    if (term - term_ > kUsualTermGap) term_jumped_at_ = now_;
    term_ = term;
    vote_ = kNoMember;
  }
  // A change of term alone does not extend the election timeout of a follower. Only a leader's message or a granted
  // vote does.
  const Instant deadline = follower() != nullptr ? follower()->deadline : election_deadline();
  role_ = FollowerRole{.leader = leader_id, .last_contact = now_, .deadline = deadline};
}

void Raft::Core::become_leader() {
  logger_.info("became leader in term {} with a log up to {}", term_, log_.last());
  LeaderRole lead{.first = log_.last() + 1};
  lead.heartbeat_at = now_ + options_.heartbeat;
  lead.check_at = now_ + options_.election;
  for (Index i = log_.commit() + 1; i <= log_.last(); ++i) lead.uncommitted += cost(log_.at(i));
  role_ = std::move(lead);
  update_peers();
  // Thesis 6.4: a leader knows the commit index only after it has committed an entry of its own term.
  append_own(EntryKind::Empty, Blob());
}

void Raft::Core::campaign_or_delay() {
  const bool has_waited = follower() != nullptr && follower()->is_delayed;
  if (has_waited || campaign_delay_ == Duration::zero()) return start_pre_vote();
  role_ =
      FollowerRole{.leader = kNoMember, .last_contact = now_, .deadline = now_ + campaign_delay_, .is_delayed = true};
}

void Raft::Core::on(const DelayCampaigns& event) {
  campaign_delay_ = event.delay;
  FollowerRole* role = follower();
  if (role == nullptr || !role->is_delayed || event.delay > Duration::zero()) return;
  // The time is random, because the delays of several voters may end together.
  role->deadline = std::min(role->deadline, deadline_within(options_.election));
}

// Thesis 9.6: a pre-vote finds out whether this member can win an election, before a new term disturbs the others.
void Raft::Core::start_pre_vote() {
  if (quorum_.is_only(options_.id)) return start_election(false);
  PreCandidateRole role{.votes = {}, .deadline = election_deadline()};
  role.votes.record(options_.id, true);
  if (replaces_down_leader()) role.votes.record(down_leader_->id, false);
  role_ = std::move(role);
  request_votes({.term = term_ + 1, .pre = true, .last_index = log_.last(), .last_term = log_.last_term()});
  count_votes();
}

void Raft::Core::start_election(bool transfer) {
  term_ = term_ + 1;
  vote_ = options_.id;
  logger_.info("became candidate in term {}{}", term_, transfer ? " to take over leadership" : "");
  CandidateRole role{.votes = {}, .deadline = election_deadline()};
  if (replaces_down_leader()) role.votes.record(down_leader_->id, false);
  role_ = std::move(role);
  request_votes({.term = term_,
                 .pre = false,
                 .last_index = log_.last(),
                 .last_term = log_.last_term(),
                 .leadership_transfer = transfer});
}

void Raft::Core::request_votes(const VoteRequest& request) {
  std::vector<MemberId> voters = quorum_.incoming();
  voters.insert(voters.end(), quorum_.outgoing().begin(), quorum_.outgoing().end());
  std::ranges::sort(voters);
  const auto repeated = std::ranges::unique(voters);
  voters.erase(repeated.begin(), repeated.end());
  for (const MemberId id : voters) {
    if (id == options_.id) continue;
    // The request is sent after our own vote is durable. A candidate that forgot the vote in a crash could vote for
    // another member in the same term.
    request.pre ? send(id, request) : send_after_save(id, request);
  }
}

void Raft::Core::count_votes() {
  if (auto* pre = std::get_if<PreCandidateRole>(&role_)) {
    const Ballot ballot = quorum_.tally([&](MemberId id) { return pre->votes.of(id); });
    if (ballot == Ballot::Won) return start_election(false);
    if (ballot == Ballot::Lost) lose_election();
  } else if (auto* candidate = std::get_if<CandidateRole>(&role_)) {
    const Ballot ballot = quorum_.tally([&](MemberId id) { return candidate->votes.of(id); });
    if (ballot == Ballot::Won) return become_leader();
    if (ballot == Ballot::Lost) lose_election();
  }
}

// Core E1. Two followers of a dead leader may campaign at the same moment, or one before the other detects the death.
// They try again soon, without another election timeout.
void Raft::Core::lose_election() {
  become_follower(term_, kNoMember);
  if (replaces_down_leader()) follower()->deadline = deadline_within(options_.election);
}

// Core E1. The delays differ, so that one follower has its votes before the others try. If only this member has lost
// its leader, the others still hear the leader and refuse the pre-vote, and no term rises.
void Raft::Core::on(const PeerDown& event) {
  FollowerRole* role = follower();
  if (role == nullptr || role->leader != event.peer) return;
  if (replaces_down_leader() && down_leader_->id == event.peer) return;
  logger_.info("the process of leader {} has ended", event.peer);
  down_leader_ = DownLeader{.id = event.peer, .until = now_ + options_.election};
  role->last_contact = now_ - options_.election;
  const Instant turn =
      options_.campaigns_in_order ? now_ + turn_after(event.peer) : deadline_within(options_.election / 4);
  role->deadline = std::min(role->deadline, turn);
}

// Thesis 4.2.3: a member that hears from a leader does not help to replace it. A leader relies on check_quorum()
// instead.
bool Raft::Core::leader_is_live() const {
  if (leader() != nullptr) return true;
  const auto* role = std::get_if<FollowerRole>(&role_);
  return role != nullptr && role->leader != kNoMember && now_ - role->last_contact < options_.election;
}

// Core M10: a process that is not a member must not make members adopt any term. It could use up all terms, and then no
// leader could be elected.
bool Raft::Core::is_plausible(Term term) const {
  if (planted(Bug::AnyTermAccepted)) return true;
  if (term <= term_ || term - term_ <= kUsualTermGap) return true;
  return term - term_ <= kMaxTermGap && (!term_jumped_at_ || now_ - *term_jumped_at_ >= options_.election);
}

void Raft::Core::warn_about_term(MemberId from, Term term) {
  if (warned_at_ && now_ - *warned_at_ < kWarningInterval) return;
  warned_at_ = now_;
  logger_.warn(
      "ignored a message from {}: it claims term {} while this member is in term {}, which no number of elections "
      "explains. The sender is damaged or not a member; use a cluster key (witan key) if others reach the peer port",
      from, term, term_);
}

// Handles the term of a message from a later term. False if the message must not change our term and is already
// handled.
bool Raft::Core::catch_up_with_term(MemberId from, const Message& message) {
  if (const auto* request = std::get_if<VoteRequest>(&message)) {
    if (leader_is_live() && !request->leadership_transfer) {
      if (request->pre) send(from, VoteReply{.term = term_, .pre = true, .granted = false});
      return false;
    }
    if (request->pre) return true;  // a pre-vote asks about a future term
  }
  if (const auto* reply = std::get_if<VoteReply>(&message); reply != nullptr && reply->pre && reply->granted)
    return true;
  become_follower(term_of(message), kNoMember);  // the leader is set when its message is handled
  return true;
}

// Answers a message of an earlier term, so that its sender learns our term: a stale leader steps down and a stale
// candidate follows. The answer matters even if a majority still follows that leader. A member that returns with a
// higher term, after campaigns without success, could otherwise never follow it.
void Raft::Core::answer_old_term(MemberId from, const Message& message) {
  if (const auto* request = std::get_if<VoteRequest>(&message)) {
    send(from, VoteReply{.term = term_, .pre = request->pre, .granted = false});
  } else if (const auto* append = std::get_if<AppendRequest>(&message)) {
    send(from, AppendReply{.term = term_,
                           .accepted = false,
                           .rejected = append->prev_index,
                           .hint = log_.last(),
                           .hint_term = log_.last_term()});
  } else if (std::holds_alternative<Heartbeat>(message)) {
    send(from, HeartbeatReply{.term = term_, .round = 0});
  }
}

void Raft::Core::on_message(MemberId from, const VoteRequest& request) {
  const FollowerRole* role = follower();
  const bool follows = leader() != nullptr || (role != nullptr && role->leader != kNoMember);
  const bool free = vote_ == from || (vote_ == kNoMember && !follows) || (request.pre && request.term > term_);
  // A member votes even if it is no voter in its own configuration, because the candidate may know a newer
  // configuration (thesis 4.2.2).
  const bool granted = free && log_.is_up_to_date(request.last_index, request.last_term);
  // Core E2: on a slow network the turns overlap, and two pre-candidates would split the vote at every failover.
  const bool is_rival = options_.campaigns_in_order && std::holds_alternative<PreCandidateRole>(role_);
  if (request.pre && granted && is_rival && from < options_.id) lose_election();
  if (request.pre)
    return send(from, VoteReply{.term = granted ? request.term : term_, .pre = true, .granted = granted});
  if (!granted) return send(from, VoteReply{.term = term_, .pre = false, .granted = false});
  vote_ = from;
  role_ = FollowerRole{.leader = kNoMember, .last_contact = now_, .deadline = election_deadline()};
  send_after_save(from, VoteReply{.term = term_, .pre = false, .granted = true});
}

void Raft::Core::on_message(MemberId from, const VoteReply& reply) {
  if (auto* pre = std::get_if<PreCandidateRole>(&role_); pre != nullptr && reply.pre) {
    if (reply.granted && reply.term != term_ + 1) return;
    pre->votes.record(from, reply.granted);
    count_votes();
  } else if (auto* candidate = std::get_if<CandidateRole>(&role_); candidate != nullptr && !reply.pre) {
    candidate->votes.record(from, reply.granted);
    count_votes();
  }
}

// Thesis 3.10, at the target: the leader itself asks for the election, so there is no pre-vote.
void Raft::Core::on_message(MemberId from, const TimeoutNow&) {
  if (follower() == nullptr || follower()->leader != from || !can_campaign()) return;
  start_election(true);
}

void Raft::Core::on(const StepDown& event) {
  if (leader() == nullptr) {
    // The reason for stepping down also makes this member a poor candidate for now.
    if (follower() == nullptr) become_follower(term_, kNoMember);
    follower()->deadline = election_deadline();
    return;
  }
  logger_.warn("stepping down as leader in term {}: {}", term_, event.reason);
  const Peer* successor = event.names_successor ? best_successor() : nullptr;
  if (successor != nullptr) send(successor->id, TimeoutNow{.term = term_});
  become_follower(term_, kNoMember);
}

void Raft::Core::on(const TransferLeadership& event) {
  LeaderRole* lead = leader();
  const auto refuse = [this](Code code, std::string why) { out_.transfer_refused = Error{code, std::move(why)}; };
  if (lead == nullptr) return refuse(Code::NotLeader, "this member is not the leader");
  if (event.to == options_.id) return;
  const Peer* target = event.to == kNoMember ? best_successor() : lead->find(event.to);
  if (target == nullptr) return refuse(Code::Refused, "there is no such voter to transfer leadership to");
  const Member* member = configuration().find(target->id);
  if (member == nullptr || member->incoming != Suffrage::Voter) {
    return refuse(Code::Refused, "leadership can be transferred to voters only");
  }
  if (lead->transfer && lead->transfer->to == target->id) return;
  logger_.info("transferring leadership of term {} to {}", term_, target->id);
  lead->transfer = Transfer{.to = target->id, .deadline = now_ + options_.election};
  continue_transfer();
}

void Raft::Core::continue_transfer() {
  LeaderRole* lead = leader();
  if (lead == nullptr || !lead->transfer || lead->transfer->requested) return;
  const Peer* target = lead->find(lead->transfer->to);
  if (target == nullptr || target->match != log_.last()) return;
  lead->transfer->requested = true;
  send(target->id, TimeoutNow{.term = term_});
}

// Returns the peer with the longest matching log among the remaining voters that have answered lately. Among
// equal logs, a peer with an unbroken connection comes first, and then the nearest peer (core M14a).
Peer* Raft::Core::best_successor() {
  const auto merit = [](const Peer& peer) {
    return std::tuple(peer.match, peer.flow == Flow::Replicate, -peer.distance.rank());
  };
  Peer* best = nullptr;
  for (Peer& peer : leader()->peers) {
    const Member* member = configuration().find(peer.id);
    if (member == nullptr || member->incoming != Suffrage::Voter) continue;
    if (now_ - peer.last_contact >= options_.election) continue;
    if (best == nullptr || merit(peer) > merit(*best)) best = &peer;
  }
  return best;
}

// Thesis 6.2: a leader that does not reach a majority steps down, because it can serve no client and keeps others from
// electing a new leader.
void Raft::Core::check_quorum() {
  LeaderRole* lead = leader();
  if (lead->transfer && now_ >= lead->transfer->deadline) {
    logger_.warn("the transfer of leadership to {} timed out", lead->transfer->to);
    lead->transfer.reset();
  }
  if (now_ < lead->check_at) return;
  const Instant last_contact =
      quorum_.agreed([&](MemberId id) { return id == options_.id ? now_ : lead->find(id)->last_contact; });
  if (now_ - last_contact < options_.election) {
    lead->check_at = last_contact + options_.election;
    return;
  }
  logger_.warn("stepping down as leader in term {}: no quorum has answered for an election timeout", term_);
  become_follower(term_, kNoMember);
}

}  // namespace witan::raft
