#include "simulation/sim/datacenters/deployment.h"

#include <utility>

#include "foundation/base/check.h"

namespace witan::sim::datacenters {
namespace {

constexpr MachineId kMostMembers = 3;
constexpr uint16_t kServicePort = 5432;

MachineId first_machine(const Site& site) { return site.datacenter == Datacenter::Primary ? 11 : 21; }

discovery::Options registry_options(const Site& site) {
  return {.datacenter = name_of(site.datacenter),
          .primary_datacenter = name_of(Datacenter::Primary),
          .acl = {.enabled = true, .default_allow = false}};
}

}  // namespace

std::vector<MachineId> Site::member_machines() const {
  std::vector<MachineId> machines;
  machines.reserve(members.size());
  for (const Member& member : members) machines.push_back(member.machine());
  return machines;
}

env::Address upstream_address(MachineId source, Datacenter target) {
  return {Network::host_of(source), target == Datacenter::Primary ? uint16_t{9001} : uint16_t{9002}};
}

Deployment::Deployment(const Plan& drawn)
    : plan(drawn), rng(plan.seed), scheduler(rng.fork("scheduler"), plan.random_order),
      network(scheduler, rng.fork("network"), plan.network), journal(scheduler) {
  history.replication_token = secret_of(kReplicationToken);
  Site& primary = sites.emplace_back(scheduler, history, Datacenter::Primary);
  Site& secondary = sites.emplace_back(scheduler, history, Datacenter::Secondary);
  add_members(primary, plan.members);
  add_members(secondary, rng.chance(1, 2) ? 1 : kMostMembers);
  link_members(primary, secondary);
  link_members(secondary, primary);
  for (Site& one : sites) {
    add_agent(one);
    add_proxies(one);
  }
}

void Deployment::add_members(Site& site, size_t count) {
  CHECK(count <= kMostMembers, "the next machine is that of the agent");
  std::vector<MachineId> machines;
  for (MachineId machine = first_machine(site); machines.size() < count; ++machine) machines.push_back(machine);
  for (const MachineId machine : machines) {
    site.members.emplace_back(context(machine), machine, node_options(plan.settings, machine, machines),
                              site.recorder.observe(machine), Rng(rng.next()));
  }
}

void Deployment::link_members(Site& site, const Site& other) {
  Member::Linked linked{.registry = registry_options(site)};
  discovery::AclOptions& acl = linked.registry.acl;
  if (site.datacenter == Datacenter::Primary) {
    acl.initial_management = kManagementSecret;
  } else {
    acl.replication_token = history.replication_token;
  }
  for (const Member& member : other.members)
    linked.seeds.push_back({name_of(other.datacenter), member.client_address()});
  for (Member& member : site.members) member.link(linked);
}

void Deployment::add_agent(Site& site) {
  const MachineId machine = first_machine(site) + kMostMembers;
  agent::AgentOptions options{.registry = registry_options(site), .peer_ports = rng.chance(1, 2), .data_dir = "data"};
  for (const Member& member : site.members) {
    options.endpoints.push_back(options.peer_ports ? member.options().peer_listen : member.client_address());
  }
  discovery::Options& registry = options.registry;
  registry.name = fmt::format("m{}", machine);
  registry.address = Network::host_of(machine);
  registry.acl.agent_token = kManagementSecret;
  registry.own_node = true;
  registry.client_agent = true;
  for (const char* const right : kRights)
    registry.definitions.services.push_back(fmt::format(R"({{"Name":"{}"}})", right));
  site.agent = make_agent_host(context(machine), machine, std::move(options), Rng(rng.next()));
}

void Deployment::add_proxies(Site& site) {
  const MachineId destination = site.agent->machine() + 1;
  site.destination =
      make_proxy(site, destination, 0, {.listen = env::Address{Network::host_of(destination), kMeshPort}});
  const MachineId source = destination + 1;
  proxy::Plan ports;
  for (const Datacenter target : kDatacenters) {
    ports.upstreams.push_back({.name = kDestination,
                               .datacenter = target == site.datacenter ? "" : name_of(target),
                               .listen = upstream_address(source, target)});
  }
  site.source = make_proxy(site, source, site.source_number(), std::move(ports));
}

// Half of the proxies use the agent, and the others use the members.
std::unique_ptr<Host> Deployment::make_proxy(const Site& site, MachineId machine, size_t service, proxy::Plan ports) {
  ports.service = kServices[service];
  ports.local = {Network::host_of(machine), kServicePort};
  proxy::Options options{.token = secret_of(service), .plan = std::move(ports)};
  const std::vector<MachineId> servers = rng.chance(1, 2) ? std::vector{site.agent->machine()} : site.member_machines();
  for (const MachineId server : servers) options.servers.push_back({Network::host_of(server), Member::kConsulPort});
  return make_proxy_host(context(machine), machine, {std::move(options), identities, history}, Rng(rng.next()));
}

void Deployment::note(const std::string& event, const std::string& details) {
  ++counts[event];
  journal.note(fmt::format("{}: {}", event, details));
}

void Deployment::start_members() {
  for (Site& one : sites) {
    for (Member& member : one.members) {
      if (!member.running()) member.start();
    }
  }
}

void Deployment::start_hosts() {
  for (const Site& one : sites) {
    for (Host* const host : one.hosts()) host->start();
  }
}

void Deployment::restore_primary(const std::string& backup, int64_t revision_bump) {
  Site& primary = site(Datacenter::Primary);
  for (Member& member : primary.members) member.restore(backup, revision_bump, {}, rng.next());
  primary.recorder.on_restore();
  history.token_loss = model::TokenLoss::Either;
}

}  // namespace witan::sim::datacenters
