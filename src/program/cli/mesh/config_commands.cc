// `consul config` and `consul connect ca`
#include <fmt/format.h>

#include "foundation/wire/json.h"
#include "program/cli/mesh/actions.h"
#include "program/cli/terminal.h"
#include "services/mesh/idle_settings.h"

namespace witan::cli {
namespace {

Result<std::string> required_flag(const GoFlags& flags, std::string_view name) {
  if (std::string value = flags.text(name); !value.empty()) return value;
  return fail(Code::Invalid, fmt::format("Must specify the -{} parameter", name));
}

// "kind/name"
Result<std::string> entry_path(const GoFlags& flags) {
  const std::string kind = TRY(required_flag(flags, "kind"));
  return kind + '/' + TRY(required_flag(flags, "name"));
}

ConsulUrl with_cas(ConsulUrl url, const GoFlags& flags) {
  if (flags.is_on("cas")) url.with("cas", flags.number("modify-index"));
  return url;
}

}  // namespace

int print_indented(std::string_view json) {
  size_t depth = 0;
  return print_text(wire::indent_json(wire::JsonDocument(json).root().encoded(), depth));
}

Result<int> consul_config_write(const ConsulClient& client, const GoFlags& flags, HclReader read) {
  if (flags.arguments.empty())
    return fail(Code::Invalid, "Must provide a file with the config entry, or - for standard input");
  const std::string& path = flags.arguments[0];
  const std::string bytes = TRY(read_input(path, 1));
  const std::string json = TRY(in_context("Failed to decode config entry input", read.text(path, bytes)));
  const wire::JsonDocument entry(json);
  const std::string name = entry.root()["Kind"].text() + '/' + entry.root()["Name"].text();
  const bool written = TRY(in_context("Error writing config entry " + name,
                                      client.change("PUT", with_cas(ConsulUrl("config"), flags), json)));
  if (!written) return fail(Code::Refused, "Config entry not updated: " + name);
  if (const std::string idle = mesh::idle_in_config_entry(entry.root()); !idle.empty()) print_error("Warning: " + idle);
  return print_line("Config entry written: " + name);
}

Result<int> consul_config_read(const ConsulClient& client, const GoFlags& flags) {
  const std::string path = TRY(entry_path(flags));
  return print_indented(
      TRY(in_context("Error reading config entry " + path, client.call("GET", ConsulUrl("config/" + path)))).body);
}

Result<int> consul_config_list(const ConsulClient& client, const GoFlags& flags) {
  const std::string kind = TRY(required_flag(flags, "kind"));
  ConsulUrl url("config/" + kind);
  if (const std::string filter = flags.text("filter"); !filter.empty()) url.with("filter", filter);
  const wire::JsonDocument entries(
      TRY(in_context("Error listing config entries for kind " + kind, client.call("GET", url))).body);
  for (const wire::Json entry : entries.root().items()) print_line(entry["Name"].text());
  return 0;
}

Result<int> consul_config_delete(const ConsulClient& client, const GoFlags& flags) {
  const std::string path = TRY(entry_path(flags));
  const ConsulAnswer answer = TRY(in_context("Error deleting config entry " + path,
                                             client.call("DELETE", with_cas(ConsulUrl("config/" + path), flags))));
  if (answer.body.starts_with("false")) return fail(Code::Refused, "Config entry not deleted: " + path);
  return print_line("Config entry deleted: " + path);
}

Result<int> consul_ca_get_config(const ConsulClient& client, const GoFlags& /*flags*/) {
  return print_indented(
      TRY(in_context("Error querying CA configuration", client.call("GET", ConsulUrl("connect/ca/configuration"))))
          .body);
}

Result<int> consul_ca_set_config(const ConsulClient& client, const GoFlags& flags) {
  const std::string path = TRY(required_flag(flags, "config-file"));
  const wire::JsonDocument file(TRY(read_text_input(path, 1)));
  wire::JsonWriter out;
  out.open('{');
  for (const auto& [name, value] : file.root().fields()) out.key(name).raw(value.encoded());
  out.optional("ForceWithoutCrossSigning", flags.is_on("force-without-cross-signing")).close('}');
  TRY(in_context("Error parsing config file " + path, file.check()));
  TRY(in_context("Error setting CA configuration",
                 client.call("PUT", ConsulUrl("connect/ca/configuration"), out.take())));
  return print_line("Configuration updated!");
}

Result<int> consul_ca_rotate(const ConsulClient& client, const GoFlags& flags) {
  wire::JsonWriter out;
  out.open('{').field("ForceWithoutCrossSigning", flags.is_on("force-without-cross-signing"));
  out.field("DropOldRoots", flags.is_on("drop-old-roots")).close('}');
  TRY(in_context("Error rotating the root", client.call("PUT", ConsulUrl("connect/ca/rotate"), out.take())));
  return print_line("The mesh has a new root. Running proxies get new certificates within seconds.");
}

}  // namespace witan::cli
