// Applies the GuardedLists to the two forms in which a member lists the instances of a service.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "api/agent/guarded_lists.h"

namespace witan::agent {

struct GuardedAnswer {
  std::string json;  // without the facts, and with the kept instances
  size_t kept = 0;
};

struct ListAnswer {
  const std::string& key;
  std::string_view service;
  std::string_view json;
  std::string_view rights_header{};  // the value of api::consul::kRightsHeader
};

// Both functions return none for an answer without the facts, or one that is unreadable.
// For /v1/health/service and /v1/catalog/service.
std::optional<GuardedAnswer> guard_http_list(GuardedLists& lists, const ListAnswer& answer);
// For the text of a dns::Part.
std::optional<GuardedAnswer> guard_dns_part(GuardedLists& lists, const ListAnswer& answer);

}  // namespace witan::agent
