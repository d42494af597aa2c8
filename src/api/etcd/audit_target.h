// The target of a request in the audit log: its keys, names or ids, and never a value or a password.
#pragma once

#include <string>
#include <string_view>

#include "api/etcd/service.h"

namespace witan::api::etcd {

struct AuditTarget {
  std::string text;
  bool only_reads = false;  // the method can change something, but this request does not
};

// `message` is the first request of the call. A malformed request has an empty target.
AuditTarget audit_target_of(const Method& method, std::string_view message);

}  // namespace witan::api::etcd
