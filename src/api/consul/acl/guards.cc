#include "api/consul/acl/guards.h"

#include <algorithm>
#include <string>

#include <absl/strings/match.h>

#include "api/consul/connect/guards.h"
#include "api/consul/members/failure.h"
#include "foundation/base/check.h"
#include "services/discovery/registration.h"
#include "services/discovery/session_owner.h"

namespace witan::api::consul {

using auth::Resource;
using auth::Verb;

namespace {

constexpr std::string_view kServiceMaintenance = "_service_maintenance:";

// These ids act on the whole node, whichever service the check names. Sessions depend on serfHealth by default.
bool is_id_of_node(std::string_view id) {
  constexpr std::string_view kIds[] = {registry::kMemberCheck, kFailureCheck, "_node_maintenance"};
  return std::ranges::count(kIds, registry::segment(id), registry::segment) > 0;
}

}  // namespace

void Demand::add(Resource resource, Verb verb, std::string_view name) {
  const auto same = [&](const auth::Need& one) {
    return one.resource == resource && one.verb == verb && one.name == name;
  };
  if (std::ranges::any_of(needs, same)) return;
  needs.push_back({resource, verb, std::string(name), false, resource == Resource::Entry ? view.kv_root() : "", ""});
}

void Demand::use_node(Resource resource, Verb verb, std::string_view node) {
  add(resource, verb, node);
  if (const registry::NodePtr stored = view.catalog().node(node)) add(resource, verb, stored->name);
}

void Demand::write_service(std::string_view node, const registry::Service& service) {
  const registry::ServicePtr before = view.catalog().service(node, service.id);
  if (before) add(Resource::Service, Verb::Write, before->name);
  if (!before || !service.name.empty()) add(Resource::Service, Verb::Write, service.name);
  // A check without its instance belongs to the node. A new instance would take over the check.
  if (!before && has_bound_session(view, node, service.id)) use_node(Resource::Node, Verb::Write, node);
  if (service.proxy) add(Resource::Service, Verb::Write, service.proxy->destination);
}

void Demand::use_intentions(Verb verb, std::string_view destination) {
  if (destination != "*") return add(Resource::Intention, verb, destination);
  if (verb == Verb::Read && clearance.rights->allows_some(Resource::Intention, verb, {})) return;
  needs.push_back({.resource = Resource::Intention, .verb = verb, .prefix = true});
}

void Demand::write_check(std::string_view node, const registry::Check& check, const registry::Service* new_service) {
  const auto write_owner = [&](const std::string& id) {
    if (new_service != nullptr && !id.empty() && absl::EqualsIgnoreCase(id, new_service->id)) {
      return write_service(node, *new_service);
    }
    const registry::ServicePtr service = id.empty() ? nullptr : view.catalog().service(node, id);
    service ? add(Resource::Service, Verb::Write, service->name) : use_node(Resource::Node, Verb::Write, node);
  };
  if (const registry::CheckPtr before = view.catalog().check(node, check.id)) write_owner(before->service_id);
  write_owner(check.service_id);
  if (is_id_of_node(check.id)) use_node(Resource::Node, Verb::Write, node);
  if (registry::segment(check.id).starts_with(kServiceMaintenance))
    write_owner(check.id.substr(kServiceMaintenance.size()));
}

// The body differs from those of all guards, so that no linker merges the functions.
void for_everybody(Demand& demand) { CHECK(false, "{} has no guard to run", demand.request.target.path); }

namespace {

// ---- Simple guards

// The token must be valid. The endpoint filters its answer, or judges each of its operations.
void by_endpoint(Demand& /*demand*/) {}

void acl_read(Demand& demand) { demand.add(Resource::Acl, Verb::Read); }
void acl_write(Demand& demand) { demand.add(Resource::Acl, Verb::Write); }
void operator_read(Demand& demand) { demand.add(Resource::Operator, Verb::Read); }
void operator_write(Demand& demand) { demand.add(Resource::Operator, Verb::Write); }
void agent_read(Demand& demand) { demand.add(Resource::Agent, Verb::Read, demand.view.options().name); }
void agent_write(Demand& demand) { demand.add(Resource::Agent, Verb::Write, demand.view.options().name); }
void event_write(Demand& demand) { demand.add(Resource::Event, Verb::Write, demand.request.argument); }
void service_read(Demand& demand) { demand.add(Resource::Service, Verb::Read, demand.request.argument); }
void service_write(Demand& demand) { demand.add(Resource::Service, Verb::Write, demand.request.argument); }
void leaf_write(Demand& demand) { demand.add(Resource::Service, Verb::Write, demand.request.target.get("service")); }
void agent_node_write(Demand& demand) { demand.use_node(Resource::Node, Verb::Write, demand.request.caller.agent); }

// ---- KV entries and sessions

void key_read(Demand& demand) {
  const Request& request = demand.request;
  if (!request.target.has("recurse") && !request.target.has("keys")) {
    demand.add(Resource::Entry, Verb::Read, request.argument);
  } else if (demand.view.options().acl.key_list_policy) {
    demand.add(Resource::Entry, Verb::List, request.argument);
  }
}

// A grant of etcd may allow writing without reading, and the answer to a condition shows the state of the entry.
void key_write(Demand& demand) {
  const wire::Target& target = demand.request.target;
  demand.add(Resource::Entry, Verb::Write, demand.request.argument);
  if (target.has("cas") || target.has("acquire") || target.has("release")) {
    demand.add(Resource::Entry, Verb::Read, demand.request.argument);
  }
}

void key_delete(Demand& demand) {
  key_write(demand);
  demand.needs.front().prefix = demand.request.target.has("recurse");
}

void new_session_write(Demand& demand) {
  const std::string owner = discovery::session_owner_of(*demand.clearance.rights);
  if (!owner.empty()) return demand.add(Resource::Session, Verb::Write, owner);
  if (const Result<std::string> node = node_of_new_session(demand.request, demand.view)) {
    demand.use_node(Resource::Session, Verb::Write, *node);
  }
}

void session_write(Demand& demand) {
  if (const SessionPtr session = demand.view.session(demand.request.argument)) {
    demand.add(Resource::Session, Verb::Write, discovery::controlling_name(*session, *demand.clearance.rights));
  }
}

// ---- The catalog

void catalog_write(Demand& demand) {
  const RequestBody body(demand.request.body);
  const wire::Json in = body.root();
  const registry::Node node = read_node(in, "NodeMeta");
  const registry::NodePtr before = demand.view.catalog().node(node.name);
  std::vector<wire::Json> checks = in["Checks"].items();
  if (in["Check"]) checks.push_back(in["Check"]);
  if (checks.size() > kMaxRegisteredChecks) return;
  const bool keeps_node = before && (in["SkipNodeUpdate"].flag() || encode(*before) == encode(node));
  if (!keeps_node || (!in["Service"] && checks.empty())) demand.use_node(Resource::Node, Verb::Write, node.name);
  const registry::Service service = read_service(in["Service"], "Service").service;
  if (in["Service"]) demand.write_service(node.name, service);
  for (const wire::Json check : checks) {
    demand.write_check(before ? before->name : node.name, read_catalog_check(check).check,
                       in["Service"] ? &service : nullptr);
  }
}

// The right on a node includes the deletion of its services and checks.
void catalog_delete(Demand& demand) {
  const RequestBody body(demand.request.body);
  const wire::Json in = body.root();
  const registry::Catalog& catalog = demand.view.catalog();
  std::string node = read_node(in, "NodeMeta").name;
  if (const registry::NodePtr stored = catalog.node(node)) node = stored->name;
  std::string id = in["ServiceID"].text();
  if (const registry::CheckPtr check = catalog.check(node, in["CheckID"].text()); check && id.empty()) {
    id = check->service_id;
  }
  const registry::ServicePtr service = id.empty() ? nullptr : catalog.service(node, id);
  if (service && !demand.clearance.rights->allows(Resource::Node, Verb::Write, node)) {
    return demand.add(Resource::Service, Verb::Write, service->name);
  }
  demand.add(Resource::Node, Verb::Write, node);
}

// ---- The services and checks of an agent

void registration_write(Demand& demand, const Registration& registration) {
  const std::string node = node_for(demand.view, demand.request, registration).name;
  const registry::Service* const service = registration.service ? &*registration.service : nullptr;
  if (service != nullptr) demand.write_service(node, *service);
  const registry::Service* const sidecar = registration.sidecar ? &*registration.sidecar : nullptr;
  if (sidecar != nullptr) demand.write_service(node, *sidecar);
  for (const CheckDefinition& one : registration.checks) {
    demand.write_check(node, one.check, sidecar != nullptr && one.check.service_id == sidecar->id ? sidecar : service);
  }
}

void new_service_write(Demand& demand) {
  if (const auto parsed = parse_service_registration(demand.request.body)) registration_write(demand, *parsed);
}

void new_check_write(Demand& demand) {
  if (const auto parsed = parse_check_registration(demand.request.body)) registration_write(demand, *parsed);
}

template <Verb kVerb>
void own_service_use(Demand& demand) {
  const Request& request = demand.request;
  const std::string node = node_of_service(demand.view, request.caller, request.argument).name;
  if (const registry::ServicePtr service = demand.view.catalog().service(node, request.argument)) {
    demand.add(Resource::Service, kVerb, service->name);
  }
}

void own_check_write(Demand& demand) {
  const std::string node = node_of_check(demand.view, demand.request.caller, demand.request.argument).name;
  if (const registry::CheckPtr check = demand.view.catalog().check(node, demand.request.argument)) {
    demand.write_check(node, *check);
  }
}

void own_node_write(Demand& demand) {
  demand.add(Resource::Node, Verb::Write, node_of_check(demand.view, demand.request.caller, "_node_maintenance").name);
}

// One row for each route, on one line.
constexpr GuardRow kGuardRows[] = {
    {"GET", "/v1/kv/", key_read},
    {"PUT", "/v1/kv/", key_write},
    {"DELETE", "/v1/kv/", key_delete},
    {"PUT", "/v1/kv-forecast", by_endpoint},
    {"PUT", "/v1/txn", by_endpoint},
    {"GET", "/v1/health/service/", by_endpoint},
    {"GET", "/v1/health/checks/", by_endpoint},
    {"GET", "/v1/health/node/", by_endpoint},
    {"GET", "/v1/health/state/", by_endpoint},
    {"GET", "/v1/health/connect/", by_endpoint},
    {"GET", "/v1/health/ingress/", by_endpoint},
    {"GET", "/v1/catalog/datacenters", for_everybody},
    {"GET", "/v1/catalog/nodes", by_endpoint},
    {"GET", "/v1/catalog/services", by_endpoint},
    {"GET", "/v1/catalog/service/", by_endpoint},
    {"GET", "/v1/catalog/connect/", by_endpoint},
    {"GET", "/v1/catalog/gateway-services/", by_endpoint},
    {"GET", "/v1/catalog/node/", by_endpoint},
    {"GET", "/v1/catalog/node-services/", by_endpoint},
    {"PUT", "/v1/catalog/register", catalog_write},
    {"PUT", "/v1/catalog/deregister", catalog_delete},
    {"PUT", "/v1/session/create", new_session_write},
    {"PUT", "/v1/session/destroy/", session_write},
    {"PUT", "/v1/session/renew/", session_write},
    {"GET", "/v1/session/info/", by_endpoint},
    {"GET", "/v1/session/node/", by_endpoint},
    {"GET", "/v1/session/list", by_endpoint},
    {"PUT", "/v1/agent/service/register", new_service_write},
    {"PUT", "/v1/agent/service/deregister/", own_service_use<Verb::Write>},
    {"PUT", "/v1/agent/service/maintenance/", own_service_use<Verb::Write>},
    {"PUT", "/v1/agent/maintenance", own_node_write},
    {"PUT", "/v1/agent/check/register", new_check_write},
    {"PUT", "/v1/agent/check/deregister/", own_check_write},
    {"PUT", "/v1/agent/check/pass/", own_check_write},
    {"PUT", "/v1/agent/check/warn/", own_check_write},
    {"PUT", "/v1/agent/check/fail/", own_check_write},
    {"PUT", "/v1/agent/check/update/", own_check_write},
    {"GET", "/v1/agent/services", by_endpoint},
    {"GET", "/v1/agent/checks", by_endpoint},
    {"GET", "/v1/agent/members", by_endpoint},
    {"GET", "/v1/agent/health/service/id/", own_service_use<Verb::Read>},
    {"GET", "/v1/agent/service/", own_service_use<Verb::Read>},
    {"GET", "/v1/agent/health/service/name/", service_read},
    {"GET", "/v1/agent/self", agent_read},
    {"GET", "/v1/agent/metrics", agent_read},
    {"GET", "/v1/agent/version", for_everybody},
    {"PUT", "/v1/agent/reload", agent_write},
    {"PUT", "/v1/agent/leave", agent_write},
    {"PUT", "/v1/agent/join/", agent_write},
    {"PUT", "/v1/agent/token/", agent_write},
    {"PUT", "/v1/agent/force-leave/", operator_write},
    {"PUT", "/v1/event/fire/", event_write},
    {"GET", "/v1/event/list", by_endpoint},
    {"GET", "/v1/snapshot", acl_write},
    {"PUT", "/v1/snapshot", acl_write},
    {"GET", "/v1/operator/raft/configuration", operator_read},
    {"GET", "/v1/operator/autopilot/health", operator_read},
    {"GET", "/v1/operator/autopilot/configuration", operator_read},
    {"DELETE", "/v1/operator/raft/peer", operator_write},
    {"POST", "/v1/operator/raft/transfer-leader", operator_write},
    {"PUT", "/v1/operator/autopilot/configuration", operator_write},
    {"GET", "/v1/status/leader", for_everybody},
    {"GET", "/v1/status/peers", for_everybody},
    {"GET", "/v1/connect/ca/roots", for_everybody},
    {"GET", "/v1/agent/connect/ca/roots", for_everybody},
    {"GET", "/v1/connect/ca/configuration", operator_write},
    {"PUT", "/v1/connect/ca/configuration", operator_write},
    {"PUT", "/v1/connect/ca/rotate", operator_write},
    {"GET", "/v1/agent/connect/ca/leaf/", service_write},
    {"POST", "/v1/agent/connect/authorize", authorization_use},
    {"GET", "/v1/connect/intentions", by_endpoint},
    {"POST", "/v1/connect/intentions", intention_write},
    {"GET", "/v1/connect/intentions/", by_endpoint},
    {"PUT", "/v1/connect/intentions/", intention_write},
    {"DELETE", "/v1/connect/intentions/", intention_write},
    {"GET", "/v1/connect/intentions/exact", by_endpoint},
    {"PUT", "/v1/connect/intentions/exact", intention_write},
    {"DELETE", "/v1/connect/intentions/exact", intention_write},
    {"GET", "/v1/connect/intentions/match", match_read},
    {"GET", "/v1/connect/intentions/check", decision_read},
    {"PUT", "/v1/config", config_entry_write},
    {"GET", "/v1/config/", config_entry_read},
    {"DELETE", "/v1/config/", config_entry_write},
    {"GET", "/v1/query", by_endpoint},
    {"POST", "/v1/query", by_endpoint},
    {"GET", "/v1/query/", by_endpoint},
    {"PUT", "/v1/query/", by_endpoint},
    {"DELETE", "/v1/query/", by_endpoint},
    {"PUT", "/v1/acl/bootstrap", for_everybody},
    {"GET", "/v1/acl/replication", for_everybody},
    {"GET", "/v1/acl/token/self", by_endpoint},
    {"GET", "/v1/acl/tokens", acl_read},
    {"GET", "/v1/acl/token/", acl_read},
    {"GET", "/v1/acl/policies", acl_read},
    {"GET", "/v1/acl/policy/", acl_read},
    {"GET", "/v1/acl/policy/name/", acl_read},
    {"GET", "/v1/acl/roles", acl_read},
    {"GET", "/v1/acl/role/", acl_read},
    {"GET", "/v1/acl/role/name/", acl_read},
    {"PUT", "/v1/acl/token", acl_write},
    {"PUT", "/v1/acl/token/", acl_write},
    {"PUT", "/v1/acl/policy", acl_write},
    {"PUT", "/v1/acl/policy/", acl_write},
    {"PUT", "/v1/acl/role", acl_write},
    {"PUT", "/v1/acl/role/", acl_write},
    {"DELETE", "/v1/acl/token/", acl_write},
    {"DELETE", "/v1/acl/policy/", acl_write},
    {"DELETE", "/v1/acl/role/", acl_write},
    {"GET", "/v1/acl/templated-policies", acl_read},
    {"GET", "/v1/acl/templated-policy/name/", acl_read},
    {"POST", "/v1/acl/templated-policy/preview/", acl_read},
    {"GET", "/v1/acl/auth-methods", acl_read},
    {"PUT", "/v1/acl/auth-method", acl_write},
    {"GET", "/v1/acl/auth-method/", acl_read},
    {"PUT", "/v1/acl/auth-method/", acl_write},
    {"DELETE", "/v1/acl/auth-method/", acl_write},
    {"GET", "/v1/acl/binding-rules", acl_read},
    {"PUT", "/v1/acl/binding-rule", acl_write},
    {"GET", "/v1/acl/binding-rule/", acl_read},
    {"PUT", "/v1/acl/binding-rule/", acl_write},
    {"DELETE", "/v1/acl/binding-rule/", acl_write},
    {"POST", "/v1/acl/login", for_everybody},
    {"POST", "/v1/acl/logout", for_everybody},
    {"PUT", "/v1/internal/agent/certificate", agent_node_write},
    {"PUT", "/v1/internal/agent/report", agent_node_write},
    {"PUT", "/v1/internal/agent/publish", agent_node_write},
    {"PUT", "/v1/internal/agent/leave", agent_node_write},
    {"GET", "/v1/internal/agent/endpoints", for_everybody},
    {"GET", "/v1/internal/agent/extract", by_endpoint},
    {"GET", "/v1/internal/agent/rights", by_endpoint},
    {"PUT", "/v1/internal/agent/trial", by_endpoint},
    {"PUT", "/v1/internal/agent/sign", leaf_write},
    {"PUT", "/v1/internal/datacenter/hello", for_everybody},
    {"GET", "/v1/internal/datacenter/position", for_everybody},
    {"PUT", "/v1/internal/datacenter/select", by_endpoint},
    {"GET", "/v1/internal/datacenter/replica", acl_write},
    {"PUT", "/v1/internal/datacenter/intermediate", acl_write},
    {"GET", "/v1/internal/server/report", for_everybody},
    {"PUT", "/v1/internal/server/join", acl_write},
    {"*", "/v1/acl/", for_everybody},
    {"GET", "/v1/coordinate/datacenters", for_everybody},
    {"GET", "/v1/coordinate/nodes", for_everybody},
    {"GET", "/v1/coordinate/node/", for_everybody},
    {"*", "/v1/coordinate/", for_everybody},
    {"*", "/v1/discovery-chain/", for_everybody},
    {"*", "/v1/peering/", for_everybody},
    {"*", "/v1/peerings", for_everybody},
    {"*", "/v1/agent/monitor", for_everybody},
    {"*", "/v1/agent/host", for_everybody},
    {"*", "/v1/agent/metrics/stream", for_everybody},
    {"*", "/v1/internal/", for_everybody},
    {"*", "/v1/operator/", for_everybody},
};

}  // namespace

std::span<const GuardRow> guard_rows() { return kGuardRows; }

RouteGuard guard_of(const Route& route) {
  for (const GuardRow& row : kGuardRows) {
    if (row.path == route.path && row.method == route.method) return row.guard;
  }
  return nullptr;
}

}  // namespace witan::api::consul
