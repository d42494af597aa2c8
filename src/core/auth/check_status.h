// The right to read the status of health checks. A program that discovers one service must read the keys of all checks
// on that service's nodes, because the key of a check does not name its service. The values also have the output and
// the target of each check. So such a program gets the right to read the key kCheckStatusRight, which never exists.
// etcd's API then answers its reads of checks with only their status (api/etcd/check_status.h).
#pragma once

#include <string_view>

#include "core/auth/rights.h"

namespace witan::auth {

inline constexpr std::string_view kCheckStatusRight = "/witan/check-status";
inline constexpr std::string_view kCheckKeys = "/witan/checks/";
// An API adds this principal to a read whose checks it will reduce to their status. No logged command has it, and all
// other reads of checks need the right on their keys.
inline constexpr std::string_view kCheckStatusReader = "check-status:";

// True if all of `names` are keys of checks, and `rights` allow to read their status.
inline bool may_read_check_status(const Rights& rights, const Names& names) {
  if (!names.begin.starts_with(kCheckKeys)) return false;
  const bool stays_inside = names.single || (!names.end.empty() && names.end <= end_of_prefix(kCheckKeys));
  return stays_inside && rights.allows(Resource::Key, Verb::Read, kCheckStatusRight);
}

}  // namespace witan::auth
