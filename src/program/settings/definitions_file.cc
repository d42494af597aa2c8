#include "program/settings/definitions_file.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/wire/json.h"
#include "services/discovery/definitions.h"
#include "services/mesh/idle_settings.h"
#include "services/watches/watch.h"

namespace witan::config {
namespace {

// Returns the field unless it is missing or null.
Value* field_of(Value& object, std::string_view key) {
  const auto is_it = [&](const Value& field) { return field.has_name(key) && !field.is_null(); };
  const auto at = std::ranges::find_if(object.children, is_it);
  return object.kind != Value::Kind::Object || at == object.children.end() ? nullptr : &*at;
}

void set_default_field(Value& object, std::string_view key, std::string json) {
  const Value* given = field_of(object, key);
  if (object.kind != Value::Kind::Object || (given != nullptr && given->json != R"("")")) return;
  std::erase_if(object.children, [&](const Value& field) { return field.has_name(key); });
  object.children.push_back({.line = object.line, .name = std::string(key), .json = std::move(json)});
}

// Returns false for a check without a kind if `kind_is_optional`.
Result<bool> check_file_check(const Document& document, const Value& check, bool kind_is_optional,
                              FileDefinitions& into) {
  bool has_kind = true;
  const auto reader = [&](std::string_view json) -> Result<> {
    const discovery::RequestBody body(json);
    const discovery::CheckDefinition definition = discovery::read_agent_check(body.root());
    TRY(body.check());
    if (!definition.command.empty() && into.first_script.empty()) into.first_script = document.place(check);
    has_kind = definition.check.probe != registry::Probe() || !definition.unsupported.empty();
    return has_kind || !kind_is_optional ? validate(definition) : Result<>();
  };
  TRY(document.read(check, reader));
  if (!has_kind && !check.children.empty()) {
    into.warnings.push_back(document.place(check) +
                            ": the check is ignored, because it has no http, tcp, grpc, args or ttl");
  }
  return has_kind;
}

// Replaces the fields `check` and `checks`, which may be blocks or lists, by one list.
Result<> gather_checks(const Document& document, Value& service, FileDefinitions& into) {
  Value list{.kind = Value::Kind::List, .line = service.line, .name = "checks"};
  for (const std::string_view key : {"check", "checks"}) {
    for (const Value& field : service.children) {
      for (const Value& check : field.has_name(key) ? field.items() : std::span<const Value>()) {
        if (TRY(check_file_check(document, check, key == "check", into))) list.children.push_back(check);
      }
    }
  }
  std::erase_if(service.children,
                [](const Value& field) { return field.has_name("check") || field.has_name("checks"); });
  if (!list.children.empty()) service.children.push_back(std::move(list));
  return {};
}

Result<> read_file_service(const Document& document, Value service, FileDefinitions& into) {
  if (service.kind == Value::Kind::Object) TRY(gather_checks(document, service, into));
  if (Value* weights = field_of(service, "weights")) {
    for (const std::string_view key : {"passing", "warning"}) set_default_field(*weights, key, "1");
  }
  return document.read(service, [&](std::string_view json) -> Result<> {
    TRY(discovery::parse_service_registration(json));
    into.node.services.emplace_back(json);
    const std::string idle = mesh::idle_in_service(wire::JsonDocument(json).root());
    if (!idle.empty()) into.warnings.push_back(fmt::format("{}: {}", document.place(service), idle));
    return {};
  });
}

Result<> read_file_check(const Document& document, Value check, FileDefinitions& into) {
  TRY(check_file_check(document, check, false, into));
  for (const std::string_view key : {"id", "checkid"}) {
    if (const Value* id = field_of(check, key)) set_default_field(check, "name", id->json);
  }
  return document.read(check, [&](std::string_view json) -> Result<> {
    TRY(discovery::parse_check_registration(json));
    into.node.checks.emplace_back(json);
    return {};
  });
}

Result<> read_file_watch(const Document& document, const Value& watch, FileDefinitions& into) {
  return document.read(watch, [&](std::string_view json) -> Result<> {
    const wire::JsonDocument parsed(json);
    if (const std::string type = parsed.root()["type"].text();
        type.starts_with("connect_") || type == "agent_service") {
      into.warnings.push_back(document.place(watch) +
                              ": the watch is ignored, because Witan has no watches of this type");
      return {};
    }
    TRY(watches::parse_watch(json));
    into.watches.emplace_back(json);
    return {};
  });
}

// "adf4238a-882b-9ddc-4a9d-5b6758e4159e"
bool is_node_id(std::string_view id) {
  for (size_t i = 0; i < id.size(); ++i) {
    if (i == 8 || i == 13 || i == 18 || i == 23 ? id[i] != '-' : !absl::ascii_isxdigit(id[i])) return false;
  }
  return id.size() == 36;
}

Result<> read_file_node(const Document& document, const Value& entry, discovery::Definitions& into) {
  const discovery::Definitions before{.node_meta = into.node_meta, .node_id = into.node_id};
  Value object{.kind = Value::Kind::Object, .line = entry.line, .children = {entry}};
  for (Value& field : object.children.front().children) {
    if (field.kind == Value::Kind::Scalar && !field.is_null() && !field.json.starts_with('"'))
      field.json = '"' + field.json + '"';
  }
  return document.read(object, [&](std::string_view json) -> Result<> {
    const wire::JsonDocument parsed(json);
    into.node_id = absl::AsciiStrToLower(parsed.root()["node_id"].text(before.node_id));
    into.node_meta = parsed.root()["node_meta"].text_map();
    into.node_meta.insert(before.node_meta.begin(), before.node_meta.end());
    TRY(parsed.check());
    if (into.node_id.empty() || is_node_id(into.node_id)) return discovery::validate_node_meta(into.node_meta);
    return fail(Code::Invalid, "node_id must be a UUID such as adf4238a-882b-9ddc-4a9d-5b6758e4159e");
  });
}

bool has_services(const Value& entry) { return entry.has_name("service") || entry.has_name("services"); }

}  // namespace

Result<bool> read_definition_entry(const Document& document, const Value& entry, FileDefinitions& into) {
  if (has_services(entry)) {
    for (const Value& service : entry.items()) TRY(read_file_service(document, service, into));
  } else if (entry.has_name("check") || entry.has_name("checks")) {
    for (const Value& check : entry.items()) TRY(read_file_check(document, check, into));
  } else if (entry.has_name("watches")) {
    for (const Value& watch : entry.items()) TRY(read_file_watch(document, watch, into));
  } else if (entry.has_name("nodemeta") || entry.has_name("nodeid")) {
    TRY(read_file_node(document, entry, into.node));
  } else {
    return false;
  }
  return true;
}

Result<> read_definitions_file(const std::string& path, std::string_view contents, FileDefinitions& into) {
  const Document document = TRY(Document::parse(path, contents, syntax_of_file(path)));
  for (const Value& entry : document.entries()) {
    if (TRY(read_definition_entry(document, entry, into))) continue;
    return fail(
        Code::Invalid,
        fmt::format(
            "{}: unknown field \"{:.100}\"; expected service, services, check, checks, node_meta, node_id or watches",
            document.place(entry), entry.name));
  }
  return {};
}

Result<> add_definitions(Config& config, FileDefinitions definitions) {
  discovery::Definitions& node = config.consul.options.definitions;
  std::ranges::move(definitions.node.services, std::back_inserter(node.services));
  std::ranges::move(definitions.node.checks, std::back_inserter(node.checks));
  std::ranges::move(definitions.watches, std::back_inserter(config.consul.watches));
  std::ranges::move(definitions.warnings, std::back_inserter(config.warnings));
  if (node.node_id.empty()) node.node_id = definitions.node.node_id;
  node.node_meta.merge(definitions.node.node_meta);
  return discovery::validate_node_meta(node.node_meta);
}

Result<std::string> services_of_file(const std::string& path, std::string_view contents) {
  const Document document = TRY(Document::parse(path, contents, syntax_of_file(path)));
  FileDefinitions definitions;
  for (const Value& entry : document.entries()) {
    if (has_services(entry)) TRY(read_definition_entry(document, entry, definitions));
  }
  return fmt::format(R"({{"services":[{}]}})", fmt::join(definitions.node.services, ","));
}

}  // namespace witan::config
