// Reads the settings of access control in Consul's configuration files.
#pragma once

#include "foundation/wire/json.h"
#include "services/discovery/options.h"

namespace witan::config {

// Merges the block `acl` and the older keys acl_* of `root`. Error: Invalid, for an unknown default policy.
Result<> merge_acl_options(discovery::AclOptions& acl, const wire::Json& root);

}  // namespace witan::config
