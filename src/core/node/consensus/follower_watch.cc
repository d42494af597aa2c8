#include "core/node/consensus/follower_watch.h"

namespace witan::node {

void FollowerWatch::observe(Instant now, std::span<const raft::Progress> followers, raft::Index last) {
  const Duration passed = std::min(now - observed_, tolerance_ / 2);
  observed_ = now;
  const auto lasts = [passed](Duration& span, bool holds) { span = holds ? span + passed : Duration::zero(); };
  std::erase_if(followers_, [&](const auto& known) {
    return std::ranges::count(followers, known.first, &raft::Progress::id) == 0;
  });
  for (const raft::Progress& progress : followers) {
    // A member is not steady before it has reached a goal.
    const auto [place, is_new] = followers_.try_emplace(progress.id, Follower{progress, last, tolerance_, {}});
    if (is_new) continue;
    Follower& follower = place->second;
    FollowerHealth& health = follower.health;
    lasts(health.silent, progress.round == follower.progress.round);
    lasts(health.unacknowledged,
          progress.match == follower.progress.match && progress.match < last && !progress.snapshotting);
    lasts(follower.behind_goal, progress.match < follower.goal);
    lasts(health.steady, health.silent < tolerance_ && follower.behind_goal < tolerance_);
    if (progress.match >= follower.goal) follower.goal = last;
    follower.progress = progress;
  }
}

FollowerHealth FollowerWatch::of(MemberId id) const {
  const auto found = followers_.find(id);
  return found == followers_.end() ? FollowerHealth() : found->second.health;
}

}  // namespace witan::node
