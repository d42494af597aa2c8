// The check by which the leader takes a silent member out of the service `consul`.
#pragma once

#include <string_view>

#include "services/discovery/service_health.h"
#include "services/discovery/view.h"

namespace witan::api::consul {

using discovery::kFailureCheck;

inline bool has_failed(const discovery::View& view, std::string_view member_name) {
  return view.catalog().check(member_name, kFailureCheck) != nullptr;
}

}  // namespace witan::api::consul
