// Consul's ACL records in the format "pretty" of `consul acl`.
#pragma once

#include <cstdint>
#include <string>

#include "foundation/wire/json.h"

namespace witan::cli {

enum class AclKind : uint8_t { Token, Policy, Role, Method, Binding };

struct AclLayout {
  bool meta = false;     // with the hash and the indexes
  bool in_list = false;  // without secrets and rules
};

// Returns complete lines.
std::string acl_text(AclKind kind, const wire::Json& object, AclLayout layout);

}  // namespace witan::cli
