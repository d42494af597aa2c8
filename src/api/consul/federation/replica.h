// The data that a secondary datacenter copies from the primary one, and the steps that make its own data equal. No I/O.
#pragma once

#include <string>
#include <string_view>

#include "api/consul/reply.h"
#include "auth/tables.h"

namespace witan::api::consul {

// Returns the policies, the roles with links, and the global tokens. Users, grants and settings stay in their cluster.
auth::Tables shared_tables(const auth::Tables& tables);

// Adds one bounded step from `own` towards the shared tables of the primary datacenter to `change`. Returns false if
// nothing differs. Policies come first, because a rule may deny.
bool plan_table_step(const auth::Tables& own, const auth::Tables& primary, std::string_view datacenter,
                     auth::Change& change);

// Has the trust domain of the primary datacenter from which this one has copied. An operator may delete the key.
inline constexpr std::string_view kPrimaryKey = "/witan/primary";

// Keeps a primary datacenter that has lost its data from erasing the copy. Error: Refused, with the next steps.
Result<> check_lineage(const View& view, const wire::TextMap& primary);

// True for the roots and the config entries.
bool is_shared_key(std::string_view key);
// The same as plan_table_step() for these keys. `primary` maps keys to values.
bool plan_key_step(Draft& draft, const wire::TextMap& primary);

}  // namespace witan::api::consul
