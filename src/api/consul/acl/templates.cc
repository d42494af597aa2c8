#include "api/consul/acl/templates.h"

#include <absl/strings/str_replace.h>
#include <fmt/format.h>
#include <algorithm>
#include <utility>
#include <vector>
#include "api/consul/acl/records.h"
#include "api/consul/acl/rules.h"
#include "foundation/base/json.h"
#include "foundation/wire/granted_token.h"

namespace witan::api::consul {

namespace {

constexpr const char* kTemplateVariable = "{{.Name}}";

struct PolicyTemplate {
  std::string_view name;
  std::string_view description;
  std::string rules;

  bool has_variable() const { return rules.contains(kTemplateVariable); }
  std::string filled(const std::string& variable) const {
    return absl::StrReplaceAll(rules, {{kTemplateVariable, variable}});
  }
};

std::vector<PolicyTemplate> policy_templates() {
  const auto all = [](std::string_view resource, std::string_view level = "read") {
    return fmt::format("{}_prefix \"\" {{ policy = \"{}\" }}\n", resource, level);
  };
  const auto own = [](std::string_view resource, std::string_view suffix = "") {
    return fmt::format("{} \"{}{}\" {{ policy = \"write\" }}\n", resource, kTemplateVariable, suffix);
  };
  const std::string catalog = all("node") + all("service");
  const std::string nomad = all("agent") + all("node") + all("service", "write");
  return {{"builtin/api-gateway", "Registers one gateway, and reads the catalog.", own("service") + catalog},
          {"builtin/dns", "Reads what DNS answers.", catalog + all("query")},
          {"builtin/node", "Registers one node, and reads all services.", own("node") + all("service")},
          {"builtin/nomad-client", "Registers any service, and reads all KV entries.", nomad + all("key")},
          {"builtin/nomad-server", "Registers any service, and manages tokens.", nomad + "acl = \"write\"\n"},
          {"builtin/service", "Registers one service with its sidecar, and reads the catalog.",
           own("service") + own("service", "-sidecar-proxy") + catalog}};
}

Result<PolicyTemplate> template_named(std::string_view name) {
  for (PolicyTemplate& one : policy_templates()) {
    if (one.name == name) return std::move(one);
  }
  return fail(Code::Invalid, fmt::format("Invalid templated policy Name: {:.100}", json_string(name)));
}

std::string template_json(const PolicyTemplate& one) {
  constexpr std::string_view kSchema =
      R"({"type":"object","required":["name"],"properties":{"name":{"type":"string"}}})";
  wire::JsonWriter out;
  out.open('{').field("TemplateName", one.name).field("Schema", one.has_variable() ? kSchema : "");
  return out.field("Template", one.rules).field("Description", one.description).close('}').take();
}

}  // namespace

// The name of an identity has no character that could end a string in the rules.
Result<auth::TemplateLink> link_template(const AclCall& call, std::string_view name, std::string variable,
                                         wire::Texts datacenters) {
  const PolicyTemplate chosen = TRY(template_named(name));
  auth::TemplateLink link{.name = std::string(name)};
  if (chosen.has_variable()) {
    link.subject = TRY(make_identity(call, "Templated", std::move(variable), std::move(datacenters)));
  } else if (!variable.empty()) {
    return fail(Code::Invalid, fmt::format("the templated policy {} has no variable", name));
  } else {
    link.subject = {.datacenters = datacenters, .elsewhere = excludes_this_cluster(call, datacenters)};
  }
  link.rules = TRY(parse_rules(chosen.filled(link.subject.name)));
  return link;
}

Result<auth::TemplateLink> read_template_link(const AclCall& call, const wire::Json& in) {
  auth::TemplateLink link{.name = in["TemplateName"].text()};
  const std::string variable = in["TemplateVariables"]["Name"].text();
  const wire::Texts datacenters = in["Datacenters"].texts();
  if (link.name == wire::kOwnRulesTemplate) {
    link.subject = {variable, datacenters, excludes_this_cluster(call, datacenters)};
    link.rules = TRY(parse_rules(variable));
  } else {
    link = TRY(link_template(call, link.name, variable, datacenters));
  }
  keep_spelling(link, spelling_in(in["TemplateVariables"]));
  return link;
}

std::string_view spelling_in(const wire::Json& variables) {
  const auto is_small = [](const auto& field) { return field.first == "name"; };
  return std::ranges::any_of(variables.fields(), is_small) ? "name" : "Name";
}

// The spelling is stored as a rule for Resource::Key. Every release reads such a rule, and none obeys it.
void keep_spelling(auth::TemplateLink& link, std::string_view spelling) {
  if (spelling != spelling_of(link)) link.rules.push_back({auth::Resource::Key, std::string(spelling)});
}

std::string_view spelling_of(const auth::TemplateLink& link) {
  const auto kept = std::ranges::find(link.rules, auth::Resource::Key, &auth::Rule::resource);
  return kept == link.rules.end() ? std::string_view("Name") : kept->name;
}

Result<Reply> list_templates(const AclCall& /*call*/) {
  wire::JsonWriter out;
  out.open('{');
  for (const PolicyTemplate& one : policy_templates()) out.key(one.name).raw(template_json(one));
  return json_reply(out.close('}').take());
}

Result<Reply> get_template(const AclCall& call) {
  return json_reply(template_json(TRY(template_named(call.request.argument))));
}

Result<Reply> preview_template(const AclCall& call) {
  const PolicyTemplate chosen = TRY(template_named(call.request.argument));
  const std::string variable = wire::JsonDocument(call.request.body).root()["Name"].text();
  TRY(link_template(call, chosen.name, variable, {}));
  wire::JsonWriter out;
  out.open('{').field("ID", "").field("Name", chosen.name).field("Description", chosen.description);
  return json_reply(finish_record(out.field("Rules", chosen.filled(variable)), 0, 0));
}

}  // namespace witan::api::consul
