// The endpoints that describe this process and the other agents.
#include <algorithm>
#include <map>
#include <utility>

#include <absl/strings/str_join.h>

#include "api/consul/federation/federation.h"
#include "api/consul/operators/endpoints.h"
#include "api/consul/operators/pool.h"

namespace witan::api::consul {
namespace {

constexpr std::string_view kBuildDate = "1970-01-01T00:00:01Z";

// The protocol numbers are those of kConsulVersion. Status 1 means alive, and 4 failed.
std::string pool_member_json(const PoolMember& member, const std::string& dc, bool acls) {
  wire::TextMap tags = {{"build", std::string(kConsulVersion) + ":witan"},
                        {"dc", dc},
                        {"id", member.id},
                        {"role", member.server ? "consul" : "node"},
                        {"segment", ""},
                        {"vsn", "2"},
                        {"vsn_min", "2"},
                        {"vsn_max", "3"}};
  if (member.server)
    tags.insert({{"acls", acls ? "1" : "0"}, {"port", std::to_string(member.address.port)}, {"raft_vsn", "3"}});
  const env::Address shown = member.wan_address.value_or(member.address);
  wire::JsonWriter out;
  out.open('{').field("Name", member.name).field("Addr", shown.host).field("Port", shown.port);
  out.field("Tags", tags).field("Status", member.failed ? 4 : 1);
  out.field("ProtocolMin", 1).field("ProtocolMax", 5).field("ProtocolCur", 2);
  return out.field("DelegateMin", 2).field("DelegateMax", 5).field("DelegateCur", 4).close('}').take();
}

void add_wan(const Federation& federation, std::vector<PoolMember>& pool) {
  for (PoolMember& member : pool) {
    if (member.server) member.wan_address = federation.wan_address_of(member.id);
  }
  for (const Federation::Datacenter& other : federation.datacenters()) {
    for (const Federation::Contact& one : other.servers) {
      if (!one.name.empty()) pool.push_back({one.name, one.id, one.address, true, !one.problem.empty(), other.name});
    }
  }
}

using Stats = std::map<std::string, wire::TextMap>;

void add_server_stats(const View& view, const Federation* federation, Stats& stats) {
  const discovery::Membership& membership = view.membership();
  const bool leads = membership.leader == view.options().name;
  stats["consul"].insert(
      {{"known_datacenters", std::to_string(federation == nullptr ? 1 : federation->datacenters().size())},
       {"leader", leads ? "true" : "false"},
       {"leader_addr", leader_address(view)}});
  const std::string servers = absl::StrJoin(membership.members, " ", [](std::string* out, const registry::Member& one) {
    *out +=
        fmt::format("{{Suffrage:{} ID:{} Address:{}}}", one.voter ? "Voter" : "Nonvoter", one.id, one.address.text());
  });
  const auto peers = std::ranges::count_if(
      membership.members, [&](const registry::Member& one) { return one.voter && one.name != view.options().name; });
  stats["raft"] = {{"latest_configuration", '[' + servers + ']'},
                   {"num_peers", std::to_string(peers)},
                   {"protocol_version", "3"},
                   {"revision", std::to_string(view.revision().value)},
                   {"state", leads ? "Leader" : "Follower"}};
  const std::vector<PoolMember> pool = pool_of(view);
  stats["serf_lan"] = {{"failed", std::to_string(std::ranges::count_if(pool, &PoolMember::failed))},
                       {"left", "0"},
                       {"members", std::to_string(pool.size())}};
}

Stats stats_of(const View& view, const Federation* federation, const Request& request) {
  const discovery::Caller& caller = request.caller;
  std::vector<registry::CheckPtr> checks = checks_of(view, caller);
  std::erase_if(checks, [](const registry::CheckPtr& check) { return check->id == registry::kMemberCheck; });
  const auto count = [&](registry::CheckKind kind) {
    return std::to_string(std::ranges::count_if(checks, [&](auto& check) { return check->probe.kind == kind; }));
  };
  Stats stats;
  stats["agent"] = {{"check_monitors", count(registry::CheckKind::Script)},
                    {"check_ttls", count(registry::CheckKind::Ttl)},
                    {"checks", std::to_string(checks.size())},
                    {"services", std::to_string(services_of(view, caller).size())}};
  stats["build"] = {{"prerelease", ""}, {"revision", "witan"}, {"version", std::string(kConsulVersion)}};
  stats["consul"] = {{"acl", request.clearance.enforced() ? "enabled" : "disabled"},
                     {"server", view.options().client_agent ? "false" : "true"}};
  if (!view.options().client_agent) add_server_stats(view, federation, stats);
  return stats;
}

}  // namespace

Result<Reply> agent_members(const Request& request, const View& view, const Federation* federation) {
  const bool wan = !request.target.get("wan").empty();
  std::vector<PoolMember> pool = pool_of(view);
  if (wan && federation != nullptr) add_wan(*federation, pool);
  std::erase_if(pool, [&](const PoolMember& member) {
    return (wan && !member.server) || !request.clearance.may_read(auth::Resource::Node, member.name);
  });
  return list_reply(std::move(pool), request.target.get("filter"),
                    [wan, acls = request.clearance.enforced(), dc = view.options().datacenter](PoolMember member) {
                      if (member.datacenter.empty()) member.datacenter = dc;
                      if (wan) member.name += '.' + member.datacenter;
                      return pool_member_json(member, member.datacenter, acls);
                    });
}

// Describes the node of the caller, because clients use its name in further requests.
Result<Reply> agent_self(const Request& request, const View& view, const Federation* federation) {
  const Options& options = view.options();
  const AgentNode node = agent_node(view, request.caller);
  PoolMember self{.name = node.name, .id = "", .address = {node.address, 0}, .server = !options.client_agent};
  for (const registry::Member& member : view.membership().members) {
    if (self.server && member.name == node.name) self = {member.name, member.id, member.address};
  }
  const registry::NodePtr stored = view.catalog().node(node.name);
  const bool has_key = stored && stored->source.writable();
  if (has_key && !stored->id.empty()) self.id = stored->id;
  wire::JsonWriter out;
  out.open('{').key("Config").open('{').field("Datacenter", options.datacenter);
  out.field("PrimaryDatacenter", options.primary()).field("NodeName", self.name).field("NodeID", self.id);
  out.field("Revision", "witan").field("Server", self.server).field("Version", kConsulVersion);
  out.field("BuildDate", kBuildDate).close('}');
  out.key("DebugConfig").open('{').field("Datacenter", options.datacenter).field("NodeName", self.name);
  out.field("SessionTTLMin", options.min_session_ttl)
      .field("ACLsEnabled", request.clearance.enforced())
      .field("ConnectEnabled", true);
  out.field("AdvertiseAddrLAN", node.address).field("GRPCPort", -1).field("GRPCTLSPort", -1).close('}');
  out.key("Coord")
      .raw("null")
      .key("Member")
      .raw(pool_member_json(self, options.datacenter, request.clearance.enforced()))
      .key("Stats")
      .open('{');
  for (const auto& [section, values] : stats_of(view, federation, request)) out.field(section, values);
  return json_reply(out.close('}').field("Meta", has_key ? stored->meta : wire::TextMap()).close('}').take());
}

Result<Reply> agent_version(const Request& /*request*/, const View& /*view*/) {
  wire::JsonWriter out;
  out.open('{').field("SHA", "witan").field("BuildDate", kBuildDate).field("HumanVersion", kConsulVersion);
  return json_reply(out.field("FIPS", "").close('}').take());
}

}  // namespace witan::api::consul
