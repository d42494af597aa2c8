// The roles that a secondary datacenter has copied. A role is identified by its id, but users and tokens refer to its
// name. So they must change together with each rename and deletion in the primary datacenter. No I/O.
#pragma once

#include <string_view>

#include "core/auth/tables.h"

namespace witan::api::consul {

// Only the primary datacenter gives links to a role. A role without links was made here, by etcd's API.
inline bool is_copied(const auth::Role& role) { return role.links != auth::Links(); }
// The only link of a copied role that is empty in the primary datacenter. No policy has this id.
inline constexpr std::string_view kCopiedRoleMark = "copied";

// Returns the change after which each copied role has its name of the primary datacenter, the deleted ones are gone,
// and no user or token refers to the name of a role that is yet to be copied.
//
// Permissions of etcd belong to this datacenter. So a role with such permissions that must release its name becomes
// the role NAME-local-N, with its users and tokens and without links.
auth::Change plan_role_moves(const auth::Tables& own, const auth::Tables& primary);

}  // namespace witan::api::consul
