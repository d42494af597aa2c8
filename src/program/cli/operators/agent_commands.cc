// `consul event`, `info`, `maint` and `reload`.
#include <map>

#include <fmt/format.h>

#include "foundation/base/json.h"
#include "foundation/wire/json.h"
#include "program/cli/operators/actions.h"

namespace witan::cli {
namespace {

Result<int> list_maintenance(const ConsulClient& client) {
  const wire::JsonDocument document(
      TRY(in_context("Error getting checks", client.call("GET", ConsulUrl("agent/checks")))).body);
  for (const auto& [id, check] : document.root().fields()) {
    const bool of_node = id == "_node_maintenance";
    if (!of_node && !id.starts_with("_service_maintenance:")) continue;
    print_line(of_node ? "Node:" : "Service:");
    print_line(of_node ? "  Name:   " + check["Node"].text() : "  ID:     " + check["ServiceID"].text());
    print_line("  Reason: " + check["Notes"].text());
    print_line("");
  }
  TRY(document.check());
  return 0;
}

}  // namespace

Result<int> consul_event(const ConsulClient& client, const GoFlags& flags) {
  if (flags.text("name").empty()) return fail(Code::Invalid, "Event name must be specified");
  if (!flags.text("tag").empty() && flags.text("service").empty()) {
    return fail(Code::Invalid, "Cannot provide tag filter without service filter.");
  }
  ConsulUrl url("event/fire/" + flags.text("name"));
  for (const std::string_view filter : {"node", "service", "tag"}) {
    if (!flags.text(filter).empty()) url.with(filter, flags.text(filter));
  }
  const std::string payload = flags.arguments.empty() ? "" : flags.arguments[0];
  const wire::JsonDocument document(TRY(in_context("Error firing event", client.call("PUT", url, payload))).body);
  const std::string id = document.root()["ID"].text();
  TRY(document.check());
  return print_line("Event ID: " + id);
}

Result<int> consul_info(const ConsulClient& client, const GoFlags& /*flags*/) {
  ConsulClient named = client;
  named.stale = true;  // so that a server without a leader answers, and no other server in its place
  const wire::JsonDocument document(
      TRY(in_context("Error querying agent", named.call("GET", ConsulUrl("agent/self")))).body);
  std::map<std::string, wire::TextMap> stats;
  for (const auto& [section, values] : document.root()["Stats"].fields()) stats.emplace(section, values.text_map());
  TRY(document.check());
  for (const auto& [section, values] : stats) {
    print_line(section + ':');
    for (const auto& [name, value] : values) print_text(fmt::format("\t{} = {}", name, value));
  }
  return 0;
}

Result<int> consul_maint(const ConsulClient& client, const GoFlags& flags) {
  const bool enable = flags.is_on("enable");
  const bool disable = flags.is_on("disable");
  const std::string service = flags.text("service");
  const std::string reason = flags.text("reason");
  if (enable && disable) return fail(Code::Invalid, "Only one of -enable or -disable may be provided");
  if (!enable && !reason.empty()) return fail(Code::Invalid, "Reason may only be provided with -enable");
  if (!enable && !disable) {
    return service.empty() ? list_maintenance(client)
                           : fail(Code::Invalid, "Service requires either -enable or -disable");
  }
  ConsulUrl url(service.empty() ? "agent/maintenance" : "agent/service/maintenance/" + service);
  url.with("enable", enable ? "true" : "false");
  if (!reason.empty()) url.with("reason", reason);
  TRY(in_context(
      fmt::format("Error {} {} maintenance", enable ? "enabling" : "disabling", service.empty() ? "node" : "service"),
      client.call("PUT", url)));
  const std::string state = enable ? "enabled" : "disabled";
  if (service.empty()) return print_line("Node maintenance is now " + state);
  return print_line(fmt::format("Service maintenance is now {} for {}", state, json_string(service)));
}

Result<int> consul_reload(const ConsulClient& client, const GoFlags& /*flags*/) {
  TRY(in_context("Error reloading", client.call("PUT", ConsulUrl("agent/reload"))));
  return print_line("Configuration reload triggered");
}

}  // namespace witan::cli
