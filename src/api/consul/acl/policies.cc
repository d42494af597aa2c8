// /v1/acl/policy
#include <utility>

#include <fmt/format.h>

#include "api/consul/acl/records.h"
#include "api/consul/acl/rules.h"
#include "foundation/base/json.h"

namespace witan::api::consul {
namespace {

constexpr size_t kMaxPolicyName = 128;

std::string policy_json(const auth::Policy& policy, bool with_rules) {
  wire::JsonWriter out;
  out.open('{').field("ID", policy.id).field("Name", policy.name).field("Description", policy.description);
  if (with_rules) out.field("Rules", policy.source);
  with_rules ? out.optional("Datacenters", policy.datacenters) : out.nullable("Datacenters", policy.datacenters);
  return finish_record(out, policy.created, policy.modified);
}

Result<> refuse_builtin(std::string_view id) {
  if (id != auth::kManagementPolicy && id != auth::kReadOnlyPolicy) return {};
  return fail(Code::Invalid, "Changing or deleting a builtin policy is not permitted");
}

}  // namespace

Result<Reply> list_policies(const AclCall& call) {
  wire::JsonWriter out;
  out.open('[');
  for (const auth::Policy& policy : builtin_policies()) out.raw(policy_json(policy, false));
  for (const auth::Policy& policy : call.tables.policies) out.raw(policy_json(policy, false));
  return json_reply(out.close(']').take());
}

Result<Reply> get_policy(const AclCall& call) {
  const bool by_name = call.request.target.path.starts_with("/v1/acl/policy/name/");
  const auto policy = (by_name ? policy_with_name : policy_with_id)(call.tables, call.request.argument);
  if (!policy) return fail(Code::NotFound, "Requested policy does not exist: ACL not found");
  return json_reply(policy_json(*policy, true));
}

Result<Reply> put_policy(const AclCall& call, auth::Change& change) {
  const std::string& id = call.request.argument;
  TRY(refuse_builtin(id));
  const auth::Policy* const before = call.tables.policy(id);
  const std::string stored_id = TRY(id_for_put(call, "policy", before != nullptr));
  const wire::JsonDocument document(call.request.body);
  const wire::Json in = document.root();
  auth::Policy policy{.id = stored_id,
                      .name = in["Name"].text(),
                      .description = in["Description"].text(),
                      .source = in["Rules"].text(),
                      .datacenters = in["Datacenters"].texts(),
                      .created = before != nullptr ? before->created : change.next_revision(),
                      .modified = change.next_revision()};
  TRY(check_record_id(call, in, "ID"));
  TRY(document.check());
  TRY(check_record_name("Policy", policy.name, kMaxPolicyName));
  // The look-up also finds a name that differs only in case, which is no duplicate.
  if (const auto other = policy_with_name(call.tables, policy.name);
      other && other->name == policy.name && other->id != policy.id) {
    return fail(Code::Invalid,
                fmt::format("Invalid Policy: A Policy with Name {} already exists", json_string(policy.name)));
  }
  policy.rules = TRY(parse_rules(policy.source));
  policy.elsewhere = excludes_this_cluster(call, policy.datacenters);
  return json_reply(policy_json(change.put.policies.emplace_back(std::move(policy)), true));
}

Result<Reply> delete_policy(const AclCall& call, auth::Change& change) {
  const std::string& id = call.request.argument;
  TRY(refuse_builtin(id));
  if (call.tables.policy(id) == nullptr) return fail(Code::NotFound, "Cannot find policy to delete");
  change.removed_policies.push_back(id);
  return flag_reply(true);
}

}  // namespace witan::api::consul
