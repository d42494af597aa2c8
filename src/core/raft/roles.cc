#include "core/raft/roles.h"

#include <algorithm>

namespace witan::raft {

void Votes::record(MemberId from, bool granted) {
  if (!of(from)) cast.emplace_back(from, granted);
}

std::optional<bool> Votes::of(MemberId id) const {
  const auto at = std::ranges::find(cast, id, &std::pair<MemberId, bool>::first);
  return at == cast.end() ? std::nullopt : std::optional(at->second);
}

Peer* LeaderRole::find(MemberId id) {
  const auto at = std::ranges::lower_bound(peers, id, {}, &Peer::id);
  return at != peers.end() && at->id == id ? &*at : nullptr;
}

}  // namespace witan::raft
