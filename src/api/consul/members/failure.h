// The check by which the leader takes a silent member out of the service `consul`.
#pragma once

#include <string_view>

#include "services/discovery/view.h"

namespace witan::api::consul {

// The id of the check, on the node of the member. The check exists only while the member is silent.
inline constexpr std::string_view kFailureCheck = "_server_health";

inline bool has_failed(const discovery::View& view, std::string_view member_name) {
  return view.catalog().check(member_name, kFailureCheck) != nullptr;
}

}  // namespace witan::api::consul
