// A user of `witan grant` also has a token of Consul, which is a record of its own. An operator who deletes the user or
// takes a role away expects that access to end, so the same change edits the token.
#pragma once

#include <string>

#include "core/auth/tables.h"
#include "core/serving/access/options.h"

namespace witan::api::etcd {

// Null if the user has no such token, or if the token is a copy from the primary datacenter.
const auth::Token* token_of_grant(const AccessOptions& options, const auth::Tables& tables, const auth::User& user);

void take_role_from_token(const auth::Token& token, const std::string& role, auth::Change& change);
// `user` is the record in `change`. If the user has just got the grant's own role back, gives that role to the token
// too. Gives no other role: a global token would get a further role in all datacenters, where the same name may stand
// for other permissions.
void return_role_to_token(const AccessOptions& options, const auth::Tables& tables, const auth::User& user,
                          auth::Change& change);

}  // namespace witan::api::etcd
