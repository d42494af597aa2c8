// check_open_read(): applies the ACL of a znode to the read of one KV entry while access control is off (core C6).
#pragma once

#include <string_view>

#include <fmt/format.h>

#include "foundation/base/result.h"
#include "services/discovery/clearance.h"

namespace witan::api::consul {

// `key` includes the KV root. With access control, the guard of the route has checked the ACL already. The store
// checks all writes. Error: Refused, as a denial.
inline Result<> check_open_read(const discovery::Clearance& clearance, const discovery::View& view,
                                std::string_view key) {
  if (clearance.enforced() || discovery::EntryFilter(clearance, view).shows(key)) return {};
  return fail(Code::Refused, fmt::format("{}: the ACL of a znode protects this key", discovery::kDenied));
}

}  // namespace witan::api::consul
