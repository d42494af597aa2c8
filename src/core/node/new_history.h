// Plans the start of a new history: a bootstrap, a restore, a recovery or an import (core B5 to B7). No I/O.
//
// Clients outlive the history that they know. They remember its revisions as fencing tokens, and they count on its
// locks until their leases end. So a new history begins above all earlier revisions, and holds writes until those
// leases must have ended. Store::begin_cluster() and RestoreSteps carry the plan out.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/store/restore_record.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::store {
class Store;
}

namespace witan::node {

// A client may have taken its first lease after the backup, and the common clients use up to a minute.
inline constexpr Duration kShortestDefaultHold = seconds(60);

struct HistoryOptions {
  // False is for a planned move, which loses no write. The history then continues with its leases and its revision.
  bool end_sessions = true;
  std::optional<Duration> hold_writes{};  // none: the longest TTL that the state remembers
  int64_t revision_bump = 0;              // not 0: adds this number to the revision, in place of the jump to the clock
};

struct HistoryPlan {
  // The notes and the warnings, as complete lines.
  std::string text() const;

  int64_t revision_bump = 0;  // the arguments of Store::begin_cluster()
  store::RestorePlan steps;
  std::vector<std::string> warnings;  // about the risks of the options that the operator has chosen
};

// `archive_ends` has the last revision of each history of an archive, and is empty for any other source.
// Error: Invalid if the options contradict each other, or if the bump is known to repeat revisions.
Result<HistoryPlan> plan_new_history(const store::Store& first_state, const HistoryOptions& options,
                                     const std::vector<store::Revision>& archive_ends = {});

// The same for the empty state of a bootstrap. Only a late bootstrap holds writes by default, because a cluster on the
// day of `witan init` is most likely the first one, and its operator is waiting for it.
enum class Bootstrap : uint8_t { OnFirstDay, Late };
Result<HistoryPlan> plan_bootstrap(const store::Store& empty, const HistoryOptions& options, Bootstrap when);

}  // namespace witan::node
