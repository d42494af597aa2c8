#include "core/node/consensus/follower_watch.h"

namespace witan::node {

void FollowerWatch::observe(Instant now, std::span<const raft::Progress> followers, raft::Index last) {
  // A long gap between two calls means that the leader itself was paused, and could not receive answers. The gap counts
  // as at most half the tolerance, so that one pause cannot use up the tolerance of a healthy follower.
  const Duration passed = std::min(now - observed_, tolerance_ / 2);
  observed_ = now;
  const auto extend_or_reset = [passed](Duration& span, bool holds) {
    span = holds ? span + passed : Duration::zero();
  };
  std::erase_if(followers_, [&](const auto& known) {
    return std::ranges::count(followers, known.first, &raft::Progress::id) == 0;
  });
  for (const raft::Progress& progress : followers) {
    // A new follower starts with its tolerance used up, so that it is not steady before it has reached a target.
    const auto [place, is_new] = followers_.try_emplace(progress.id, Follower{progress, last, tolerance_, {}});
    if (is_new) continue;
    Follower& follower = place->second;
    FollowerHealth& health = follower.health;
    const bool has_answered = progress.round != follower.progress.round;
    const bool has_acknowledged = progress.match != follower.progress.match;
    // The match index cannot move while a snapshot is transferred, so that time is no failure.
    const bool has_pending_entries = progress.match < last && !progress.snapshotting;
    extend_or_reset(health.silent, !has_answered);
    extend_or_reset(health.unacknowledged, has_pending_entries && !has_acknowledged);
    extend_or_reset(follower.behind_target, progress.match < follower.target);
    extend_or_reset(health.steady, health.silent < tolerance_ && follower.behind_target < tolerance_);
    if (progress.match >= follower.target) follower.target = last;
    follower.progress = progress;
  }
}

FollowerHealth FollowerWatch::of(MemberId id) const {
  const auto found = followers_.find(id);
  return found == followers_.end() ? FollowerHealth() : found->second.health;
}

}  // namespace witan::node
