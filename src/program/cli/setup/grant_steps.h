// apply_grant(): carries out a GrantPlan. It decides nothing, and reads nothing.
#pragma once

#include <string>

#include "program/cli/setup/grant_plan.h"

namespace witan::cli {

struct GrantedCredentials {
  std::string password;       // these two: empty unless the plan makes a context
  std::string token;          // the secret
  std::string credential_id;  // for certificates; empty if the cluster has only etcd's calls for users
};

// Blocks. `state` is the one of the plan, and `consul` is null if that state has no part for Consul.
Result<GrantedCredentials> apply_grant(const AuthCalls& calls, const http::ConsulClient* consul,
                                       const std::string& name, const GrantState& state, const GrantPlan& plan);

}  // namespace witan::cli
