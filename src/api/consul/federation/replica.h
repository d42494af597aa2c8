// Replication from the primary datacenter to a secondary one: ACL policies, roles and global tokens, config entries,
// and the root certificates of the mesh. No I/O; the Replicator fetches the data and commits the changes.
//
// The functions compare the primary's data with the secondary's own data. The difference can exceed the size of one
// request, so each call plans one bounded *step*. The caller commits the step, and calls again until nothing is left. A
// *global* token is valid in all datacenters. A *local* token belongs to one datacenter, and is never copied.
#pragma once

#include <cstdint>
#include <string_view>

#include "api/consul/reply.h"
#include "core/auth/tables.h"

namespace witan::api::consul {

// Returns the policies, the roles and the global tokens. Users, grants and settings stay in their cluster.
auth::Tables shared_tables(const auth::Tables& tables);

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

// Stores the mesh's trust domain, a random name that identifies the primary datacenter from which the data was copied.
// Empty: that datacenter has no authority. An operator writes the key to accept the data of a primary datacenter.
inline constexpr std::string_view kPrimaryKey = "/witan/primary";

// Checks that the primary datacenter still has the trust domain of kPrimaryKey, so that a primary datacenter that has
// lost its data cannot erase the copy. Error: Refused, with advice for the operator.
Result<> check_lineage(const View& view, const wire::TextMap& primary);

// Checks that the first copy would delete or replace no policy, role, token or config entry of this datacenter. After
// the first copy, all such records are copies. Error: Refused, with advice for the operator.
Result<> check_first_copy(const View& view, const auth::Tables& own, const auth::Tables& primary_tables,
                          const wire::TextMap& primary_keys);

// True for the roots and the config entries.
bool is_shared_key(std::string_view key);
// The same as plan_table_step() for these keys. `primary` maps keys to values.
bool plan_key_step(Draft& draft, const wire::TextMap& primary);

}  // namespace witan::api::consul
