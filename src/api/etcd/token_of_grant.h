// A user of `witan grant` also has a token of Consul, which is a record of its own. An operator who deletes the user or
// takes a role away expects that access to end, so the same change edits the token. So does a new password.
#pragma once

#include <string>
#include <vector>

#include "core/auth/tables.h"
#include "core/serving/access/access_control.h"

namespace witan::api::etcd {

// The user's token, and the one that a renewal has kept. Omits the copies from the primary datacenter.
std::vector<const auth::Token*> tokens_of_grant(const AccessOptions& options, const auth::Tables& tables,
                                                const auth::User& user);

// In these functions, `user` is the record in `change`.
// Ends all credentials that a renewal has kept.
void revoke_previous_credentials(const AccessOptions& options, const auth::Tables& tables, auth::User& user,
                                 auth::Change& change);
// Ends the user's token. A token with new ids, whose secret no client knows, takes over the links, because these give
// the user its rights in Consul's API. Error: Invalid, if only the primary datacenter can end the token.
Result<> replace_token(AccessControl& access, const auth::Tables& tables, auth::User& user, auth::Change& change);

void take_role_from_token(const auth::Token& token, const std::string& role, auth::Change& change);
// `user` is the record in `change`. If the user has just got the grant's own role back, gives that role to the token
// too. Gives no other role: a global token would get a further role in all datacenters, where the same name may stand
// for other permissions.
void return_role_to_token(const AccessOptions& options, const auth::Tables& tables, const auth::User& user,
                          auth::Change& change);

}  // namespace witan::api::etcd
