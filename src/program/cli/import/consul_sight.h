// The rights of an import's token. Consul leaves out of a list what the token may not read, and reports no error.
#pragma once

#include <string_view>

#include "program/cli/import/consul_copy.h"

namespace witan::cli {

// Returns whether the cluster has ACLs. `flag` names the token in errors.
// Error: Refused, unless the token has global-management, also through a role, and no denial that hides a record.
Result<bool> prove_full_sight(const ConsulClient& client, std::string_view flag);
// The same for a Witan that is reached by a context, whose caller may also be a user, or a token with `acl = "write"`.
Result<bool> prove_administrator(const ConsulClient& witan);

// Requires that the cluster has ACLs.
Result<bool> denies_by_default(const ConsulClient& client);

}  // namespace witan::cli
