#include "core/node/consensus/progress_rules.h"

#include <algorithm>

#include "core/node/member_status.h"
#include "foundation/base/planted.h"

namespace witan::node {
namespace {

// Work that advances may be twice as old as idle work, and still ends before clients give up after seven seconds.
constexpr int kAgeLimitInElections = 4;
// The other voters have room for one election and one more after a split vote. The delay is no longer, because this
// member may have the only log that can win.
constexpr int kCampaignDelayInElections = 3;
// If every leader would fail in the same way, the limits soon exceed the delays, and the elections end.
constexpr int kMostPatienceDoublings = 5;

Stall stall_of(const ProgressFacts& facts, Duration election) {
  const Duration limit = idle_limit(election);
  const bool is_left_behind = facts.behind.idle >= limit;
  const bool lags = facts.behind.age >= kAgeLimitInElections * election;
  if (!facts.is_sole_voter) {
    // The stuck apply comes first, because with it the state cannot end the waiting work. A member without a leader has
    // nobody to compare with. While a snapshot arrives or loads, nothing is applied, but a sound state still answers.
    const Duration stuck = std::max(facts.apply, facts.mute_state);
    if (is_left_behind && stuck >= election) return Stall::Apply;
    if (facts.leaderless >= limit && stuck >= limit) return Stall::Apply;
    if (lags && facts.mute_state >= limit) return Stall::Apply;
    if (facts.leaderless >= limit && !planted(Bug::CutOffMemberKeepsClients)) return Stall::NoLeader;
    // A member with a hanging disk applies entries in bursts, and its clients need longer than a pause to leave.
    if ((is_left_behind || lags || facts.stall_before == Stall::Disk) && facts.disk >= election) {
      return planted(Bug::HangingDiskKeepsClients) ? Stall::None : Stall::Disk;
    }
    if (is_left_behind) return Stall::NoEntries;
    if (lags) return Stall::Lagging;
    // One late answer proves little, and neither does the quiet after the waiting requests have failed.
    if (facts.forwarding >= limit || facts.since_forwarding_stalled < limit) return Stall::NoForwarding;
  }
  return facts.commit.idle >= kStallLimit ? Stall::NoCommit : Stall::None;
}

// Returns why a leader with a working disk and apply should step down; empty if it should stay.
std::string_view reason_to_step_down(const ProgressFacts& facts, const ProgressRules& rules) {
  if (planted(Bug::LeaderJudgedByHeartbeats)) return "";
  const Duration election = rules.election * (1 << std::min(facts.recent_retreats, kMostPatienceDoublings));
  if (facts.commit.idle >= idle_limit(election)) return "its entries reach no quorum, although its heartbeats do";
  if (facts.fails_followers) return "most followers cannot send requests to it, or get no entries from it";
  if (!rules.leaves_when_slow) return "";
  if (facts.commit.age >= kAgeLimitInElections * election) return "its entries reach a quorum far too slowly";
  if (facts.behind.age >= kAgeLimitInElections * election) return "it applies entries far later than its followers";
  return "";
}

}  // namespace

Judgement judge_progress(const ProgressFacts& facts, const ProgressRules& rules) {
  Judgement out{.stall = stall_of(facts, rules.election)};
  // Clients and probes outwait the pauses of a healthy disk. A leader does not, because a transfer costs little.
  out.disk_hangs = facts.has_lost_directory || facts.disk >= kStallLimit || out.stall == Stall::Disk;
  if (facts.is_sole_voter) return out;
  const bool has_stalled_disk = facts.has_lost_directory || facts.disk >= rules.election;
  out.is_unfit = has_stalled_disk || out.stall == Stall::Apply;
  if (out.is_unfit || facts.recent_retreats > 0) out.campaign_delay = kCampaignDelayInElections * rules.election;
  if (!facts.leads || !facts.others_can_lead) return out;
  if (out.is_unfit) {
    out.retreat = Retreat::Transfer;
    out.retreat_reason =
        has_stalled_disk ? "the disk of the log is stalled" : "it does not apply the committed entries";
    return out;
  }
  out.retreat_reason = reason_to_step_down(facts, rules);
  if (!out.retreat_reason.empty()) out.retreat = Retreat::StepDown;
  return out;
}

}  // namespace witan::node
