#include "api/consul/acl/trial.h"

#include <cstddef>
#include <string_view>
#include <utility>

#include "api/consul/link/protocol.h"
#include "api/consul/prepared/definition.h"

namespace witan::api::consul {
namespace {

using auth::Resource;
using auth::Verb;

// Bounds the work for one request. The report has only a few targets for each right anyway.
constexpr size_t kMaxTriedNeeds = 16;
constexpr size_t kMaxTriedEntries = 1000;

// A list of everything is meant to be filtered, so it counts only if the caller would see none of it.
template <Resource kResource>
void try_whole_list(Demand& demand) {
  if (demand.clearance.rights->allows_some(kResource, Verb::Read, {})) return;
  demand.needs.push_back({.resource = kResource, .prefix = true});
}

template <Resource kResource>
void try_named(Demand& demand) {
  demand.add(kResource, Verb::Read, demand.request.argument);
}

// An instance is shown only with the rights on its service and on its node.
void try_instances(Demand& demand, std::string_view service, bool in_mesh) {
  demand.add(Resource::Service, Verb::Read, service);
  const auto reads_all = [&](Resource resource) {
    return demand.clearance.rights->allows(resource, Verb::Read, auth::Names());
  };
  if (reads_all(Resource::Service) && reads_all(Resource::Node)) return;
  const registry::Catalog& catalog = demand.view.catalog();
  if (service.empty()) return;  // the cursor would have all services
  auto instances = in_mesh ? catalog.mesh_cursor(service) : catalog.service_cursor(service);
  while (instances.size() > 0 && demand.needs.size() < kMaxTriedNeeds) {
    const registry::Service& instance = *instances.take().second;
    if (demand.clearance.sees(instance)) continue;
    demand.add(Resource::Service, Verb::Read, instance.name);
    demand.add(Resource::Node, Verb::Read, instance.node);
  }
}

void try_service(Demand& demand) { try_instances(demand, demand.request.argument, false); }
void try_mesh_service(Demand& demand) { try_instances(demand, demand.request.argument, true); }

void try_entries(Demand& demand) {
  const Request& request = demand.request;
  if (!request.target.has("recurse") && !request.target.has("keys")) return;
  const std::string& root = demand.view.kv_root();
  const EntryFilter filter(demand.clearance, demand.view);
  View::Keys::Cursor entries = demand.view.keys().below(root + request.argument);
  for (size_t i = 0; i < kMaxTriedEntries && entries.size() > 0 && demand.needs.size() < kMaxTriedNeeds; ++i) {
    const std::string_view key = entries.take().first;
    if (!filter.shows(key)) demand.add(Resource::Entry, Verb::Read, key.substr(root.size()));
  }
}

void try_session(Demand& demand) {
  if (const SessionPtr session = demand.view.session(demand.request.argument)) {
    demand.add(Resource::Session, Verb::Read, session->node);
  }
}

// A query with a token of its own needs no right of its caller.
void try_execution(Demand& demand, std::string_view id_or_name) {
  const Result<PreparedQuery> query = resolve_query(demand.view, id_or_name);
  if (query && query->token.empty()) try_instances(demand, query->selection.service, query->selection.connect);
}

void try_query_read(Demand& demand) {
  const std::string_view argument = demand.request.argument;
  if (argument.ends_with("/execute")) return try_execution(demand, argument.substr(0, argument.rfind('/')));
  const Result<PreparedQuery> query = query_with_id(demand.view, argument);
  if (query && !query->name.empty()) demand.add(Resource::Query, Verb::Read, query->name);
}

void try_query_write(Demand& demand) {
  const Request& request = demand.request;
  for (const Result<PreparedQuery>& query : {parse_query(request.body), query_with_id(demand.view, request.argument)}) {
    if (query) demand.needs.push_back(need_to_write(*query, demand.clearance, demand.view));
  }
}

// An agent fetches this part of the catalog for its DNS.
void try_extract(Demand& demand) {
  const wire::Target& target = demand.request.target;
  if (target.has("in")) return;  // another datacenter judges the request
  if (target.has("node")) demand.add(Resource::Node, Verb::Read, target.get("node"));
  if (target.has("service")) try_instances(demand, target.get("service"), false);
  if (target.has("connect")) try_instances(demand, target.get("connect"), true);
  if (target.has("query")) try_execution(demand, target.get("query"));
}

// The inverse of encode_needs().
void try_for_agent(Demand& demand) {
  const wire::JsonDocument document(demand.request.body);
  for (const wire::Json need : document.root().items()) {
    const auto resource = static_cast<Resource>(need["resource"].number<uint8_t>());
    const auto verb = static_cast<Verb>(need["verb"].number<uint8_t>());
    if (resource > auth::kLastResource || verb > Verb::Write || demand.needs.size() >= kMaxTriedNeeds) return;
    demand.add(resource, verb, need["name"].text());
  }
}

// The routes whose endpoints filter their answers, or judge their requests themselves.
constexpr GuardRow kTrialRows[] = {
    {"GET", "/v1/kv/", try_entries},
    {"PUT", "/v1/txn", demand_for_txn},
    {"GET", "/v1/health/service/", try_service},
    {"GET", "/v1/health/checks/", try_service},
    {"GET", "/v1/health/connect/", try_mesh_service},
    {"GET", "/v1/health/node/", try_named<Resource::Node>},
    {"GET", "/v1/health/state/", try_whole_list<Resource::Node>},
    {"GET", "/v1/catalog/nodes", try_whole_list<Resource::Node>},
    {"GET", "/v1/catalog/services", try_whole_list<Resource::Service>},
    {"GET", "/v1/catalog/service/", try_service},
    {"GET", "/v1/catalog/connect/", try_mesh_service},
    {"GET", "/v1/catalog/node/", try_named<Resource::Node>},
    {"GET", "/v1/catalog/node-services/", try_named<Resource::Node>},
    {"GET", "/v1/session/info/", try_session},
    {"GET", "/v1/session/node/", try_named<Resource::Session>},
    {"GET", "/v1/session/list", try_whole_list<Resource::Session>},
    {"GET", "/v1/event/list", try_whole_list<Resource::Event>},
    {"GET", "/v1/connect/intentions", try_whole_list<Resource::Intention>},
    {"GET", "/v1/connect/intentions/", try_whole_list<Resource::Intention>},
    {"GET", "/v1/connect/intentions/exact", try_whole_list<Resource::Intention>},
    {"GET", "/v1/query", try_whole_list<Resource::Query>},
    {"GET", "/v1/query/", try_query_read},
    {"POST", "/v1/query", try_query_write},
    {"PUT", "/v1/query/", try_query_write},
    {"DELETE", "/v1/query/", try_query_write},
    {"GET", kExtractPath, try_extract},
    {"PUT", kTrialPath, try_for_agent},
};

}  // namespace

Needs needs_to_try(const Route& route, const Request& request, const Clearance& clearance, const View& view) {
  Demand demand{request, view, clearance, {}};
  if (const RouteGuard guard = guard_of(route)) guard(demand);
  for (const GuardRow& row : kTrialRows) {
    if (row.path == route.path && row.method == route.method) row.guard(demand);
  }
  return std::move(demand.needs);
}

Needs needs_to_try(const dns::DnsNeed& lookup, const Clearance& clearance, const View& view) {
  using Kind = dns::DnsSubject::Kind;
  if (!lookup.datacenter.empty()) return {};
  const Request no_request;
  Demand demand{no_request, view, clearance, {}};
  switch (lookup.kind) {
    case Kind::Node: demand.add(Resource::Node, Verb::Read, lookup.name); break;
    case Kind::Service:
    case Kind::Mesh: try_instances(demand, lookup.name, lookup.kind == Kind::Mesh); break;
    case Kind::Query: try_execution(demand, lookup.name); break;
    case Kind::Address: try_whole_list<Resource::Node>(demand); break;
    case Kind::Unknown: break;
  }
  return std::move(demand.needs);
}

Needs needs_to_publish(std::string_view agent, const View& view) {
  Needs needs;
  for (const registry::ServicePtr& service : view.catalog().services_on(agent)) {
    if (service->origin != registry::kOriginAgent) continue;
    needs.push_back({Resource::Service, Verb::Write, service->name});
    if (service->proxy) needs.push_back({Resource::Service, Verb::Write, service->proxy->destination});
  }
  return needs;
}

std::string encode_needs(const Needs& needs) {
  wire::JsonWriter out;
  out.open('[');
  for (const auth::Need& need : needs) {
    out.open('{').field("resource", static_cast<int>(need.resource)).field("verb", static_cast<int>(need.verb));
    out.field("name", need.name).close('}');
  }
  return out.close(']').take();
}

}  // namespace witan::api::consul
