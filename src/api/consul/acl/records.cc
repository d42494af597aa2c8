#include "api/consul/acl/records.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/match.h>
#include <fmt/format.h>

#include "api/consul/acl/templates.h"
#include "foundation/base/digest.h"
#include "foundation/base/json.h"
#include "services/discovery/rows.h"

namespace witan::api::consul {
namespace {

constexpr size_t kMaxIdentityName = 256;

auth::Policy builtin_policy(std::string_view id, std::string name, std::string_view level, std::string description) {
  auth::Policy policy{.id = std::string(id),
                      .name = std::move(name),
                      .description = std::move(description),
                      .created = 1,
                      .modified = 1};
  for (const std::string_view resource : {"acl", "operator"})
    policy.source += fmt::format("{} = \"{}\"\n", resource, level);
  for (const std::string_view resource : {"agent", "event", "key", "node", "query", "session"}) {
    policy.source += fmt::format("{}_prefix \"\" {{\n  policy = \"{}\"\n}}\n", resource, level);
  }
  policy.source += fmt::format("service_prefix \"\" {{\n  policy = \"{0}\"\n  intentions = \"{0}\"\n}}\n", level);
  return policy;
}

std::optional<auth::Policy> policy_with(const auth::Tables& tables, std::string auth::Policy::* field,
                                        std::string_view value) {
  if (const auto found = std::ranges::find(tables.policies, value, field); found != tables.policies.end()) {
    return auth::Policy{found->id,          found->name,      found->description, found->source,  {},
                        found->datacenters, found->elsewhere, found->created,     found->modified};
  }
  const std::vector<auth::Policy> builtin = builtin_policies();
  const auto found = std::ranges::find(builtin, value, field);
  return found == builtin.end() ? std::nullopt : std::optional(*found);
}

// Null unless exactly one record has the name in any case.
template <class Record>
const Record* only_namesake(const std::vector<Record>& records, std::string Record::* field, std::string_view name) {
  const auto fits = [&](const Record& one) { return absl::EqualsIgnoreCase(one.*field, {name.data(), name.size()}); };
  return std::ranges::count_if(records, fits) == 1 ? &*std::ranges::find_if(records, fits) : nullptr;
}

}  // namespace

Result<auth::Identity> make_identity(const AclCall& call, std::string_view noun, std::string name,
                                     wire::Texts datacenters) {
  if (name.empty())
    return fail(Code::Invalid,
                fmt::format("{} identity has an invalid name. The name, variable or claim is missing", noun));
  const auto is_plain = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.'; };
  if (name.size() > kMaxIdentityName || !std::ranges::all_of(name, is_plain)) {
    return fail(Code::Invalid,
                fmt::format("{} identity has an invalid name. Only letters, digits, '-', '_' and '.' are "
                            "allowed",
                            noun));
  }
  const bool elsewhere = excludes_this_cluster(call, datacenters);
  return auth::Identity{std::move(name), std::move(datacenters), elsewhere};
}

std::vector<auth::Policy> builtin_policies() {
  return {builtin_policy(auth::kManagementPolicy, "global-management", "write", "Built-in policy with all rights"),
          builtin_policy(auth::kReadOnlyPolicy, "builtin/global-read-only", "read",
                         "Built-in policy that reads all of Consul's data")};
}

std::optional<auth::Policy> policy_with_id(const auth::Tables& tables, std::string_view id) {
  return policy_with(tables, &auth::Policy::id, id);
}

std::optional<auth::Policy> policy_with_name(const auth::Tables& tables, std::string_view name) {
  if (auto exact = policy_with(tables, &auth::Policy::name, name)) return exact;
  if (const auth::Policy* const similar = only_namesake(tables.policies, &auth::Policy::name, name))
    return policy_with_id(tables, similar->id);
  return policy_with({}, &auth::Policy::name, absl::AsciiStrToLower(std::string(name)));
}

const auth::Role* role_with_name(const auth::Tables& tables, std::string_view name) {
  if (const auth::Role* const exact = tables.role(name)) return exact;
  const auth::Role* const similar = only_namesake(tables.roles, &auth::Role::name, name);
  return similar != nullptr && similar->name != auth::kRoot ? similar : nullptr;
}

const auth::LoginRecord* method_with_name(const auth::Tables& tables, std::string_view name) {
  const auth::LoginRecord* const exact = tables.method(name);
  return exact != nullptr ? exact : only_namesake(tables.methods, &auth::LoginRecord::id, name);
}

bool is_used_by_etcd(const auth::Tables& tables, const auth::Role& role) {
  const auto has_role = [&](const auth::User& user) { return std::ranges::count(user.roles, role.name) > 0; };
  return !role.grants.empty() || std::ranges::any_of(tables.users, has_role);
}

const auth::Role* role_with_id(const auth::Tables& tables, std::string_view id) {
  const auto found = std::ranges::find(tables.roles, id, &auth::Role::id);
  return id.empty() || found == tables.roles.end() ? nullptr : &*found;
}

Result<> check_record_name(std::string_view noun, std::string_view name, size_t most) {
  const auto is_plain = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; };
  if (name.empty()) return fail(Code::Invalid, fmt::format("Invalid {}: no Name is set", noun));
  if (name.size() <= most && std::ranges::all_of(name, is_plain)) return {};
  return fail(Code::Invalid, fmt::format("Invalid {}: invalid Name. Only alphanumeric characters, '-' and '_' are "
                                         "allowed, and at most {} of them",
                                         noun, most));
}

Result<std::string> id_for_put(const AclCall& call, std::string_view noun, bool exists) {
  const std::string& id = call.request.argument;
  if (id.empty()) return call.access.new_id();
  if (exists || (is_import(call.request) && discovery::is_uuid(id))) return id;
  return fail(Code::NotFound, fmt::format("Cannot find {} to update", noun));
}

Result<> check_record_id(const AclCall& call, const wire::Json& in, std::string_view id_field) {
  const std::string id = in[id_field].text();
  if (id.empty() || id == call.request.argument) return {};
  return fail(Code::Invalid, call.request.argument.empty()
                                 ? fmt::format("Cannot specify the {} when creating a new record", id_field)
                                 : fmt::format("{} in URL and payload do not match", id_field));
}

bool excludes_this_cluster(const AclCall& call, const wire::Texts& datacenters) {
  return !datacenters.empty() && std::ranges::count(datacenters, call.options.datacenter) == 0;
}

Result<auth::Links> read_links(const AclCall& call, const wire::Json& in) {
  auth::Links links;
  for (const wire::Json one : in["TemplatedPolicies"].items()) {
    auth::TemplateLink link = TRY(read_template_link(call, one));
    if (std::ranges::count(links.templates, link) == 0) links.templates.push_back(std::move(link));
  }
  for (const wire::Json link : in["Policies"].items()) {
    const std::string id = link["ID"].text();
    const std::string name = link["Name"].text();
    const auto policy = id.empty() ? policy_with_name(call.tables, name) : policy_with_id(call.tables, id);
    if (!policy) {
      return fail(Code::Invalid, id.empty() ? fmt::format("No such ACL policy with name {:.200}", json_string(name))
                                            : fmt::format("No such ACL policy with ID {:.200}", json_string(id)));
    }
    if (std::ranges::count(links.policies, policy->id) == 0) links.policies.push_back(policy->id);
  }
  for (const wire::Json one : in["ServiceIdentities"].items()) {
    links.services.push_back(
        TRY(make_identity(call, "Service", one["ServiceName"].text(), one["Datacenters"].texts())));
  }
  for (const wire::Json one : in["NodeIdentities"].items()) {
    const std::string datacenter = one["Datacenter"].text();
    if (datacenter.empty()) return fail(Code::Invalid, "Node identity is missing the datacenter field");
    links.nodes.push_back(TRY(make_identity(call, "Node", one["NodeName"].text(), {datacenter})));
  }
  return links;
}

void write_links(wire::JsonWriter& out, const auth::Tables& tables, const auth::Links& links) {
  wire::JsonWriter list;
  const auto add_list = [&](std::string_view name) {
    if (const std::string items = list.take(); !items.empty()) out.key(name).raw('[' + items + ']');
  };
  for (const std::string& id : links.policies) {
    const auth::Policy* const stored = tables.policy(id);
    const std::string name = stored != nullptr ? stored->name : policy_with_id({}, id).value_or(auth::Policy()).name;
    if (!name.empty()) list.open('{').field("ID", id).field("Name", name).close('}');
  }
  add_list("Policies");
  for (const auth::Identity& one : links.services) {
    list.open('{').field("ServiceName", one.name).optional("Datacenters", one.datacenters).close('}');
  }
  add_list("ServiceIdentities");
  for (const auth::Identity& one : links.nodes) {
    list.open('{').field("NodeName", one.name);
    list.field("Datacenter", one.datacenters.empty() ? "" : one.datacenters.front()).close('}');
  }
  add_list("NodeIdentities");
  for (const auth::TemplateLink& link : links.templates) {
    list.open('{').field("TemplateName", link.name);
    if (!link.subject.name.empty())
      list.key("TemplateVariables").open('{').field(spelling_of(link), link.subject.name).close('}');
    list.optional("Datacenters", link.subject.datacenters).close('}');
  }
  add_list("TemplatedPolicies");
}

// The hash changes with each change of the record, and is the same in lists.
std::string finish_record(wire::JsonWriter& out, uint32_t created, uint32_t modified) {
  const auto digest = sha1(fmt::format("{}-{}", created, modified));
  out.field("Hash", absl::Base64Escape(std::string(digest.begin(), digest.end())));
  return out.field("CreateIndex", created).field("ModifyIndex", modified).close('}').take();
}

}  // namespace witan::api::consul
