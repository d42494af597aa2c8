// GrantState: all that `witan grant` needs to know about the cluster. It is read once, before any decision.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "foundation/http/consul_client.h"
#include "program/cli/access/auth_calls.h"

namespace witan::cli {

struct StoredToken {
  std::string accessor;
  std::string grant{};     // by wire::grant_of_token(); empty: none
  bool is_linked = false;  // the user of that grant names this token, and so has its rules
  bool is_local = false;
  std::vector<std::string> roles{};
  bool has_policy = false;  // the one of ConsulState
  std::string own_rules{};  // of a local token
  std::string json{};
};

struct StoredPolicy {
  std::string id{};  // empty: the policy does not exist
  std::string rules{};
  std::string description{};
  std::vector<std::string> datacenters{};
};

struct ConsulState {
  std::string datacenter;
  std::string primary;
  std::vector<StoredToken> tokens{};
  StoredPolicy policy{};  // with the grant's name
  std::vector<std::string> roles_with_policy{};
  std::vector<std::string> roles_with_rules{};  // the roles of GrantState that link policies or identities
};

struct GrantState {
  // The roles by user. Has the other users only if `roles` is not empty.
  std::map<std::string, std::vector<std::string>> users{};
  std::map<std::string, std::vector<KeyGrant>> roles{};  // only NAME and NAME@DATACENTER, if they exist
  IssueState issued{};                                   // of the user with the grant's name
  std::optional<ConsulState> consul{};                   // none: the context has no address of Consul's API
};

// The role of a local grant. Tokens link roles by name, so the global token of a namesake would get a role `name`.
inline std::string local_role_of(const std::string& name, const ConsulState& consul) {
  return name + '@' + consul.datacenter;
}

// Blocks. `consul` may be null.
Result<GrantState> read_grant_state(const AuthCalls& calls, const http::ConsulClient* consul, const std::string& name);

}  // namespace witan::cli
