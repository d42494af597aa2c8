#include "core/node/new_history.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/store/feature_level.h"
#include "core/store/store.h"
#include "foundation/base/planted.h"
#include "foundation/wire/json.h"

namespace witan::node {
namespace {

// The old cluster may have run on after the end of the archive. The new revision is round, so that copies of one
// archive which end at different moments give the same cluster.
int64_t bump_above_archive(const store::Store& restored, const std::vector<store::Revision>& archive_ends) {
  int64_t highest = 0;
  for (const store::Revision end : archive_ends) {
    // The jump passes the revisions that came from the clock. A bump would put the cluster ahead of the clock, and the
    // jump of a second attempt would then be too short.
    if (end < store::kFirstClockRevision) highest = std::max(highest, end.value);
  }
  // Rounding down and adding two steps leaves at least one whole step above the archive.
  return std::max<int64_t>((highest / store::kSafeBump + 2) * store::kSafeBump - restored.revision().value, 1);
}

// Plans the jump to the clock, which needs a bump to record the skipped revisions.
void plan_jump(const store::Store& first_state, const std::vector<store::Revision>& archive_ends, HistoryPlan& plan) {
  plan.revision_bump = archive_ends.empty() ? 1 : bump_above_archive(first_state, archive_ends);
  plan.steps.jump_above = archive_ends.empty() ? first_state.revision() : std::ranges::max(archive_ends);
}

// Only an archive shows revisions that the old cluster has reached after the restored state.
Result<> check_given_bump(store::Revision bumped, const std::vector<store::Revision>& archive_ends) {
  if (archive_ends.empty() || bumped > std::ranges::max(archive_ends)) return {};
  return fail(Code::Invalid, fmt::format("--bump-revision would repeat fencing tokens, because it gives the revision "
                                         "{}, and the old cluster has reached {}: raise the number, or remove the flag",
                                         bumped, std::ranges::max(archive_ends)));
}

void plan_hold(const store::Store& first_state, std::optional<Duration> given, HistoryPlan& plan) {
  const Duration longest = milliseconds(first_state.longest_lock_ttl_ms());
  const Duration hold = given.value_or(std::max(longest, kShortestDefaultHold));
  plan.steps.hold_ms = hold / milliseconds(1);
  if (hold >= longest) return;
  plan.warnings.push_back(
      fmt::format("clients have used a TTL of {}, so the holder of a lock may notice its loss only after writes have "
                  "resumed: stop such clients, or raise --hold-writes",
                  wire::duration_text(longest)));
}

}  // namespace

Result<HistoryPlan> plan_new_history(const store::Store& first_state, const HistoryOptions& options,
                                     const std::vector<store::Revision>& archive_ends) {
  if (!options.end_sessions && options.hold_writes) {
    return fail(Code::Invalid, "--hold-writes ends all sessions: remove that flag, or --end-sessions=false");
  }
  HistoryPlan plan{.revision_bump = options.revision_bump};
  if (options.end_sessions && !planted(Bug::PlainRestoreKeepsSessions)) {
    plan_hold(first_state, options.hold_writes, plan);
  } else {
    // A state from the time of a hold still has the leases whose owners were told of their end.
    plan.steps.hold_ms = first_state.restore().plan.hold_ms;
  }
  if (options.revision_bump != 0) {
    TRY(check_given_bump(first_state.revision() + options.revision_bump, archive_ends));
  } else if (plan.steps.holds_writes() || !archive_ends.empty()) {
    plan_jump(first_state, archive_ends, plan);
  }
  return plan;
}

Result<HistoryPlan> plan_bootstrap(const store::Store& empty, const HistoryOptions& options, Bootstrap when) {
  if (planted(Bug::BootstrapRepeatsTokens)) return HistoryPlan();
  HistoryPlan plan = TRY(plan_new_history(empty, options));
  if (options.revision_bump == 0 && !plan.steps.owes_jump()) plan_jump(empty, {}, plan);
  if (when == Bootstrap::OnFirstDay && !options.hold_writes) plan.steps.hold_ms = 0;
  return plan;
}

std::string HistoryPlan::text() const {
  std::string out;
  if (steps.owes_jump()) out += "the revision rises at the first start, above all earlier fencing tokens\n";
  out += steps.holds_writes()
             ? fmt::format("the cluster will reject writes for its first {}, and then end all leases and sessions\n",
                           wire::duration_text(milliseconds(steps.hold_ms)))
             : "leases and sessions continue, and have their full time again from the first start\n";
  for (const std::string& warning : warnings) out += fmt::format("warning: {}\n", warning);
  return out;
}

}  // namespace witan::node
