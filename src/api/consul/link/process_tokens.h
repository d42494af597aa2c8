// The tokens that a member or an agent uses itself, and that /v1/agent/token replaces.
#pragma once

#include <string>
#include <string_view>

#include "services/discovery/options.h"

namespace witan::api::consul {

struct ProcessToken {
  std::string_view name;
  std::string_view old_name;  // before Consul 1.4.3
  std::string discovery::AclOptions::* value;
};

inline constexpr ProcessToken kProcessTokens[] = {
    {"default", "acl_token", &discovery::AclOptions::default_token},
    {"agent", "acl_agent_token", &discovery::AclOptions::agent_token},
    {"replication", "acl_replication_token", &discovery::AclOptions::replication_token},
    {"dns", "", &discovery::AclOptions::dns_token},
    {"config_file_service_registration", "", &discovery::AclOptions::registration_token},
};

// Null for an unknown name.
inline const ProcessToken* find_process_token(std::string_view name) {
  if (name.empty()) return nullptr;
  for (const ProcessToken& token : kProcessTokens) {
    if (name == token.name || name == token.old_name) return &token;
  }
  return nullptr;
}

}  // namespace witan::api::consul
