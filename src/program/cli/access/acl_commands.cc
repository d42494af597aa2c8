#include "program/cli/access/acl_commands.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include "foundation/base/utf8.h"
#include "foundation/wire/json_object.h"
#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

constexpr size_t kMaxAclInputMiB = 1;
constexpr size_t kAclIdLength = 36;

struct AclNames {
  std::string noun;
  std::string title;
  std::string plural;
  std::string id_field;
};

AclNames acl_names(AclKind kind) {
  if (kind == AclKind::Token) return {"token", "Token", "tokens", "AccessorID"};
  if (kind == AclKind::Policy) return {"policy", "Policy", "policies", "ID"};
  if (kind == AclKind::Method) return {"auth-method", "Auth method", "auth-methods", "Name"};
  if (kind == AclKind::Binding) return {"binding-rule", "Binding rule", "binding-rules", "ID"};
  return {"role", "Role", "roles", "ID"};
}

// The fields of a request, each as JSON text.
using AclBody = std::map<std::string, std::string>;

std::string acl_json_of(const auto& value) { return wire::JsonWriter().value(value).take(); }

// Called before the request, so that a wrong format cannot lose a new secret.
Result<> check_acl_format(const GoFlags& flags) {
  const std::string format = flags.text("format", "pretty");
  if (format == "pretty" || format == "json") return {};
  return fail(Code::Invalid, "Unknown format: " + format);
}

Result<int> print_acl(AclKind kind, const std::string& body, const GoFlags& flags) {
  const wire::JsonDocument document(body);
  const wire::Json root = document.root();
  TRY(document.check());
  if (flags.text("format") == "json") {
    size_t depth = 0;
    return print_text(wire::indent_json(root.encoded(), depth));
  }
  const AclLayout layout{.meta = flags.is_on("meta"), .in_list = root.is_list()};
  std::string text;
  for (const wire::Json& object : layout.in_list ? root.items() : std::vector{root}) {
    if (kind == AclKind::Token && !text.empty()) text += '\n';
    text += acl_text(kind, object, layout);
  }
  return text.empty() ? 0 : print_text(text);
}

Result<std::string> put_acl(const ConsulClient& client, const std::string& path, const AclBody& body) {
  wire::JsonWriter out;
  out.open('{');
  for (const auto& [name, json] : body) out.key(name).raw(json);
  return TRY(client.call("PUT", ConsulUrl(path), out.close('}').take())).body;
}

Result<std::string> get_acl(const ConsulClient& client, const std::string& path) {
  return TRY(client.call("GET", ConsulUrl("acl/" + path))).body;
}

// Returns the id of the object with the name, or with the unique prefix of its id.
Result<std::string> search_acl_id(AclKind kind, const ConsulClient& client, const std::string& prefix,
                                  const std::string& name) {
  const AclNames names = acl_names(kind);
  const wire::JsonDocument list(TRY(get_acl(client, names.plural)));
  std::vector<std::string> found;
  for (const wire::Json& object : list.root().items()) {
    std::string id = object[names.id_field].text();
    if (prefix.empty() ? object["Name"].text() == name : id.starts_with(prefix)) found.push_back(std::move(id));
  }
  if (found.size() == 1) return std::move(found[0]);
  if (!found.empty()) return fail(Code::Invalid, fmt::format("Partial {} ID is not unique", names.noun));
  return fail(Code::NotFound, prefix.empty() ? fmt::format("No such {} with name {}", names.noun, name)
                                             : fmt::format("No such {} ID with prefix: {}", names.noun, prefix));
}

Result<std::string> find_acl_id(AclKind kind, const ConsulClient& client, const GoFlags& flags) {
  std::string id = flags.text("id", flags.text("accessor-id"));
  if (id.size() == kAclIdLength) return id;
  if (kind == AclKind::Token && id == "anonymous") return "00000000-0000-0000-0000-000000000002";
  if (kind == AclKind::Policy && id == "global-management") return "00000000-0000-0000-0000-000000000001";
  if (id.empty() && flags.text("name").empty()) {
    return fail(Code::Invalid, kind == AclKind::Token ? "Must specify the -id parameter"
                                                      : "Must specify either the -id or -name parameters");
  }
  return in_context(fmt::format("Error determining {} ID", acl_names(kind).noun),
                    search_acl_id(kind, client, id, flags.text("name")));
}

// Converts the value of a flag such as -policy-name to an element of its list.
Result<std::string> acl_link_json(AclKind target, std::string_view flag, const std::string& value,
                                  const ConsulClient& client) {
  wire::JsonWriter out;
  out.open('{');
  const size_t colon = value.find(':');
  const std::string places = colon == std::string::npos ? "" : value.substr(colon + 1);
  if (flag.ends_with("-name")) {
    out.field("Name", value);
  } else if (flag.ends_with("-id")) {
    out.field("ID", TRY(find_acl_id(target, client, {.given = {{"id", value}}})));
  } else if (flag.ends_with("service-identity")) {
    const wire::Texts datacenters = absl::StrSplit(places, ',', absl::SkipEmpty());
    out.field("ServiceName", value.substr(0, colon)).optional("Datacenters", datacenters);
  } else if (places.empty()) {
    return fail(Code::Invalid, fmt::format("Malformed -{} argument: \"{}\"; expected NODE:DATACENTER", flag, value));
  } else {
    out.field("NodeName", value.substr(0, colon)).field("Datacenter", places);
  }
  return out.close('}').take();
}

Result<std::string> json_in_text(std::string_view text) {
  const wire::JsonDocument document(text);
  TRY(document.check());
  return document.root().encoded();
}

// Converts "name:web" or "name=web", the only variable of a templated policy.
Result<std::string> variables_json(const std::string& text, char separator) {
  const std::string prefix = fmt::format("name{}", separator);
  if (text.empty()) return "null";
  if (!absl::AsciiStrToLower(text).starts_with(prefix))
    return fail(Code::Invalid, fmt::format("expected the variable {}VALUE", prefix));
  return acl_json_of(wire::TextMap{{"Name", text.substr(prefix.size())}});
}

Result<std::string> template_link_json(const std::string& name, const GoFlags& flags) {
  const std::string variables = TRY(variables_json(flags.text("var"), ':'));
  return wire::JsonObject().field("TemplateName", name).raw("TemplateVariables", variables).text();
}

struct AclLinkList {
  std::string_view field;
  std::string_view flags;       // the beginning of their names
  std::string_view merge_flag;  // of `token update`
  AclKind target = AclKind::Policy;
};

constexpr AclLinkList kAclLinkLists[] = {{"Policies", "policy-", "merge-policies"},
                                         {"Roles", "role-", "merge-roles", AclKind::Role},
                                         {"ServiceIdentities", "service-identity", "merge-service-identities"},
                                         {"NodeIdentities", "node-identity", "merge-node-identities"},
                                         {"TemplatedPolicies", "templated-policy", "merge-templated-policies"}};

// Adds the lists of the flags to `body`, and the elements of `old` that stay. Returns the number of all elements.
Result<size_t> add_acl_links(AclBody& body, const wire::Json& old, bool keep_old, const ConsulClient& client,
                             const GoFlags& flags) {
  size_t count = 0;
  for (const AclLinkList& list : kAclLinkLists) {
    std::vector<std::string> links;
    std::set<std::string> services;  // a new identity replaces the old identity of its service
    for (const auto& [flag, value] : flags.given) {
      if (!flag.starts_with(list.flags)) continue;
      links.push_back(TRY(flag == "templated-policy" ? template_link_json(value, flags)
                                                     : acl_link_json(list.target, flag, value, client)));
      if (flag == "service-identity") services.insert(value.substr(0, value.find(':')));
    }
    const bool keep = keep_old || flags.is_on(list.merge_flag) || (links.empty() && list.field == "TemplatedPolicies");
    if (!keep && links.empty() && !flags.is_on("no-merge") && !old[list.field].items().empty()) {
      return fail(Code::Invalid,
                  fmt::format("the update would remove these {}: {}. Add -{} to keep them, or -no-merge to remove them",
                              list.field, old[list.field].encoded(), list.merge_flag));
    }
    for (const wire::Json& link : keep ? old[list.field].items() : std::vector<wire::Json>()) {
      if (!services.contains(link["ServiceName"].text())) links.push_back(link.encoded());
    }
    if (!links.empty()) body[std::string(list.field)] = '[' + absl::StrJoin(links, ",") + ']';
    count += links.size();
  }
  return count;
}

// Adds the fields other than links that the flags name.
Result<> add_acl_fields(AclBody& body, const GoFlags& flags) {
  constexpr std::pair<std::string_view, std::string_view> kTexts[] = {{"name", "Name"},
                                                                      {"description", "Description"},
                                                                      {"accessor", "AccessorID"},
                                                                      {"secret", "SecretID"},
                                                                      {"expires-ttl", "ExpirationTTL"},
                                                                      {"rules", "Rules"},
                                                                      {"type", "Type"},
                                                                      {"display-name", "DisplayName"},
                                                                      {"max-token-ttl", "MaxTokenTTL"},
                                                                      {"token-locality", "TokenLocality"},
                                                                      {"config", "Config"},
                                                                      {"method", "AuthMethod"},
                                                                      {"selector", "Selector"},
                                                                      {"bind-type", "BindType"},
                                                                      {"bind-name", "BindName"}};
  for (const auto& [flag, field] : kTexts) {
    if (flags.all(flag).empty()) continue;
    std::string value = flags.text(flag);
    if ((flag == "rules" || flag == "config") && (value == "-" || value.starts_with('@'))) {
      value = TRY(read_text_input(value == "-" ? value : value.substr(1), kMaxAclInputMiB));
      // An empty file is usually a failed download, and would remove the denials of a policy.
      if (absl::StripAsciiWhitespace(value).empty())
        return fail(Code::Invalid, fmt::format("the input of -{} is empty", flag));
    } else if (!is_utf8(value)) {
      return fail(Code::Invalid, fmt::format("-{} is not valid UTF-8", flag));
    }
    body[std::string(field)] =
        flag == "config" ? TRY(in_context("Error loading -config", json_in_text(value))) : acl_json_of(value);
  }
  if (!flags.text("bind-vars").empty()) body["BindVars"] = TRY(variables_json(flags.text("bind-vars"), '='));
  if (flags.is_on("local")) body["Local"] = "true";
  if (!flags.all("valid-datacenter").empty()) body["Datacenters"] = acl_json_of(flags.all("valid-datacenter"));
  return {};
}

}  // namespace

Result<int> acl_create(AclKind kind, const ConsulClient& client, const GoFlags& flags) {
  TRY(check_acl_format(flags));
  const std::string noun = acl_names(kind).noun;
  if (kind != AclKind::Token && kind != AclKind::Binding && flags.text("name").empty())
    return fail(Code::Invalid, "Missing required '-name' flag");
  AclBody body;
  if (kind == AclKind::Binding) body["BindType"] = R"("service")";
  const wire::JsonDocument nothing("{}");
  if (TRY(add_acl_links(body, nothing.root(), false, client, flags)) == 0 &&
      (kind == AclKind::Token || kind == AclKind::Role)) {
    return fail(Code::Invalid, fmt::format("Cannot create a {} without specifying -policy-name, -policy-id, {}"
                                           "-service-identity, or -node-identity at least once",
                                           noun, kind == AclKind::Token ? "-role-name, -role-id, " : ""));
  }
  TRY(add_acl_fields(body, flags));
  return print_acl(kind, TRY(in_context("Failed to create new " + noun, put_acl(client, "acl/" + noun, body))), flags);
}

Result<int> acl_read(AclKind kind, const ConsulClient& client, const GoFlags& flags) {
  TRY(check_acl_format(flags));
  const std::string noun = acl_names(kind).noun;
  const std::string id = flags.is_on("self") ? "self" : TRY(find_acl_id(kind, client, flags));
  const std::string context = fmt::format("Error reading {} \"{}\"", noun, id);
  return print_acl(kind, TRY(in_context(context, get_acl(client, noun + '/' + id))), flags);
}

Result<int> acl_update(AclKind kind, const ConsulClient& client, const GoFlags& flags) {
  TRY(check_acl_format(flags));
  const AclNames names = acl_names(kind);
  const std::string id = TRY(find_acl_id(kind, client, flags));
  const std::string path = names.noun + '/' + id;
  const wire::JsonDocument old(TRY(in_context("Error when retrieving current " + names.noun, get_acl(client, path))));
  const bool merge = kind == AclKind::Token || !flags.is_on("no-merge");  // a token keeps its other fields
  AclBody body;
  for (const auto& [field, value] : old.root().fields()) {
    const bool is_link = std::ranges::find(kAclLinkLists, field, &AclLinkList::field) != std::end(kAclLinkLists);
    const bool stays = merge ? !is_link && field != "Hash" : field == "ID" || field == "Name" || field == "Type";
    if (stays) body[std::string(field)] = value.encoded();
  }
  TRY(add_acl_links(body, old.root(), merge && kind == AclKind::Role, client, flags));
  TRY(add_acl_fields(body, flags));
  const std::string context = fmt::format("Error updating {} \"{}\"", names.noun, id);
  return print_acl(kind, TRY(in_context(context, put_acl(client, "acl/" + path, body))), flags);
}

Result<int> acl_delete(AclKind kind, const ConsulClient& client, const GoFlags& flags) {
  const AclNames names = acl_names(kind);
  const std::string id = TRY(find_acl_id(kind, client, flags));
  TRY(in_context(fmt::format("Error deleting {} \"{}\"", names.noun, id),
                 client.call("DELETE", ConsulUrl(fmt::format("acl/{}/{}", names.noun, id)))));
  return print_line(fmt::format("{} \"{}\" deleted successfully", names.title, id));
}

Result<int> acl_list(AclKind kind, const ConsulClient& client, const GoFlags& flags) {
  TRY(check_acl_format(flags));
  const AclNames names = acl_names(kind);
  const std::string context = fmt::format("Failed to retrieve the {} list", names.noun);
  ConsulUrl url("acl/" + names.plural);
  if (!flags.text("method").empty()) url.with("authmethod", flags.text("method"));
  return print_acl(kind, TRY(in_context(context, client.call("GET", url))).body, flags);
}

Result<int> consul_acl_bootstrap(const ConsulClient& client, const GoFlags& flags) {
  TRY(check_acl_format(flags));
  AclBody body;
  if (!flags.arguments.empty()) {
    const std::string secret = TRY(read_text_input(flags.arguments[0], kMaxAclInputMiB));
    body["BootstrapSecret"] = acl_json_of(std::string(absl::StripAsciiWhitespace(secret)));
  }
  const std::string token = TRY(in_context("Failed ACL bootstrapping", put_acl(client, "acl/bootstrap", body)));
  return print_acl(AclKind::Token, token, flags);
}

Result<int> consul_acl_clone(const ConsulClient& client, const GoFlags& flags) {
  TRY(check_acl_format(flags));
  const std::string path = fmt::format("acl/token/{}/clone", TRY(find_acl_id(AclKind::Token, client, flags)));
  AclBody body;
  TRY(add_acl_fields(body, flags));
  return print_acl(AclKind::Token, TRY(in_context("Error cloning token", put_acl(client, path, body))), flags);
}

Result<int> consul_set_agent_token(const ConsulClient& client, const GoFlags& flags) {
  constexpr std::pair<std::string_view, std::string_view> kTypes[] = {
      {"default", "default"},
      {"agent", "agent"},
      {"master", "agent_master"},
      {"recovery", "agent_recovery"},
      {"dns", "dns"},
      {"replication", "replication"},
      {"config_file_service_registration", "config_file_service_registration"}};
  if (flags.arguments.size() != 2) return fail(Code::Invalid, "Missing TYPE and TOKEN arguments");
  const std::string& type = flags.arguments[0];
  const auto* const found = std::ranges::find(kTypes, type, [](const auto& row) { return row.first; });
  if (found == std::end(kTypes)) return fail(Code::Invalid, "Unknown token type");
  std::string token = flags.arguments[1];
  if (token == "-" || token.starts_with('@')) token = TRY(read_text_input(token == "-" ? token : token.substr(1), 1));
  absl::StripAsciiWhitespace(&token);
  const AclBody body = {{"Token", acl_json_of(token)}};
  TRY(in_context(fmt::format("Failed to set ACL token \"{}\"", type),
                 put_acl(client, "agent/token/" + std::string(found->second), body)));
  return print_line(fmt::format("ACL token \"{}\" set successfully", type));
}

Result<int> consul_list_templates(const ConsulClient& client, const GoFlags& flags) {
  TRY(check_acl_format(flags));
  const std::string body = TRY(get_acl(client, "templated-policies"));
  if (flags.text("format") == "json") return print_acl(AclKind::Policy, body, flags);
  const wire::JsonDocument templates(body);
  for (const auto& [name, one] : templates.root().fields()) print_line(name);
  return 0;
}

}  // namespace witan::cli
