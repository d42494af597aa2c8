#include "core/node/state/lease_ends.h"

namespace witan::node {

void LeaseEnds::hold(store::LeaseId lease, ClientId client, Function<void(Outcome)> done, Done answer) {
  End& end = ends_[lease];
  end.deadline = loop_.now() + patience_;
  end.answers.push_back({.client = client, .done = std::move(done), .answer = std::move(answer)});
}

void LeaseEnds::answer_ended(const store::Store& store) {
  for (auto it = ends_.begin(); it != ends_.end();) {
    if (store.is_ending(it->first)) {
      ++it;
      continue;
    }
    for (HeldAnswer& held : it->second.answers) {
      held.answer.reply.revision = store.revision();  // not older than the changes that were delivered meanwhile
      subscribers_.deliver(held.client, ProposalReply{std::move(held.done), std::move(held.answer)});
    }
    it = ends_.erase(it);
  }
}

void LeaseEnds::cleaned_up(const store::Store& store, store::LeaseId lease, bool success) {
  // A cleanup that failed when it was applied would fail again while the alarm is active.
  constexpr Duration kAfterFailure = seconds(10);
  if (!success && store.is_ending(lease)) next_cleanup_ = loop_.now() + kAfterFailure;
  if (const auto end = ends_.find(lease); success && end != ends_.end()) end->second.deadline = loop_.now() + patience_;
  answer_ended(store);
}

size_t LeaseEnds::fail(Unknown::Why why, Instant until) {
  size_t failed = 0;
  for (auto it = ends_.begin(); it != ends_.end();) {
    if (it->second.deadline > until) {
      ++it;
      continue;
    }
    for (HeldAnswer& held : it->second.answers) {
      subscribers_.deliver(held.client, ProposalReply{std::move(held.done), Unknown{why}});
      ++failed;
    }
    it = ends_.erase(it);
  }
  return failed;
}

// One cleanup at a time, so that writes of clients are applied in between. The state contains the ending leases, so a
// new leader continues where its predecessor stopped.
void LeaseEnds::propose_cleanup(const store::Store& store) {
  if (proposed_ || loop_.now() < next_cleanup_) return;
  const auto lease = store.next_ending(last_lease_);
  if (!lease) return;
  proposed_ = true;
  last_lease_ = *lease;
  propose_(store::LeaseCleanup{*lease}, [this](bool appended) {
    if (!appended) proposed_ = false;  // the next call tries again
  });
}

}  // namespace witan::node
