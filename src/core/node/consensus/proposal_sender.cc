#include "core/node/consensus/proposal_sender.h"

#include <iterator>
#include <utility>

#include "core/node/calls.h"
#include "foundation/base/planted.h"

namespace witan::node {
namespace {

std::vector<uint64_t> requests_of(const std::vector<Proposal>& proposals) {
  std::vector<uint64_t> out;
  out.reserve(proposals.size());
  for (const Proposal& proposal : proposals) out.push_back(proposal.request);
  return out;
}

}  // namespace

void ProposalSender::propose(std::vector<Proposal> proposals) {
  waiting_.insert(waiting_.end(), std::make_move_iterator(proposals.begin()), std::make_move_iterator(proposals.end()));
  flush_later_.schedule();
}

void ProposalSender::on_raft_status(const raft::Status& before, const raft::Status& now) {
  if (before.leader != now.leader || before.term != now.term) ++order_epoch_;
  log_end_.ask();
}

void ProposalSender::flush() {
  if (waiting_.empty()) return;
  std::vector<Proposal> batch = std::exchange(waiting_, {});
  waiting_.reserve(batch.size());
  drop_out_of_order(batch);
  if (batch.empty()) return;
  if (driver_.is_leader()) {
    append(std::move(batch));
  } else if (driver_.status().leader != kNoMember) {
    forward(std::move(batch));
  } else {
    refuse(std::move(batch), Error{Code::NotLeader, "there is no leader now"});
  }
}

// Removes ordered proposals from `batch` that could overtake a lost one (Proposal::order_epoch).
void ProposalSender::drop_out_of_order(std::vector<Proposal>& batch) {
  std::vector<uint64_t> dropped;
  std::erase_if(batch, [&](const Proposal& proposal) {
    const bool late = proposal.order_epoch != 0 && proposal.order_epoch != order_epoch_;
    if (late) dropped.push_back(proposal.request);
    return late;
  });
  if (!dropped.empty()) outcomes_.post(&ProposalOutcomes::out_of_order, std::move(dropped));
}

void ProposalSender::append(std::vector<Proposal> batch) {
  appender_.append(std::move(batch), [this](std::vector<Proposal> sent, raft::ProposeResult result) {
    if (!result) return refuse(std::move(sent), std::move(result.error()));
    // The position matters only together with a later entry or status, which wakes the loop.
    outcomes_.post_quietly(&ProposalOutcomes::appended, requests_of(sent), *result);
  });
}

void ProposalSender::forward(std::vector<Proposal> batch) {
  // Pieces of limited size, so that a slow batch does not block others, and a frame stays below its limit.
  constexpr size_t kPieceBytes = size_t{1} << 20;
  const raft::Status& status = driver_.status();
  while (!batch.empty()) {
    size_t n = 0;
    size_t bytes = 0;
    std::vector<Blob> commands;
    while (n < batch.size() && (n == 0 || bytes + batch[n].command.size() <= kPieceBytes)) {
      bytes += batch[n].command.size();
      commands.push_back(batch[n++].command);
    }
    std::vector<Proposal> piece(std::make_move_iterator(batch.begin()),
                                std::make_move_iterator(batch.begin() + static_cast<ptrdiff_t>(n)));
    batch.erase(batch.begin(), batch.begin() + static_cast<ptrdiff_t>(n));
    calls_.call(status.leader, CallKind::Forward, peer::Priority::Bulk, encode_forward(status.term, commands),
                driver_.options().election * 2,
                [this, term = status.term, piece = std::move(piece)](Result<Blob> reply) mutable {
                  on_forwarded(std::move(piece), term, std::move(reply));
                });
  }
}

void ProposalSender::on_forwarded(std::vector<Proposal> batch, raft::Term term, Result<Blob> reply) {
  if (!reply) {
    const bool sent = reply.error().code == Code::Unknown;
    if (sent && planted(Bug::DuplicateForward)) {
      driver_.loop().call_at(driver_.loop().now() + driver_.options().heartbeat,
                             [this, batch = std::move(batch)]() mutable { propose(std::move(batch)); });
      return;
    }
    if (sent) return report_unanswered(std::move(batch), term);
    return refuse(std::move(batch), std::move(reply.error()));
  }
  auto accepted = decode_accepted(reply->view());
  if (accepted) return outcomes_.post(&ProposalOutcomes::appended, requests_of(batch), *accepted);
  if (accepted.error().code == Code::Corrupt) return report_unanswered(std::move(batch), term);
  refuse(std::move(batch), std::move(accepted.error()));
}

void ProposalSender::refuse(std::vector<Proposal> proposals, Error why) {
  ++order_epoch_;
  outcomes_.post(&ProposalOutcomes::refused, std::move(proposals), std::move(why));
}

void ProposalSender::report_unanswered(std::vector<Proposal> proposals, raft::Term term) {
  ++order_epoch_;
  outcomes_.post(&ProposalOutcomes::unanswered, std::move(proposals), term);
  log_end_.unanswered(term);
}

}  // namespace witan::node
