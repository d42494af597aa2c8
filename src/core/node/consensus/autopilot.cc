#include "core/node/consensus/autopilot.h"

#include <fmt/format.h>
#include <algorithm>
#include <string>
#include <utility>
#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::node {

namespace {

// For how many election timeouts a member must have been steady before it gets a vote or the leadership. One timeout
// would prove nothing, because a member that has just stopped counts as steady for that long.
constexpr int kSteadyForVote = 2;
constexpr int kSteadyForLead = 10;

// Transfers back off exponentially, because each transfer interrupts writes, and a preferred member may fail again and
// again. The wait grows to 640 election timeouts, and an hour without a transfer resets the wait.
constexpr int kMostDoublings = 6;
constexpr Duration kBackoffResetAfter = seconds(3600);

Duration distance_to(MemberId follower, const raft::Raft& leader) {
  const std::vector<raft::Progress> followers = leader.progress();
  const auto found = std::ranges::find(followers, follower, &raft::Progress::id);
  return found == followers.end() ? Duration::max() : found->distance;
}

}  // namespace

void Autopilot::run() {
  const RaftDriver& driver = parts_.driver;
  const raft::Configuration& configuration = driver.raft().configuration();
  if (is_busy_ || driver.loop().now() < next_run_ || !driver.status().ready_to_serve) return;
  const bool is_reconfiguring = configuration.joint || !driver.raft().configuration_committed();
  if (is_reconfiguring || !configuration.is_voter(driver.self())) return;
  next_run_ = driver.loop().now() + driver.options().election / 2;

  std::vector<MemberState> members;
  for (const raft::Member& member : configuration.members) {
    const FollowerHealth health = member.id == driver.self() ? FollowerHealth() : parts_.followers.of(member.id);
    members.push_back({member.id, configuration.is_voter(member.id), record_of(member), health});
  }
  if (const std::optional<Promotion> promotion = choose_promotion(members)) return promote(*promotion);
  prefer_leader(members);
}

bool Autopilot::has_caught_up(const MemberState& learner) const {
  return learner.health.steady >= kSteadyForVote * parts_.driver.options().election ||
         planted(Bug::LaggingSparePromoted);
}

std::optional<Autopilot::Promotion> Autopilot::choose_promotion(const std::vector<MemberState>& members) const {
  std::vector<Promotion> possible;
  for (const MemberState& learner : members) {
    const MemberWishes& wishes = learner.record.wishes;
    if (learner.votes || !has_caught_up(learner)) continue;
    if (wishes.vote == MemberWishes::Vote::ByOperator) continue;
    const Duration limit = replacement_limit(wishes.replace_after_ms, parts_.driver.options().election);
    // A learner with the name of a voter can take only that voter's place.
    const auto namesake = std::ranges::find_if(
        members, [&](const MemberState& member) { return member.votes && member.record.name == learner.record.name; });
    if (learner.record.has_cluster_file && namesake != members.end()) {
      // Only silence counts here, so that a second server with the same name cannot displace a running voter.
      if (namesake->health.silent >= limit || planted(Bug::LiveMemberReplaced))
        possible.push_back({&learner, &*namesake});
      continue;
    }
    if (wishes.vote == MemberWishes::Vote::WhenCaughtUp) possible.push_back({&learner, nullptr});
    if (wishes.vote != MemberWishes::Vote::AsSpare) continue;
    for (const MemberState& voter : members) {
      if (voter.votes && voter.health.failed() >= limit) possible.push_back({&learner, &voter});
    }
  }
  if (possible.empty()) return std::nullopt;
  return std::ranges::max(possible, {}, [](const Promotion& one) {
    const bool replaces = one.replaced != nullptr;
    return std::pair(replaces, replaces && one.replaced->record.wishes.zone == one.learner->record.wishes.zone);
  });
}

// The health may be outdated, so MembershipServer demands fresh answers from the learner and from a quorum of the old
// and the new configuration (core M5b). A replacement is one joint change, so the number of voters stays the same.
void Autopilot::promote(Promotion promotion) {
  CHECK(!is_busy_);
  CHECK(!promotion.learner->votes);
  const MemberRecord& learner = promotion.learner->record;
  ReplaceMembers change{
      .joining = {{learner.number, learner.peer_urls, learner.zookeeper, false, learner.election_port}},
      .leaving = {},
      .expected_version = parts_.driver.raft().configuration().version,
      .needs_ready_joiners = true};
  std::string text = fmt::format("{} has caught up and becomes a voter", learner.name);
  if (const MemberState* const replaced = promotion.replaced) {
    change.leaving.push_back(replaced->record.number);
    text = fmt::format("the {} {} replaces {} ({}), which has failed for {} s",
                       learner.name == replaced->record.name ? "new member" : "spare", learner.name,
                       replaced->record.name, replaced->id, replaced->health.failed() / seconds(1));
  }
  is_busy_ = true;
  parts_.membership.change(std::move(change), [this, text](const Result<ChangeAnswer>& answer) {
    is_busy_ = false;
    if (answer && *answer) parts_.log.info("{}", text);
  });
}

void Autopilot::prefer_leader(const std::vector<MemberState>& members) {
  const Instant now = parts_.driver.loop().now();
  if (now - last_transfer_ > kBackoffResetAfter) transfers_ = 0;
  // `wait` is both the pause after the last transfer and the time for which the next leader must have been steady.
  const Duration wait = (kSteadyForLead << std::min(transfers_, kMostDoublings)) * parts_.driver.options().election;
  if (transfers_ > 0 && now - last_transfer_ < wait) return;

  const PaceWatch& pace = parts_.pace;
  const bool is_slow = parts_.leaves_when_slow && pace.is_slow_alone();
  const auto priority_of = [](const MemberState& member) { return member.record.wishes.leader_priority; };
  const uint32_t own_priority = priority_of(*std::ranges::find(members, parts_.driver.self(), &MemberState::id));
  const auto merit = [&](const MemberState& member) {
    return std::pair(priority_of(member), -distance_to(member.id, parts_.driver.raft()));
  };
  const MemberState* best = nullptr;
  for (const MemberState& member : members) {
    // A preferred member that is slow would give the leadership back.
    const bool is_preferred =
        priority_of(member) > own_priority && !(parts_.leaves_when_slow && pace.is_much_slower(member.id));
    const bool is_better = is_slow ? pace.is_quick(member.id) : is_preferred;
    if (!is_better || !member.votes || member.health.steady < wait || parts_.progress.avoids_leading(member.id))
      continue;
    if (best == nullptr || merit(member) > merit(*best)) best = &member;
  }
  if (best == nullptr) return;
  if (is_slow) {
    parts_.log.warn(
        "transferring the leadership to {}, because this member alone is slow: it waits {} ms for a processor, and {} "
        "ms for a write",
        best->record.name, pace.own().processor_us / 1000, pace.own().disk_us / 1000);
  } else {
    parts_.log.info("transferring the leadership to {}, which has a higher --leader-priority", best->record.name);
  }
  ++transfers_;
  last_transfer_ = now;
  is_busy_ = true;
  parts_.transfer.transfer(best->id, [this](const Result<>& /*moved*/) { is_busy_ = false; });
}

}  // namespace witan::node
