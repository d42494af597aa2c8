// Tells a prepared query that has no instances from a query that could not ask all of its datacenters.
#pragma once

#include <string>
#include <string_view>

#include "foundation/wire/http1_client.h"

namespace witan::wire {

// In the answer of a query without instances: the datacenters that have not answered, separated by commas.
inline constexpr std::string_view kUnreachableHeader = "x-witan-unreachable";
// Follows the name of a datacenter that has denied the query. Its last known instances must not stay in use, so
// has_missed_datacenter() is false for it.
inline constexpr std::string_view kDeniedMark = " (denied)";

// Whether the answer says nothing about `datacenter`, so that the last known instances of that datacenter stay in use.
inline bool has_missed_datacenter(const Http1Answer& answer, const std::string& datacenter) {
  const std::string names(answer.header(kUnreachableHeader));
  return !names.empty() && (',' + names + ',').contains(',' + datacenter + ',');
}

}  // namespace witan::wire
