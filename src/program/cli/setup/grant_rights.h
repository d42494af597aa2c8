// GrantedRights: the rights behind the flags of `witan grant`. docs/operate/contexts.md has the table.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "program/cli/access/auth_calls.h"
#include "program/cli/subcommand.h"

namespace witan::cli {

inline constexpr std::string_view kRuleOfAdmin = "acl = \"write\"\n";

struct GrantedRights {
  bool empty() const { return keys.empty() && rules.empty() && roles.empty() && !has_own_sessions; }

  std::vector<KeyGrant> keys{};      // for all APIs; a range may occur twice
  std::set<std::string> rules{};     // lines of a policy, for Consul's API
  std::vector<std::string> roles{};  // built-in roles
  bool has_own_sessions = false;     // needs rule_of_own_sessions(), whose role only the plan knows
};

// The rule that lets a grant control the sessions that it has created (services/discovery/session_owner.h).
std::string rule_of_own_sessions(const std::string& role);

// Such a name is valid for a user, a role, a policy, a node and a file, and needs no escapes in the registry's keys.
// Error of both functions: Invalid.
Result<> check_granted_name(const std::string& name);
Result<GrantedRights> rights_of_flags(const Arguments& arguments);

}  // namespace witan::cli
