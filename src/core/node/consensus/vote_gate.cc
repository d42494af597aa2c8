#include "core/node/consensus/vote_gate.h"

#include <optional>
#include <utility>
#include <variant>

#include "foundation/base/planted.h"

namespace witan::node {

VoteGate::VoteGate(const FinderOptions& options, RaftDriver& driver, peer::Peers& peers, Yield yield)
    : options_(options), driver_(driver), peers_(peers), yield_(std::move(yield)),
      state_(options.yields && !planted(Bug::PredecessorServes) ? State::Closed : State::Open),
      succession_(options, driver.loop().now()) {}

void VoteGate::receive(raft::Envelope envelope) {
  if (state_ == State::Yielded) return;
  const bool is_vote = std::holds_alternative<raft::VoteRequest>(envelope.message) ||
                       std::holds_alternative<raft::VoteReply>(envelope.message);
  if (state_ == State::Open || !is_vote) return driver_.feed(raft::Receive{std::move(envelope)});
  const MemberId sender = envelope.from;
  if (held_.size() < founding::kMostServers) held_.insert_or_assign(sender, std::move(envelope));
  if (state_ == State::Closed) ask();
}

void VoteGate::on_leader() {
  if (state_ != State::Yielded) state_ = State::Open;
  held_.clear();
}

void VoteGate::ask() {
  state_ = State::Asking;
  Inquiry::Question question{.skipped_seeds = {options_.own.self.address}};
  for (const raft::Member& member : driver_.raft().configuration().members) {
    if (member.id != driver_.self()) question.addresses.insert(newest_address_of(member));
  }
  inquiry_.emplace(options_, driver_.loop(), peers_, std::move(question), [this] { on_progress(); });
}

// The recorded addresses are silent after all members have moved. So their answers are awaited only without DNS, or
// because they may outweigh a successor.
void VoteGate::on_progress() {
  if (state_ != State::Asking) return;
  succession_.consider(*inquiry_, driver_.raft().configuration());
  const bool knows_all_seeds = !inquiry_->seeds().empty() && !inquiry_->awaits_any_of(inquiry_->seeds());
  const std::optional<founding::ServerReport>& successor = succession_.successor();
  if (!successor && (knows_all_seeds || inquiry_->is_over())) {
    state_ = State::Open;
    for (auto& [sender, envelope] : std::exchange(held_, {})) receive(std::move(envelope));
  } else if (successor && inquiry_->is_over()) {
    state_ = State::Yielded;
    yield_(*successor);
  }
}

}  // namespace witan::node
