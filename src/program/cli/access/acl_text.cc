#include "program/cli/access/acl_text.h"

#include <string_view>
#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/str_join.h>
#include <fmt/format.h>

#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

// Converts "2020-05-01T10:00:00.5Z" to Go's "2020-05-01 10:00:00.5 +0000 UTC". Another zone stays as it is.
std::string acl_time_text(std::string time) {
  const size_t separator = time.find('T');
  if (separator == std::string::npos || !time.ends_with('Z')) return time;
  time[separator] = ' ';
  time.pop_back();
  return time + " +0000 UTC";
}

struct AclLines {
  void add(std::string_view label, std::string_view value) {
    text += fmt::format("{}{:{}}{}\n", indent, std::string(label) + ':', width, shown(value));
  }
  void add_meta(const wire::Json& object) {
    std::string hash;
    add("Hash", absl::Base64Unescape(object["Hash"].text(), &hash) ? absl::BytesToHexString(hash) : "");
    add("Create Index", std::to_string(object["CreateIndex"].number<uint64_t>()));
    add("Modify Index", std::to_string(object["ModifyIndex"].number<uint64_t>()));
  }
  void add_links(const wire::Json& object) {
    add_list("Policies", object["Policies"], link_text);
    add_list("Roles", object["Roles"], link_text);
    add_list("Service Identities", object["ServiceIdentities"], [](const wire::Json& identity) {
      const wire::Texts places = identity["Datacenters"].texts();
      return fmt::format("{} (Datacenters: {})", identity["ServiceName"].text(),
                         places.empty() ? "all" : absl::StrJoin(places, ", "));
    });
    add_list("Templated Policies", object["TemplatedPolicies"], [](const wire::Json& link) {
      const std::string variable = link["TemplateVariables"]["Name"].text();
      return link["TemplateName"].text() + (variable.empty() ? "" : fmt::format(" (Name: {})", variable));
    });
    add_list("Node Identities", object["NodeIdentities"], [](const wire::Json& identity) {
      return fmt::format("{} (Datacenter: {})", identity["NodeName"].text(), identity["Datacenter"].text());
    });
  }
  void add_list(std::string_view title, const wire::Json& list, std::string (*text_of)(const wire::Json&)) {
    if (!list.items().empty()) text += fmt::format("{}{}:\n", indent, title);
    for (const wire::Json& item : list.items()) text += fmt::format("{}   {}\n", indent, shown(text_of(item)));
  }
  static std::string link_text(const wire::Json& link) { return link["ID"].text() + " - " + link["Name"].text(); }

  std::string_view indent;
  size_t width = 0;  // of the labels
  std::string text;
};

std::string acl_token_text(const wire::Json& token, AclLayout layout) {
  AclLines lines{.width = 18};
  lines.add("AccessorID", token["AccessorID"].text());
  if (!layout.in_list) lines.add("SecretID", token["SecretID"].text());
  lines.add("Description", token["Description"].text());
  lines.add("Local", token["Local"].flag() ? "true" : "false");
  if (token["AuthMethod"]) lines.add("Auth Method", token["AuthMethod"].text());
  lines.add("Create Time", acl_time_text(token["CreateTime"].text()));
  if (token["ExpirationTime"]) lines.add("Expiration Time", acl_time_text(token["ExpirationTime"].text()));
  if (layout.meta) lines.add_meta(token);
  lines.add_links(token);
  return std::move(lines.text);
}

// The first field of an auth method or a binding rule identifies it.
std::string acl_login_text(const wire::Json& object, AclLayout layout) {
  AclLines lines{.indent = layout.in_list ? "   " : "", .width = 15};
  for (const auto& [name, value] : object.fields()) {
    if (layout.in_list && lines.text.empty()) {
      lines.text = shown(value.text()) + ":\n";
    } else if (name == "Config") {
      size_t depth = 0;
      lines.text += "Config:\n" + wire::indent_json(value.encoded(), depth) + '\n';
    } else if (name != "Hash" && (layout.meta || !name.ends_with("Index"))) {
      lines.add(name, value.is_text() ? value.text() : value.encoded());
    }
  }
  return std::move(lines.text);
}

}  // namespace

std::string acl_text(AclKind kind, const wire::Json& object, AclLayout layout) {
  if (kind == AclKind::Token) return acl_token_text(object, layout);
  if (kind == AclKind::Method || kind == AclKind::Binding) return acl_login_text(object, layout);
  AclLines lines{.indent = layout.in_list ? "   " : "", .width = 14};
  if (layout.in_list) lines.text = shown(object["Name"].text()) + ":\n";
  lines.add("ID", object["ID"].text());
  if (!layout.in_list) lines.add("Name", object["Name"].text());
  lines.add("Description", object["Description"].text());
  if (kind == AclKind::Policy) lines.add("Datacenters", absl::StrJoin(object["Datacenters"].texts(), ", "));
  if (layout.meta) lines.add_meta(object);
  lines.add_links(object);
  if (kind == AclKind::Policy && !layout.in_list) lines.text += "Rules:\n" + object["Rules"].text();
  return std::move(lines.text);
}

}  // namespace witan::cli
