#include "core/node/state/proposer.h"

#include <algorithm>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "core/store/feature_level.h"
#include "foundation/base/check.h"

namespace witan::node {

Proposer::Proposer(const Options& options, Parts parts, raft::Index index, raft::Term term)
    : options_(options), parts_(std::move(parts)), applied_(index), applied_term_(term) {}

// ---- Clients ------------------------------------------------------------------------------------

void Proposer::propose(ClientId client, const Arrival& arrival, ProposalRequest&& request, size_t cost) {
  if (stopped_) return refuse(client, std::move(request), Refusal::Stopping, "the member is stopping");
  if (request.too_large) {
    return refuse(client, std::move(request), Refusal::TooLarge, "the command is larger than the request limit");
  }
  if (request.requester.has_given_up(leader_since_)) {
    NotApplied why = abandoned();
    return refuse(client, std::move(request), why.refusal, std::move(why.message));
  }
  // A proposal waits for the minimum level.
  const uint32_t level = std::max(parts_.store->level(), store::kMinFeatureLevel);
  if (const uint32_t needed = store::needed_level(request.command.view()); needed > level) {
    return refuse(client, std::move(request), Refusal::Other,
                  fmt::format("the request needs feature level {}, and the cluster has level {}: upgrade "
                              "all members and start them without --max-feature-level",
                              needed, parts_.store->level()));
  }
  // Only the member's own writes can be so many without waiting for a turn.
  const bool too_many_in_flight = pending_.size() >= options_.max_pending + turns_.waiting();
  if (too_many_in_flight || is_crowded_by(request.sender.name)) {
    return refuse(client, std::move(request), Refusal::TooManyRequests, "too many proposals are waiting");
  }
  const bool ordered = request.session != store::LeaseId(0) || request.at_once;
  if (ordered && order_.is_broken(request.session, request.generation)) {
    return refuse(client, std::move(request), Refusal::LeaderChanged,
                  "a command of this session may have been lost: attach the session again");
  }
  if (batch_.empty()) batch_deadline_ = parts_.loop.now() + options_.timeout;
  const uint64_t number = pending_.add({.client = client,
                                        .done = std::move(request.done),
                                        .ordered = ordered,
                                        .session = request.session,
                                        .generation = request.generation,
                                        .ticket = request.ticket,
                                        .arrival = arrival,
                                        .requester = std::move(request.requester)},
                                       batch_deadline_);
  store::set_origin(request.command, store::Origin{options_.self, options_.incarnation, number});
  PendingProposals::PendingProposal& proposal = *pending_.find(number);
  proposal.bytes = sizeof(proposal) + request.command.size();
  pending_bytes_ += proposal.bytes;
  proposal.allows_late_reply = request.shape.allows_late_reply;
  const auto pass =
      turns_.add(arrival.received, {number, request.sender.name, cost, request.session, request.shape.is_urgent});
  if (pass) {
    proposal.pass = *pass;
    return batch_.push_back(Proposal{number, std::move(request.command), ordered ? order_.epoch() : 0});
  }
  proposal.maybe_appended = false;
  proposal.waiting_command = std::move(request.command);
}

// Connections stop reading long before this, unless they also carry renewals.
bool Proposer::is_crowded_by(std::string_view sender) const {
  const bool is_crowded = pending_.size() >= options_.max_pending || pending_bytes_ > options_.memory.limit() / 4 * 3;
  return is_crowded && turns_.has_full_share(sender);
}

// An ordered proposal is of the present epoch, because each new epoch fails all ordered proposals.
void Proposer::begin_turn(uint64_t request, const WriteTurns::Pass& pass) {
  PendingProposals::PendingProposal* const proposal = pending_.find(request);
  if (proposal == nullptr) return turns_.finish(pass);
  proposal->pass = pass;
  if (proposal->requester.has_given_up(leader_since_)) return resolve(request, abandoned());
  if (proposal->ordered && order_.is_broken(proposal->session, proposal->generation)) return out_of_order({request});
  proposal->maybe_appended = true;
  batch_.push_back(Proposal{request, std::move(proposal->waiting_command), proposal->ordered ? order_.epoch() : 0});
}

// A refusal also prevents the later commands of the session.
void Proposer::refuse(ClientId client, ProposalRequest request, Refusal refusal, std::string why) {
  ++failed_;
  order_.command_lost(*parts_.store, request.session, request.generation);
  parts_.subscribers.deliver(client, ProposalReply{std::move(request.done), NotApplied{refusal, std::move(why)}});
}

void Proposer::send() {
  const Instant now = turns_.waiting() > 0 ? parts_.loop.now() : Instant();
  while (const auto turn = turns_.next(now)) begin_turn(turn->first, turn->second);
  memory_.resize(pending_bytes_);
  if (batch_.empty()) return;
  if (awaits_min_level()) return hold_batch();
  consensus_->post(&ConsensusPort::propose, std::exchange(batch_, {}));
}

// This class and ProposalSender each count the epochs of ordered proposals (Proposal::order_epoch). The sender never
// sees this batch. So unlike refused(), this function must not begin a new epoch, or the two counts would differ.
void Proposer::hold_batch() {
  for (Proposal& proposal : std::exchange(batch_, {})) {
    if (proposal.order_epoch == 0) {
      pending_.hold(std::move(proposal));
    } else {
      resolve(proposal.request, NotApplied{Refusal::NoLeader, "the cluster is raising its feature level"});
    }
  }
}

bool Proposer::awaits_min_level() const { return parts_.store->level() < store::kMinFeatureLevel; }

bool Proposer::hold_read(ClientId client, ReadRequest& read) {
  PendingProposals::PendingProposal* const before = pending_.find(client, read.after);
  if (before == nullptr) return false;
  read.after = 0;
  before->then.push_back(std::move(read));
  return true;
}

// ---- Outcomes -----------------------------------------------------------------------------------

bool Proposer::waits_for(const store::Origin& origin) {
  return origin.member == options_.self && origin.incarnation == options_.incarnation &&
         pending_.find(origin.request) != nullptr;
}

// Holds the reply to a revocation, or to the attachment of an ended session, until the lease's keys are deleted (core
// L4e). A client that then opens a new session finds no nodes of the old one.
void Proposer::reply(const store::Command& command, Done done) {
  const uint64_t request = command.header.origin.request;
  parts_.times.write_applied(pending_.find(request)->arrival, applied_ + 1, command.body);
  store::LeaseId lease;
  if (const auto* const revoke = std::get_if<store::LeaseRevoke>(&command.body)) lease = revoke->id;
  if (const auto* const attach = std::get_if<store::SessionAttach>(&command.body)) lease = attach->id;
  const store::Reason reason = done.reply.failure.reason;
  const bool ended = reason == store::Reason::None || reason == store::Reason::LeaseNotFound ||
                     reason == store::Reason::SessionExpired;
  if (!ended || !parts_.store->is_ending(lease)) return resolve(request, std::move(done));
  auto proposal = take(request);
  if (!proposal) return;
  for (ReadRequest& read : proposal->then) parts_.serve(proposal->client, std::move(read));
  parts_.lease_ends.hold(lease, proposal->client, std::move(proposal->done), std::move(done));
}

Function<void(Outcome)> Proposer::postpone(const store::Command& command) {
  auto proposal = pending_.take(command.header.origin.request);
  CHECK(proposal && proposal->then.empty(), "only a waiting write without a session has a late reply");
  parts_.times.write_applied(proposal->arrival, applied_ + 1, command.body);
  pending_bytes_ -= proposal->bytes;
  return [this, client = proposal->client, pass = proposal->pass,
          done = std::move(proposal->done)](Outcome outcome) mutable {
    parts_.subscribers.deliver(client, ProposalReply{std::move(done), std::move(outcome)});
    turns_.finish(pass);
    send();
  };
}

std::optional<PendingProposals::PendingProposal> Proposer::take(uint64_t request) {
  auto proposal = pending_.take(request);
  if (!proposal) return proposal;
  turns_.finish(proposal->pass);
  pending_bytes_ -= proposal->bytes;
  return proposal;
}

void Proposer::resolve(uint64_t request, Outcome outcome) {
  auto proposal = take(request);
  if (!proposal) return;
  if (!std::holds_alternative<Done>(outcome)) {
    ++failed_;
    parts_.times.write_failed(proposal->arrival);
    order_.command_lost(*parts_.store, proposal->session, proposal->generation);
  }
  parts_.subscribers.deliver(proposal->client, ProposalReply{std::move(proposal->done), std::move(outcome)});
  for (ReadRequest& read : proposal->then) parts_.serve(proposal->client, std::move(read));
}

void Proposer::resolve_replaced(const std::vector<uint64_t>& requests) {
  for (const uint64_t request : requests) {
    resolve(request, NotApplied{Refusal::LeaderChanged, "an entry of another leader replaced the command in the log"});
  }
}

void Proposer::applied(raft::Index index, raft::Term term) {
  applied_ = index;
  const bool new_term = std::exchange(applied_term_, term) != term;
  std::vector<uint64_t> replaced;
  pending_.committed(index, term, replaced);
  resolve_replaced(replaced);
  if (new_term) send_held();
}

void Proposer::replaced(raft::Index index, raft::Term term) {
  applied_ = index;
  applied_term_ = term;
  std::vector<uint64_t> unknown;
  pending_.snapshot_installed(index, unknown);
  for (const uint64_t request : unknown) resolve(request, Unknown{Unknown::Why::LeaderLost});
  order_.forget_ended(*parts_.store);
}

// Core L5d: fails all waiting ordered commands, because a command before them may have been lost.
void Proposer::fail_ordered() {
  order_.next_epoch();
  for (const uint64_t request : pending_.ordered()) {
    const bool maybe = pending_.find(request)->maybe_appended;
    resolve(request, maybe ? Outcome(Unknown{Unknown::Why::LeaderLost})
                           : Outcome(NotApplied{Refusal::NoLeader, "the leader changed"}));
  }
}

void Proposer::expire(Instant due, bool serves) {
  while (const auto request = pending_.expired(due)) {
    const PendingProposals::PendingProposal* proposal = pending_.find(*request);
    if (has_leader_ && serves && !proposal->waiting_command.is_null()) {
      resolve(*request, NotApplied{Refusal::TooManyRequests, "the write did not get its turn in time"});
    } else if (!proposal->maybe_appended) {
      resolve(*request, NotApplied{Refusal::NoLeader, "no leader was found in time"});
    } else {
      resolve(*request, Unknown{proposal->lost_connection ? Unknown::Why::ConnectionLost : Unknown::Why::Timeout});
    }
  }
  turns_.drop_before(pending_.oldest().value_or(UINT64_MAX));
  failed_ += parts_.lease_ends.fail(Unknown::Why::Timeout, due);
}

void Proposer::stop() {
  stopped_ = true;
  while (const auto request = pending_.oldest()) {
    const bool maybe = pending_.find(*request)->maybe_appended;
    resolve(*request, maybe ? Outcome(Unknown{Unknown::Why::Stopping})
                            : Outcome(NotApplied{Refusal::Stopping, "the member is stopping"}));
  }
  failed_ += parts_.lease_ends.fail(Unknown::Why::Stopping, Instant::never());
}

// ---- Consensus ----------------------------------------------------------------------------------

void Proposer::on_raft_status(const raft::Status& before, const raft::Status& now) {
  has_leader_ = now.leader != kNoMember;
  if (before.leader != now.leader || before.term != now.term) {
    if (has_leader_) leader_since_ = parts_.loop.now();
    fail_ordered();
  }
  send_held();
}

void Proposer::send_held() {
  for (const uint64_t request : pending_.take_abandoned()) resolve(request, abandoned());
  if (!has_leader_ || awaits_min_level()) return;
  std::vector<Proposal> held = pending_.take_held();
  if (!held.empty()) consensus_->post(&ConsensusPort::propose, std::move(held));
}

void Proposer::appended(std::vector<uint64_t> requests, raft::Accepted where) {
  for (size_t i = 0; i < requests.size() && where.first + i <= applied_; ++i) {
    const PendingProposals::PendingProposal* const proposal = pending_.find(requests[i]);
    if (proposal != nullptr && proposal->maybe_in_snapshot) resolve(requests[i], Unknown{Unknown::Why::LeaderLost});
  }
  pending_.appended(std::move(requests), where);
  if (where.term < applied_term_) end_earlier_terms();
}

// An earlier leader's reply may arrive after the first entry of the next leader.
void Proposer::end_earlier_terms() {
  std::vector<uint64_t> replaced;
  pending_.end_earlier_terms(replaced);
  resolve_replaced(replaced);
  send_held();
}

void Proposer::refused(std::vector<Proposal> proposals, Error why) {
  for (Proposal& proposal : proposals) {
    if (proposal.order_epoch != 0) {
      resolve(proposal.request, NotApplied{Refusal::NoLeader, why.message});
      continue;
    }
    switch (why.code) {
      // The proposal is certainly not in any log, so it may be sent to the next leader (core P2).
      case Code::NotLeader:
      case Code::Unavailable:
      case Code::Refused: pending_.hold(std::move(proposal)); break;
      case Code::Exhausted: resolve(proposal.request, NotApplied{Refusal::TooManyRequests, why.message}); break;
      default: resolve(proposal.request, NotApplied{Refusal::Other, why.message});
    }
  }
  fail_ordered();
}

// Unordered proposals are sent again as soon as it is certain that the leader did not commit them (scenario
// AWriteForwardedToAKilledLeaderIsForwardedToTheNext).
void Proposer::unanswered(std::vector<Proposal> proposals, raft::Term term) {
  for (Proposal& proposal : proposals) {
    PendingProposals::PendingProposal* const pending = pending_.find(proposal.request);
    if (pending == nullptr || proposal.order_epoch != 0) continue;
    pending->lost_connection = true;
    if (pending->maybe_in_snapshot) {
      resolve(proposal.request, Unknown{Unknown::Why::LeaderLost});
    } else {
      pending_.unanswered(std::move(proposal), term);
    }
  }
  if (term < applied_term_) end_earlier_terms();
  fail_ordered();
}

// Proposals that the leader never received are sent again: at once if the leader has appended nothing since, otherwise
// at the next tick (scenario AWriteOnABrokenPeerConnectionIsForwardedAgain).
void Proposer::log_ends(raft::Term term, raft::Index last) {
  pending_.log_ends(term, last, applied_);
  send_held();
}

void Proposer::out_of_order(std::vector<uint64_t> requests) {
  for (const uint64_t request : requests) {
    resolve(request, NotApplied{Refusal::LeaderChanged, "an earlier command of the session may have been lost"});
  }
}

}  // namespace witan::node
