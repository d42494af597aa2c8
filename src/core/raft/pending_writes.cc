#include "core/raft/pending_writes.h"

#include <algorithm>

namespace witan::raft {

PersistId PendingWrites::begin(Term term, MemberId vote, Index last) {
  const PersistId id{.number = ++last_number_, .term = term, .last = last};
  writes_.push_back({.id = id, .durable = last, .vote = vote});
  return id;
}

void PendingWrites::cut_after(Index last) {
  for (Write& write : writes_) write.durable = std::min(write.durable, last);
}

std::optional<Index> PendingWrites::complete(const PersistId& id) {
  const auto done = std::ranges::find(writes_, id, &Write::id);
  if (done == writes_.end()) return std::nullopt;
  const Index durable = done->durable;
  term_ = done->id.term;
  vote_ = done->vote;
  writes_.erase(writes_.begin(), done + 1);
  return durable;
}

}  // namespace witan::raft
