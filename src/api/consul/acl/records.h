// The parts that the tokens, policies and roles of Consul's API share: look-ups, links, and their JSON.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/consul/acl/endpoints.h"

namespace witan::api::consul {

// The two built-in policies, which have no record.
std::vector<auth::Policy> builtin_policies();
// Both also find the built-in policies. The results are without `rules`.
std::optional<auth::Policy> policy_with_id(const auth::Tables& tables, std::string_view id);

// As in Consul, these three ignore the case of a name. But several stored names may differ only in case, and each of
// these is then found only by its own spelling. So is the role root.
std::optional<auth::Policy> policy_with_name(const auth::Tables& tables, std::string_view name);
const auth::Role* role_with_name(const auth::Tables& tables, std::string_view name);
const auth::LoginRecord* method_with_name(const auth::Tables& tables, std::string_view name);

// Null if there is none.
const auth::Role* role_with_id(const auth::Tables& tables, std::string_view id);
// Whether the role has permissions on keys, or a user. Consul's API shows neither.
bool is_used_by_etcd(const auth::Tables& tables, const auth::Role& role);

// The id of the record that a PUT creates or replaces. `exists`: a record has the id in the path. Error: NotFound.
Result<std::string> id_for_put(const AclCall& call, std::string_view noun, bool exists);

// Errors of the following functions: Invalid.
// `noun` is "Policy" or "Role".
Result<> check_record_name(std::string_view noun, std::string_view name, size_t most);
// The field `id_field` must be empty for a new record, and may repeat the argument otherwise.
Result<> check_record_id(const AclCall& call, const wire::Json& in, std::string_view id_field);
Result<auth::Identity> make_identity(const AclCall& call, std::string_view noun, std::string name,
                                     wire::Texts datacenters);
// Reads the fields Policies, TemplatedPolicies, ServiceIdentities and NodeIdentities.
Result<auth::Links> read_links(const AclCall& call, const wire::Json& in);
// True if the list is not empty and lacks the datacenter of this cluster.
bool excludes_this_cluster(const AclCall& call, const wire::Texts& datacenters);

// Omits the links to deleted policies.
void write_links(wire::JsonWriter& out, const auth::Tables& tables, const auth::Links& links);
// Adds the fields Hash, CreateIndex and ModifyIndex, and closes the object.
std::string finish_record(wire::JsonWriter& out, uint32_t created, uint32_t modified);

}  // namespace witan::api::consul
