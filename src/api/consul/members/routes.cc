// The endpoints that show and change the members of the cluster.
#include "api/consul/routes.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "api/consul/members/changes.h"
#include "api/consul/members/leader.h"
#include "api/consul/members/member_monitor.h"
#include "api/consul/members/server_report.h"
#include "foundation/base/json.h"
#include "foundation/wire/json.h"
#include "services/discovery/host_or_address.h"

namespace witan::api::consul {
namespace {

Result<Reply> raft_configuration(const Request&, const View& view) {
  wire::JsonWriter out;
  out.open('{').key("Servers").open('[');
  for (const registry::Member& member : view.membership().members) {
    out.open('{')
        .field("ID", listed_id(view, member.name, member.id))
        .field("Node", member.name)
        .field("Address", member.address.text());
    out.field("Leader", member.name == view.membership().leader).field("ProtocolVersion", "3");
    out.field("Voter", member.voter).close('}');
  }
  return json_reply(out.close(']').field("Index", 0).close('}').take());
}

// ---- Health

void write_server_health(wire::JsonWriter& out, const Context& context, const Contact& contact) {
  const node::MemberInfo& member = contact.member;
  out.open('{')
      .field("ID", listed_id(context.live.view(), member.name, server_id(context, member.id)))
      .field("Name", member.name);
  out.field("Address", listed_address(member));
  out.field("SerfStatus", contact.silence < kFailureSilence ? "alive" : "failed").field("Version", kConsulVersion);
  out.field("Leader", member.id == context.member->member_id());
  out.field("LastContact", Duration(std::chrono::floor<milliseconds>(contact.heard_ago.value_or(contact.silence))));
  out.field("Healthy", contact.healthy()).field("Voter", !member.is_learner);
  out.field("StableSince", wire::time_text(contact.stable_since)).close('}');
}

void health_at_leader(const Request&, Context& context, const std::vector<Contact>& contacts, Respond respond) {
  const auto votes = [](const Contact& one) { return !one.member.is_learner; };
  const auto quorum = std::ranges::count_if(contacts, votes) / 2 + 1;
  const auto live = std::ranges::count_if(contacts, [&](const Contact& one) { return votes(one) && one.healthy(); });
  const bool healthy = std::ranges::all_of(contacts, &Contact::healthy);
  wire::JsonWriter out;
  out.open('{').field("Healthy", healthy).field("FailureTolerance", std::max(live, quorum) - quorum);
  out.key("Servers").open('[');
  for (const Contact& contact : contacts) write_server_health(out, context, contact);
  respond(Reply{.status = healthy ? 200u : 429u, .head = out.close(']').close('}').take()});
}

void autopilot_health(const Request& request, Context& context, Respond respond) {
  at_leader("GET", request, context, health_at_leader, std::move(respond));
}

Result<Reply> autopilot_configuration(const Request&, const View&) {
  wire::JsonWriter out;
  out.open('{').field("CleanupDeadServers", false).field("LastContactThreshold", kContactLimit);
  out.field("MaxTrailingLogs", 0).field("MinQuorum", 0).field("ServerStabilizationTime", Duration::zero());
  out.field("RedundancyZoneTag", "").field("DisableUpgradeMigration", false).field("UpgradeVersionTag", "");
  return json_reply(out.field("CreateIndex", 1).field("ModifyIndex", 1).close('}').take());
}

Result<Reply> fixed_autopilot(const Request&, const View&) {
  return text_reply(403, "Endpoint is blocked by agent configuration: the settings of autopilot are fixed");
}

// ---- The leader

void transfer_at_leader(const Request& request, Context& context, const std::vector<Contact>& contacts,
                        Respond respond) {
  const std::string_view id = request.target.get("id");
  const auto target = std::ranges::find_if(contacts, [&](const Contact& one) {
    if (!id.empty()) return has_server_id(context, one.member, id);
    return one.member.id != context.member->member_id() && !one.member.is_learner && one.healthy();
  });
  if (target == contacts.end()) {
    return respond(fail(Code::Refused, id.empty()
                                           ? "no other voter is healthy"
                                           : "id " + json_string(id) + " was not found in the Raft configuration"));
  }
  context.member->move_leader(node::Caller::of(request.author.subject), target->member.id,
                              [respond = std::move(respond)](const Result<>& moved) mutable {
                                moved ? respond(json_reply(R"({"Success":true})"))
                                      : respond(fail(Code::Refused, moved.error().message));
                              });
}

void transfer_leader(const Request& request, Context& context, Respond respond) {
  at_leader("POST", request, context, transfer_at_leader, std::move(respond));
}

// ---- Other servers

// Needs no leader, because the caller may be a founder that the first election lacks.
void server_report(const Request&, Context& context, Respond respond) {
  const View& view = context.live.view();
  if (!view.options().own_node) return respond(members_are_fixed());
  const MemberSetup& setup = context.monitor->setup();
  ServerReport report{.self = {.name = view.options().name},
                      .datacenter = view.options().datacenter,
                      .cluster_id = context.member->cluster_id(),
                      .founders = setup.founders};
  if (setup.address) report.self.address = setup.address->text();
  for (const registry::Member& member : view.membership().members) {
    if (member.id != server_id(context, context.member->member_id())) {
      report.servers.push_back(member.address.text());
    } else if (!setup.address) {
      report.self.address = member.address.text();
    }
  }
  respond(json_reply(encode_report(report)));
}

void join_cluster(const Request& request, Context& context, Respond respond) {
  constexpr uint16_t kGossipPort = 8301;
  if (!context.live.view().options().own_node) return respond(members_are_fixed());
  if (!context.process.join || request.target.has("wan")) {
    return respond(text_reply(403, "Endpoint is blocked by agent configuration: start the new agent with -retry-join"));
  }
  const Result<env::Address> server = discovery::parse_host_or_address(request.argument, kGossipPort);
  if (!server) return respond(server.error());
  context.process.join(*server, [respond = std::move(respond)](const Result<>& joined) mutable {
    joined ? respond(empty_reply()) : respond(joined.error());
  });
}

constexpr Route kMemberRoutes[] = {
    {"GET", "/v1/operator/raft/configuration", raft_configuration},
    {.method = "DELETE", .path = kPeerPath, .call = remove_peer},
    {.method = "POST", .path = "/v1/operator/raft/transfer-leader", .call = transfer_leader},
    {.method = "GET", .path = "/v1/operator/autopilot/health", .call = autopilot_health},
    {"GET", "/v1/operator/autopilot/configuration", autopilot_configuration},
    {"PUT", "/v1/operator/autopilot/configuration", fixed_autopilot},
    {.method = "PUT", .path = "/v1/agent/join/", .call = join_cluster, .local = true},
    {.method = "PUT", .path = "/v1/agent/leave", .call = leave_cluster, .local = true},
    {.method = "PUT", .path = "/v1/agent/force-leave/", .missing = "Missing node name", .call = force_leave},
    {.method = "GET", .path = kServerReportPath, .call = server_report, .internal = true},
    {.method = "PUT", .path = kJoinPath, .call = join_server, .internal = true},
};

}  // namespace

std::span<const Route> member_routes() { return kMemberRoutes; }

}  // namespace witan::api::consul
