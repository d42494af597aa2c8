// The data that a secondary datacenter copies from the primary one, and the steps that make its own data equal. No I/O.
#pragma once

#include <cstdint>
#include <string_view>

#include "api/consul/reply.h"
#include "core/auth/tables.h"

namespace witan::api::consul {

// Earlier releases would copy a role without links, and never delete it.
enum class SharedRoles : uint8_t { WithLinks, All };
// Returns the policies, the roles and the global tokens. Users, grants and settings stay in their cluster.
auth::Tables shared_tables(const auth::Tables& tables, SharedRoles roles = SharedRoles::WithLinks);
// Removes the fields that a datacenter below store::kFeatureOfLogins cannot read, so that it still learns of deletions.
void omit_logins(auth::Tables& shared);

// Each of these functions adds one bounded step to `change`, and returns false if nothing is left to do.

// A step from `own` towards the shared tables of the primary datacenter. Deleted tokens go first. All other differences
// are one step if they fit, so that no token has a mix of old and new rights. While access control is off in `own`,
// tokens get hashed secrets, because everybody can take a backup.
bool plan_table_step(const auth::Tables& own, const auth::Tables& primary, std::string_view datacenter,
                     auth::Change& change);
// Hashes the secrets of the global tokens, if access control is off.
bool plan_hashing_step(const auth::Tables& own, auth::Change& change);
// Removes the global tokens. The anonymous token stays, because its rules may deny.
bool plan_revocation_step(const auth::Tables& own, auth::Change& change);

// Has the trust domain of the primary datacenter from which this one has copied. An operator may delete the key.
inline constexpr std::string_view kPrimaryKey = "/witan/primary";

// Keeps a primary datacenter that has lost its data from erasing the copy. Error: Refused, with the next steps.
Result<> check_lineage(const View& view, const wire::TextMap& primary);

// True for the roots and the config entries.
bool is_shared_key(std::string_view key);
// The same as plan_table_step() for these keys. `primary` maps keys to values.
bool plan_key_step(Draft& draft, const wire::TextMap& primary);

}  // namespace witan::api::consul
