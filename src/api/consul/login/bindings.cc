#include "api/consul/login/bindings.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <fmt/format.h>
#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>
#include "api/consul/acl/records.h"
#include "api/consul/acl/templates.h"
#include "foundation/base/json.h"
#include "foundation/base/text.h"
#include "services/discovery/filter.h"

namespace witan::api::consul {

namespace {

constexpr size_t kMaxBoundName = 256;

// The claims under the names that the method gives them.
struct MappedClaims {
  wire::TextMap variables;  // "value.NAME"; a missing claim is empty
  std::string json;         // for selectors; a missing claim is omitted
};

Result<std::string> scalar_of_claim(const wire::Json& value, const std::string& claim) {
  if (value.is_list() || value.is_object())
    return fail(Code::Invalid, fmt::format("the claim {} is no text or number", json_string(claim)));
  return value.is_text() ? value.text() : value.encoded();
}

Result<MappedClaims> map_claims(const AuthMethod& method, std::string_view claims) {
  const wire::JsonDocument document(claims);
  MappedClaims mapped;
  wire::JsonWriter out;
  out.open('{').key("value").open('{');
  for (const auto& [claim, name] : method.value_mappings) {
    std::string& variable = mapped.variables["value." + name];
    const std::optional<wire::Json> value = find_claim(document.root(), claim);
    if (!value) continue;
    variable = TRY(scalar_of_claim(*value, claim));
    out.field(name, variable);
  }
  out.close('}').key("list").open('{');
  for (const auto& [claim, name] : method.list_mappings) {
    const std::optional<wire::Json> value = find_claim(document.root(), claim);
    if (!value) continue;
    out.key(name).open('[');
    for (const wire::Json item : value->is_list() ? value->items() : std::vector{*value}) {
      const std::string text = TRY(scalar_of_claim(item, claim));
      if (!text.empty()) out.value(text);  // as in Consul
    }
    out.close(']');
  }
  mapped.json = out.close('}').close('}').take();
  return mapped;
}

// As in Consul, the values are inserted in lower case.
Result<std::string> fill_bind_name(std::string_view text, const wire::TextMap& variables) {
  std::string out;
  while (text.contains("${") && out.size() <= kMaxBoundName) {
    const size_t begin = text.find("${");
    const size_t end = text.find('}', begin);
    const auto variable = variables.find(std::string(trimmed(text.substr(begin + 2, end - begin - 2))));
    if (end == std::string_view::npos || variable == variables.end()) {
      return fail(Code::Invalid, "a variable has the form ${value.NAME}, with a NAME of the method's ClaimMappings");
    }
    out.append(text.substr(0, begin)).append(absl::AsciiStrToLower(variable->second));
    text.remove_prefix(end + 1);
  }
  return out.append(text);
}

template <class T>
void add_bound(std::vector<T>& list, T item) {
  if (std::ranges::count(list, item) == 0) list.push_back(std::move(item));
}

// A role or policy that does not exist gives nothing. Neither does the role root, because Consul lacks that role, so a
// rule from Consul does not expect the claim "root" to give rights. A built-in policy must be named by the
// rule itself, because the holder of a JWT can often choose a claim such as the name of a project.
Result<> bind_rule(const AclCall& call, const BindingRule& rule, const wire::TextMap& variables, auth::Token& token) {
  if (rule.type == "templated-policy") {
    const std::string variable = TRY(fill_bind_name(rule.variable, variables));
    auth::TemplateLink link = TRY(link_template(call, rule.name, variable, {}));
    keep_spelling(link, rule.spelling);
    add_bound(token.links.templates, std::move(link));
    return {};
  }
  const std::string name = TRY(fill_bind_name(rule.name, variables));
  if (rule.type == "service") {
    add_bound(token.links.services, TRY(make_identity(call, "Service", name, {})));
  } else if (rule.type == "node") {
    add_bound(token.links.nodes, TRY(make_identity(call, "Node", name, {call.options.datacenter})));
  } else if (rule.type == "role") {
    TRY(check_record_name("Role", name, kMaxBoundName));
    const auth::Role* const role = role_with_name(call.tables, name);
    if (role != nullptr && role->name != auth::kRoot) add_bound(token.roles, role->name);
  } else if (rule.type == "policy") {
    TRY(check_record_name("Policy", name, kMaxBoundName));
    const std::optional<auth::Policy> policy = policy_with_name(call.tables, name);
    const bool is_built_in = policy && (policy->id == auth::kManagementPolicy || policy->id == auth::kReadOnlyPolicy);
    if (policy && !(is_built_in && rule.name.contains("${"))) add_bound(token.links.policies, policy->id);
  } else {
    return fail(Code::Invalid, "BindType is service, node, role, policy or templated-policy");
  }
  return {};
}

bool is_mapped(const wire::Texts& selector, const AuthMethod& method) {
  if (selector.front() != "value" && selector.front() != "list") return false;
  const wire::TextMap& mappings = selector.front() == "value" ? method.value_mappings : method.list_mappings;
  return selector.size() == 1 || std::ranges::count(mappings, selector[1], &wire::TextMap::value_type::second) > 0;
}

// A name without a mapping is an error, because a negated match on it would select every login.
Result<bool> selects(const BindingRule& rule, const AuthMethod& method, const MappedClaims& claims) {
  const discovery::Filter filter = TRY(discovery::Filter::parse(rule.selector));
  for (const wire::Texts& selector : filter.selectors()) {
    if (is_mapped(selector, method)) continue;
    return fail(Code::Invalid, fmt::format("the Selector names {:.100}, but the auth method maps no such claim",
                                           json_string(absl::StrJoin(selector, "."))));
  }
  return filter.matches(claims.json);
}

}  // namespace

BindingRule read_binding_rule(const wire::Json& in) {
  return {in["Description"].text(), in["Selector"].text(),         in["BindType"].text(),
          in["BindName"].text(),    in["BindVars"]["Name"].text(), spelling_in(in["BindVars"])};
}

void write_binding_rule(wire::JsonWriter& out, const BindingRule& rule) {
  out.field("Description", rule.description).field("Selector", rule.selector);
  out.field("BindType", rule.type).field("BindName", rule.name);
  if (!rule.variable.empty()) out.key("BindVars").open('{').field(rule.spelling, rule.variable).close('}');
}

Result<> check_binding_rule(const AclCall& call, const BindingRule& rule, const AuthMethod& method) {
  MappedClaims sample = TRY(map_claims(method, "{}"));
  for (auto& [name, value] : sample.variables) value = "x";
  TRY(selects(rule, method, sample));
  auth::Token unused;
  return bind_rule(call, rule, sample.variables, unused);
}

Result<auth::Token> bind_claims(const AclCall& call, const AuthMethod& method, std::string_view claims) {
  const MappedClaims mapped = TRY(map_claims(method, claims));
  auth::Token token;
  for (const auth::LoginRecord& record : call.tables.bindings) {
    if (record.method != method.name) continue;
    const BindingRule rule = read_binding_rule(wire::JsonDocument(record.definition).root());
    if (selects(rule, method, mapped).value_or(false)) TRY(bind_rule(call, rule, mapped.variables, token));
  }
  if (token.roles.empty() && token.links == auth::Links()) {
    return fail(Code::Refused, fmt::format("{}: no binding rule gives rights to this token", discovery::kDenied));
  }
  std::ranges::sort(token.roles);
  return token;
}

}  // namespace witan::api::consul
