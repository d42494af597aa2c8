// The one judgement of a member's progress (core G2, G3). It decides whether the member sends its clients away, whether
// it is ready, and whether it may lead. No I/O: ProgressWatch collects the facts. Safety never depends on the result.
//
// Contact proves nothing, because heartbeats pass a path that drops entries, and a member with a hanging disk answers
// them. The evidence is work that waits. Where possible, a member is compared with the others: they are all delayed by
// a large delete or by a shared disk, and then neither a new leader nor a new connection would help.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/node/member_progress.h"
#include "foundation/base/time.h"

namespace witan::node {

// The times of one kind of work. Both are zero while no work waits.
struct WorkWait {
  Duration idle{};  // since work of this kind has last been completed
  Duration age{};   // of the oldest waiting work
};

struct ProgressFacts {
  bool is_sole_voter = false;
  bool leads = false;
  bool has_lost_directory = false;
  Duration leaderless{};
  Duration disk{};        // the age of the unfinished write of the log
  Duration apply{};       // WorkWait::idle of the committed entries
  Duration mute_state{};  // for which the state has not confirmed a message
  WorkWait behind;        // of the entries that another member has applied
  Duration forwarding{};  // WorkWait::idle of the writes, or of the reads and renewals, that were sent to the leader

  Stall stall_before = Stall::None;  // the result of the last judgement
  // The time since `forwarding` has last reached its limit under this leader.
  Duration since_forwarding_stalled = Duration::max();

  // ---- Only on a leader
  WorkWait commit;
  // So many followers have complained about this leader that the others are no quorum.
  bool fails_followers = false;
  // The other voters reach each other, and those whose disks are not slow are a quorum.
  bool others_can_lead = false;

  // The recent times that this member has given way for a cause that a follower does not show, such as its network.
  int recent_retreats = 0;
};

struct ProgressRules {
  Duration election;
  bool leaves_when_slow = true;  // false: a leader that still advances stays (core M14)
};

enum class Retreat : uint8_t {
  None,
  Transfer,  // the followers have the log, so the leader asks one of them to campaign at once
  StepDown,  // the leader's view of its followers is not to be trusted, so they elect by themselves
};

struct Judgement {
  Stall stall = Stall::None;
  bool disk_hangs = false;
  Retreat retreat = Retreat::None;
  std::string_view retreat_reason{};
  bool is_unfit = false;      // as a leader, the member would have to give way at once
  Duration campaign_delay{};  // see raft::DelayCampaigns
};

// Work that has not advanced for this time is stalled. An election after the loss of a leader takes about half as long.
inline Duration idle_limit(Duration election) { return 2 * election; }

Judgement judge_progress(const ProgressFacts& facts, const ProgressRules& rules);

}  // namespace witan::node
