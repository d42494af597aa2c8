// plan_for_old_clients(): decides what `witan restore` and `witan recover` do for the clients that remember the old
// cluster (core B5 to B7), and warns of the risks that the chosen flags leave.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/store/restore_record.h"
#include "foundation/base/time.h"

namespace witan::store {
class Store;
}

namespace witan::server {

// The bounds of the default hold. Leases that were granted after the backup are unknown, and the common clients use up
// to a minute. A lease of more than five minutes rarely guards a lock; Kubernetes keeps events for an hour.
inline constexpr Duration kShortestDefaultHold = seconds(60);
inline constexpr Duration kLongestDefaultHold = seconds(300);

struct SessionFlags {
  bool end_sessions = false;
  std::optional<Duration> hold_writes{};  // only with end_sessions
};

struct OldClientPlan {
  // The notes and the warnings, as complete lines.
  std::string text() const;

  int64_t revision_bump = 0;  // the arguments of Store::begin_cluster()
  store::RestorePlan steps;
  std::vector<std::string> warnings;
};

// `given_bump` is --bump-revision, or 0. `archive_ends` has the last revision of each history of an archive, and is
// empty for any other source.
OldClientPlan plan_for_old_clients(const store::Store& restored, int64_t given_bump, const SessionFlags& flags,
                                   const std::vector<store::Revision>& archive_ends);

}  // namespace witan::server
