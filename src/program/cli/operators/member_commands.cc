// `consul leave`, `force-leave` and `operator`.
#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/json.h"
#include "foundation/wire/json.h"
#include "program/cli/connection_advice.h"
#include "program/cli/operators/actions.h"

namespace witan::cli {
namespace {

// The last index of a server is 0 if it is not known.
wire::Texts peer_row(const wire::Json& server, uint64_t leader_index) {
  const bool leads = server["Leader"].flag();
  const auto index = server["LastIndex"].number<uint64_t>();
  const uint64_t behind = leader_index - std::min(index, leader_index);
  return {server["Node"].text(),
          server["ID"].text(),
          server["Address"].text(),
          leads ? "leader" : "follower",
          server["Voter"].flag() ? "true" : "false",
          server["ProtocolVersion"].text(),
          index == 0 ? "-" : std::to_string(index),
          leads || index == 0 ? "-" : fmt::format("{} commit{}", behind, behind == 1 ? "" : "s")};
}

}  // namespace

Result<int> consul_leave(const ConsulClient& client, const GoFlags& /*flags*/) {
  TRY(in_context("Error leaving", client.call("PUT", ConsulUrl("agent/leave"))));
  return print_line("Graceful leave complete");
}

Result<int> consul_force_leave(const ConsulClient& client, const GoFlags& flags) {
  if (flags.arguments.empty()) return fail(Code::Invalid, "A single node name must be specified to force leave.");
  ConsulUrl url("agent/force-leave/" + flags.arguments[0]);
  for (const std::string_view name : {"prune", "wan"}) {
    if (flags.is_on(name)) url.with(name, "1");
  }
  TRY(in_context("Error force leaving", client.call("PUT", url)));
  return 0;
}

Result<int> consul_join(const ConsulClient& client, const GoFlags& flags) {
  if (flags.arguments.empty()) return fail(Code::Invalid, "At least one address to join must be specified.");
  size_t joined = 0;
  for (const std::string& address : flags.arguments) {
    const auto answer = client.call("PUT", ConsulUrl("agent/join/" + address));
    if (answer) {
      ++joined;
    } else {
      print_error(fmt::format("Error joining address '{}': {}", address, answer.error().message));
      print_advice(advice_for_consul(flags, client, answer.error()));
    }
  }
  if (joined == 0) return fail(Code::Refused, "Failed to join any nodes.");
  return print_text(fmt::format("Successfully joined cluster by contacting {} nodes.", joined));
}

Result<int> consul_list_peers(const ConsulClient& client, const GoFlags& /*flags*/) {
  const wire::JsonDocument document(
      TRY(in_context("Error getting peers", client.call("GET", ConsulUrl("operator/raft/configuration")))).body);
  const std::vector<wire::Json> servers = document.root()["Servers"].items();
  uint64_t leader_index = 0;
  for (const wire::Json& server : servers) {
    if (server["Leader"].flag()) leader_index = server["LastIndex"].number<uint64_t>();
  }
  std::vector<wire::Texts> rows = {
      {"Node", "ID", "Address", "State", "Voter", "RaftProtocol", "Commit Index", "Trails Leader By"}};
  rows.reserve(1 + servers.size());
  for (const wire::Json& server : servers) rows.push_back(peer_row(server, leader_index));
  TRY(document.check());
  return print_columns(rows, 2);
}

Result<int> consul_remove_peer(const ConsulClient& client, const GoFlags& flags) {
  const bool by_id = !flags.text("id").empty();
  if (by_id != flags.text("address").empty()) {
    return fail(Code::Invalid, by_id ? "Error removing peer: cannot give both an address and id"
                                     : "Error removing peer: an address or id is required for the peer to remove");
  }
  const std::string_view name = by_id ? "id" : "address";
  TRY(in_context("Error removing peer",
                 client.call("DELETE", ConsulUrl("operator/raft/peer").with(name, flags.text(name)))));
  return print_line(fmt::format("Removed peer with {} {}", name, json_string(flags.text(name))));
}

Result<int> consul_transfer_leader(const ConsulClient& client, const GoFlags& flags) {
  ConsulUrl url("operator/raft/transfer-leader");
  if (!flags.text("id").empty()) url.with("id", flags.text("id"));
  const wire::JsonDocument document(TRY(in_context("Error transferring leadership", client.call("POST", url))).body);
  if (!document.root()["Success"].flag()) return fail(Code::Refused, "Error transferring leadership: it was refused");
  return print_line("Success");
}

Result<int> consul_autopilot_config(const ConsulClient& client, const GoFlags& /*flags*/) {
  const wire::JsonDocument document(TRY(in_context("Error querying Autopilot configuration",
                                                   client.call("GET", ConsulUrl("operator/autopilot/configuration"))))
                                        .body);
  const wire::Json in = document.root();
  const std::string text = fmt::format(
      "CleanupDeadServers = {}\nLastContactThreshold = {}\nMaxTrailingLogs = {}\nMinQuorum = {}\n"
      "ServerStabilizationTime = {}\nRedundancyZoneTag = {}\nDisableUpgradeMigration = {}\nUpgradeVersionTag = {}",
      in["CleanupDeadServers"].flag(), wire::duration_text(in["LastContactThreshold"].duration()),
      in["MaxTrailingLogs"].number<uint64_t>(), in["MinQuorum"].number<uint64_t>(),
      wire::duration_text(in["ServerStabilizationTime"].duration()), json_string(in["RedundancyZoneTag"].text()),
      in["DisableUpgradeMigration"].flag(), json_string(in["UpgradeVersionTag"].text()));
  TRY(document.check());
  return print_text(text);
}

}  // namespace witan::cli
