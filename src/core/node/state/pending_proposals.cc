#include "core/node/state/pending_proposals.h"

#include <algorithm>
#include <utility>

namespace witan::node {

uint64_t PendingProposals::add(PendingProposal proposal, Instant deadline) {
  const uint64_t request = first_ + slots_.size();
  if (proposal.ticket != 0) tickets_.emplace(std::pair(proposal.client, proposal.ticket), request);
  slots_.push_back(Slot{deadline, std::move(proposal)});
  ++size_;
  return request;
}

PendingProposals::PendingProposal* PendingProposals::find(uint64_t request) {
  if (request < first_ || request - first_ >= slots_.size()) return nullptr;
  auto& proposal = slots_[request - first_].proposal;
  return proposal ? &*proposal : nullptr;
}

PendingProposals::PendingProposal* PendingProposals::find(ClientId client, ProposalTicket ticket) {
  const auto request = tickets_.find(std::pair(client, ticket));
  return request == tickets_.end() ? nullptr : find(request->second);
}

std::optional<PendingProposals::PendingProposal> PendingProposals::take(uint64_t request) {
  if (find(request) == nullptr) return std::nullopt;
  std::optional<PendingProposal> out = std::exchange(slots_[request - first_].proposal, std::nullopt);
  if (out->ticket != 0) tickets_.erase(std::pair(out->client, out->ticket));
  --size_;
  trim();
  return out;
}

std::vector<uint64_t> PendingProposals::ordered() const {
  std::vector<uint64_t> out;
  for (size_t i = 0; i < slots_.size(); ++i) {
    if (slots_[i].proposal && slots_[i].proposal->ordered) out.push_back(first_ + i);
  }
  return out;
}

void PendingProposals::trim() {
  while (!slots_.empty() && !slots_.front().proposal) {
    slots_.pop_front();
    ++first_;
  }
}

void PendingProposals::hold(Proposal proposal) {
  if (PendingProposal* const pending = find(proposal.request)) {
    pending->maybe_appended = false;
    pending->maybe_in_snapshot = false;
    held_.push_back(std::move(proposal));
  }
}

std::vector<uint64_t> PendingProposals::take_abandoned() {
  std::vector<uint64_t> abandoned;
  for (Proposal& proposal : std::exchange(held_, {})) {
    const PendingProposal* const pending = find(proposal.request);
    if (pending == nullptr) continue;  // its deadline has passed
    if (pending->requester.may_have_left()) {
      abandoned.push_back(proposal.request);
    } else {
      held_.push_back(std::move(proposal));
    }
  }
  return abandoned;
}

std::vector<Proposal> PendingProposals::take_held() {
  std::vector<Proposal> out = std::exchange(held_, {});
  std::erase_if(out, [this](const Proposal& proposal) {
    PendingProposal* const pending = find(proposal.request);
    if (pending != nullptr) pending->maybe_appended = true;
    return pending == nullptr;
  });
  return out;
}

void PendingProposals::appended(std::vector<uint64_t> requests, const raft::Accepted& where) {
  appended_.emplace(where.first, Appended{where, std::move(requests)});
}

void PendingProposals::unanswered(Proposal proposal, raft::Term term) {
  unanswered_.push_back({term, std::move(proposal), {}});
}

void PendingProposals::log_ends(raft::Term term, raft::Index last, raft::Index committed) {
  for (Unanswered& item : unanswered_) {
    if (item.term == term && !item.last) item.last = last;
  }
  hold_missing(committed);
}

void PendingProposals::hold_missing(raft::Index committed) {
  next_end_.reset();
  std::erase_if(unanswered_, [&](Unanswered& item) {
    if (!item.last) return false;
    if (*item.last > committed) {
      next_end_ = std::min(next_end_.value_or(*item.last), *item.last);
      return false;
    }
    hold(std::move(item.proposal));
    return true;
  });
}

// Terms never decrease along the log (thesis 3.5), so all committed entries of an earlier term are before the first
// entry of a later term.
void PendingProposals::end_earlier_terms(std::vector<uint64_t>& replaced) {
  for (auto it = appended_.begin(); it != appended_.end();) {
    if (it->second.where.term >= term_) {
      ++it;
      continue;
    }
    for (const uint64_t request : it->second.requests) {
      if (find(request) != nullptr) replaced.push_back(request);
    }
    it = appended_.erase(it);
  }
  std::erase_if(unanswered_, [this](Unanswered& item) {
    if (item.term >= term_) return false;
    hold(std::move(item.proposal));
    return true;
  });
}

void PendingProposals::committed(raft::Index index, raft::Term term, std::vector<uint64_t>& replaced) {
  if (term > term_) {
    term_ = term;
    end_earlier_terms(replaced);
  }
  for (auto it = appended_.begin(); it != appended_.end() && it->first <= index;) {
    const Appended& batch = it->second;
    const uint64_t at = index - batch.where.first;
    if (at < batch.requests.size() && batch.where.term != term && find(batch.requests[at]) != nullptr) {
      replaced.push_back(batch.requests[at]);
    }
    it = index >= batch.where.last ? appended_.erase(it) : std::next(it);
  }
  if (next_end_ && index >= *next_end_) hold_missing(index);
}

void PendingProposals::snapshot_installed(raft::Index index, std::vector<uint64_t>& unknown) {
  for (auto it = appended_.begin(); it != appended_.end() && it->first <= index;) {
    const Appended& batch = it->second;
    for (size_t i = 0; i < batch.requests.size() && batch.where.first + i <= index; ++i) {
      if (find(batch.requests[i]) != nullptr) unknown.push_back(batch.requests[i]);
    }
    it = index >= batch.where.last ? appended_.erase(it) : std::next(it);
  }
  for (const Unanswered& item : std::exchange(unanswered_, {})) {
    if (find(item.proposal.request) != nullptr) unknown.push_back(item.proposal.request);
  }
  for (Slot& slot : slots_) {
    if (slot.proposal && slot.proposal->maybe_appended) slot.proposal->maybe_in_snapshot = true;
  }
}

std::optional<uint64_t> PendingProposals::expired(Instant now) const {
  if (slots_.empty() || slots_.front().deadline > now) return std::nullopt;
  return first_;
}

std::optional<uint64_t> PendingProposals::oldest() const {
  if (slots_.empty()) return std::nullopt;
  return first_;
}

}  // namespace witan::node
