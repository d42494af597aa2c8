// The errors by which a member reports its own progress (core G2), to probes and in MemberStatus::errors.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/node/member_progress.h"
#include "services/status/cluster_status.h"

namespace witan::health {

// A stall is reported as these two texts and its reason. `witan status` replaces the first one by the member's name.
inline constexpr std::string_view kThisMember = "this member";
inline constexpr std::string_view kNoProgress = " makes no progress: ";

inline std::string stall_error(node::Stall stall) {
  return std::string(kThisMember).append(kNoProgress).append(node::text_of(stall).reason);
}

inline std::string alarm_error(uint64_t member, std::string_view kind) {
  return std::string(kAlarmOfMember).append(std::to_string(member)).append(kAlarmKind).append(kind);
}

// A missing leader is left out, because each protocol has its own text for that.
inline std::vector<std::string> errors_of(const node::MemberProgress& progress) {
  using enum node::Stall;
  std::vector<std::string> errors;
  if (progress.has_lost_directory) errors.emplace_back(kDirectoryLost);
  if (progress.disk_hangs) errors.emplace_back(kDiskHangs);
  if (progress.stall != None && progress.stall != NoLeader && progress.stall != Disk) {
    errors.push_back(stall_error(progress.stall));
  }
  return errors;
}

}  // namespace witan::health
