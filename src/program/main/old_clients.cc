#include "program/main/old_clients.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/store/feature_level.h"
#include "core/store/store.h"
#include "foundation/wire/json.h"

namespace witan::server {
namespace {

// The old cluster may have run on after the end of the archive. The new revision is round, so that copies of one
// archive which end at different moments give the same cluster.
int64_t bump_above_archive(const store::Store& restored, const std::vector<store::Revision>& archive_ends,
                           bool can_jump) {
  int64_t highest = 0;
  for (const store::Revision end : archive_ends) {
    // The jump passes the revisions that came from the clock. A bump would put the cluster ahead of the clock, and the
    // jump of a second attempt would then be too short.
    if (end < store::kFirstClockRevision || !can_jump) highest = std::max(highest, end.value);
  }
  // Rounding down and adding two steps leaves at least one whole step above the archive.
  return std::max<int64_t>((highest / store::kSafeBump + 2) * store::kSafeBump - restored.revision().value, 1);
}

void plan_revision(const store::Store& restored, const SessionFlags& flags,
                   const std::vector<store::Revision>& archive_ends, OldClientPlan& plan) {
  const store::Revision highest = archive_ends.empty() ? restored.revision() : std::ranges::max(archive_ends);
  if (plan.revision_bump != 0) {
    const store::Revision bumped = restored.revision() + plan.revision_bump;
    // Half of the safe distance, so that the documented billion passes although it counts from an earlier target.
    if (bumped >= highest + store::kSafeBump / 2) return;
    plan.warnings.push_back(fmt::format(
        "--bump-revision may be too small: the new revision is {}, and the old cluster reached {} or more, so fencing "
        "tokens can repeat. Use --end-sessions without --bump-revision",
        bumped, highest));
  } else if (flags.end_sessions || !archive_ends.empty()) {
    // --end-sessions raises the level of the data itself.
    const bool can_jump = flags.end_sessions || restored.level() >= store::kFeatureOfRestores;
    // Even a bump of 1 records the span of skipped revisions that the jump then widens.
    plan.revision_bump = archive_ends.empty() ? 1 : bump_above_archive(restored, archive_ends, can_jump);
    plan.steps.jump_above = highest;
    if (can_jump) return;
    plan.warnings.push_back(fmt::format(
        "the data has feature level {}. The revision rises further only if all members run before the first write, and "
        "reach level {}. Otherwise a second restore repeats fencing tokens. --end-sessions has no such condition",
        restored.level(), store::kFeatureOfRestores));
  } else {
    plan.warnings.emplace_back(
        "clients that have seen a newer revision may miss changes or get errors: restart them, or restore with "
        "--bump-revision 1000000000 or --end-sessions");
  }
}

void plan_hold(const store::Store& restored, std::optional<Duration> given, OldClientPlan& plan) {
  Duration longest{};
  for (const store::LeaseInfo& lease : restored.leases(std::nullopt, SIZE_MAX)) {
    longest = std::max<Duration>(longest, milliseconds(lease.ttl_ms));
  }
  const Duration hold = given.value_or(std::clamp(longest, kShortestDefaultHold, kLongestDefaultHold));
  plan.steps.hold_ms = hold / milliseconds(1);
  if (longest <= hold) return;
  plan.warnings.push_back(
      fmt::format("a restored lease, session or TTL check lasts {}, so its owner may notice the restore only after "
                  "writes have resumed. If it guards a lock, restart its owner, or raise --hold-writes",
                  wire::duration_text(longest)));
}

}  // namespace

OldClientPlan plan_for_old_clients(const store::Store& restored, int64_t given_bump, const SessionFlags& flags,
                                   const std::vector<store::Revision>& archive_ends) {
  OldClientPlan plan{.revision_bump = given_bump};
  // A state from the time of a hold still has the leases whose owners were told of their end.
  SessionFlags wanted = flags;
  if (const store::RestorePlan& open = restored.restore().plan; open.holds_writes() && !flags.end_sessions) {
    wanted = {.end_sessions = true, .hold_writes = milliseconds(open.hold_ms)};
  }
  plan_revision(restored, wanted, archive_ends, plan);
  if (wanted.end_sessions) {
    plan_hold(restored, wanted.hold_writes, plan);
  } else {
    plan.warnings.emplace_back(
        "a running client may believe that it holds a lock which this state lacks, and a second client can then take "
        "that lock. Stop all clients before the cluster starts, or use --end-sessions");
  }
  return plan;
}

std::string OldClientPlan::text() const {
  std::string out;
  if (steps.owes_jump()) out += "the revision rises further at the first start, above the tokens of earlier restores\n";
  if (steps.holds_writes()) {
    out += fmt::format("the cluster will refuse writes for its first {}, and then end all leases and sessions\n",
                       wire::duration_text(milliseconds(steps.hold_ms)));
  }
  for (const std::string& warning : warnings) out += fmt::format("warning: {}\n", warning);
  return out;
}

}  // namespace witan::server
