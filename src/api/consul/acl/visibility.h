// Visibility: the part of a caller's rights that filters the answer to one request. Most applications differ only in
// what they may write, or in other services than the requested one, so they can share one encoded answer.
#pragma once

#include <string>

#include "api/consul/routes.h"

namespace witan::api::consul {

// Returns a text that is equal only for callers who get the same body from this view. The text is empty if the rights
// hide nothing. Requires that the guard of the route has admitted the caller; `request.clearance` is ignored.
std::string visibility_of(const Request& request, const Clearance& clearance, const View& view);

}  // namespace witan::api::consul
