// /v1/acl/role. The roles are also those of etcd's API, whose grants stay as they are.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "api/consul/acl/records.h"
#include "api/consul/federation/copied_roles.h"
#include "foundation/base/json.h"

namespace witan::api::consul {
namespace {

constexpr size_t kMaxRoleName = 256;

// True if the role's permissions of etcd cover all KV entries.
bool reads_all_entries(const AclCall& call, const auth::Role& role) {
  const std::string root = call.options.kv_root.value_or(registry::Settings().kv_root);
  const auth::Rights rights = auth::Rights::compile(role.grants, {}, false);
  return role.name != auth::kRoot &&
         rights.allows(auth::Resource::Key, auth::Verb::Read, auth::Names{root, auth::end_of_prefix(root)});
}

std::string role_json(const auth::Tables& tables, const auth::Role& role, bool marks_as_reader = false) {
  wire::JsonWriter out;
  out.open('{').field("ID", role.id).field("Name", role.name).field("Description", role.description);
  write_links(out, tables, role.links);
  out.optional("ReadsAllEntries", marks_as_reader);
  return finish_record(out, role.created, role.modified);
}

// An empty `successor` removes the role from the records.
template <class Record>
void relink(const std::vector<Record>& records, const auth::Role& role, const std::string& successor,
            std::vector<Record>& changed) {
  for (const Record& record : records) {
    if (std::ranges::count(record.roles, role.name) == 0) continue;
    std::vector<std::string>& roles = changed.emplace_back(record).roles;
    std::erase(roles, role.name);
    if (!successor.empty() && std::ranges::count(roles, successor) == 0) roles.push_back(successor);
    std::ranges::sort(roles);
  }
}

Result<> replace_role(const AclCall& call, const auth::Role& role, const std::string& successor, auth::Change& change) {
  if (role.name == auth::kRoot) return fail(Code::Invalid, "Renaming or deleting the role root is not permitted");
  change.removed_roles.push_back(role.name);
  relink(call.tables.users, role, successor, change.put.users);
  relink(call.tables.tokens, role, successor, change.put.tokens);
  return {};
}

}  // namespace

Result<Reply> list_roles(const AclCall& call) {
  const std::string_view policy = call.request.target.get("policy");
  const bool only_of_etcd = call.request.target.has("used-by-etcd");  // for `witan import consul`
  wire::JsonWriter out;
  out.open('[');
  for (const auth::Role& role : call.tables.roles) {
    if (only_of_etcd && !is_used_by_etcd(call.tables, role)) continue;
    if (policy.empty() || std::ranges::count(role.links.policies, policy) > 0)
      out.raw(role_json(call.tables, role, only_of_etcd && reads_all_entries(call, role)));
  }
  return json_reply(out.close(']').take());
}

Result<Reply> get_role(const AclCall& call) {
  const std::string& wanted = call.request.argument;
  const bool by_name = call.request.target.path.starts_with("/v1/acl/role/name/");
  const auth::Role* const role = by_name ? role_with_name(call.tables, wanted) : role_with_id(call.tables, wanted);
  if (role == nullptr) return fail(Code::NotFound, "Requested role does not exist: ACL not found");
  return json_reply(role_json(call.tables, *role));
}

Result<Reply> put_role(const AclCall& call, auth::Change& change) {
  const auth::Role* const before = role_with_id(call.tables, call.request.argument);
  const std::string id = TRY(id_for_put(call, "role", before != nullptr));
  const wire::JsonDocument document(call.request.body);
  const wire::Json in = document.root();
  auth::Role role = before != nullptr ? *before : auth::Role{.id = id, .created = change.next_revision()};
  role.name = in["Name"].text();
  role.description = in["Description"].text();
  role.links = TRY(read_links(call, in));
  // Secondary datacenters copy a role of this API also while the role is empty.
  if (!is_copied(role) && (before == nullptr || is_copied(*before))) role.links.policies.emplace_back(kCopiedRoleMark);
  role.modified = change.next_revision();
  TRY(check_record_id(call, in, "ID"));
  TRY(document.check());
  if (before == nullptr || before->name != role.name) {
    TRY(check_record_name("Role", role.name, kMaxRoleName));
    if (role.name == auth::kRoot || call.tables.role(role.name) != nullptr) {
      return fail(Code::Invalid,
                  fmt::format("Invalid Role: A Role with Name {} already exists", json_string(role.name)));
    }
    if (before != nullptr) TRY(replace_role(call, *before, role.name, change));
  }
  return json_reply(role_json(call.tables, change.put.roles.emplace_back(std::move(role))));
}

Result<Reply> delete_role(const AclCall& call, auth::Change& change) {
  const auth::Role* const role = role_with_id(call.tables, call.request.argument);
  if (role == nullptr) return fail(Code::NotFound, "Cannot find role to delete");
  TRY(replace_role(call, *role, "", change));
  return flag_reply(true);
}

}  // namespace witan::api::consul
