// The endpoints of /v1/agent for services and checks. They act on the node of the caller (discovery/identity.h).
#include <algorithm>
#include <utility>

#include <absl/strings/match.h>

#include "api/consul/codec.h"
#include "api/consul/routes.h"
#include "foundation/base/digest.h"
#include "foundation/base/json.h"
#include "foundation/wire/lossy_json.h"
#include "services/discovery/registration.h"

namespace witan::api::consul {
namespace {

// The node of the service in the argument.
std::string node_of(const Request& request, const View& view) {
  return node_of_service(view, request.caller, request.argument).name;
}

// Derived and foreign records do not belong to an agent.
template <class Ptr>
std::vector<Ptr> only_writable(std::vector<Ptr> records) {
  std::erase_if(records, [](const Ptr& record) { return !record->source.writable(); });
  return records;
}

template <class Record>
Result<Record> require_known(std::optional<Record> record, std::string_view noun, std::string_view id) {
  if (record && record->source.writable()) return std::move(*record);
  return fail(Code::NotFound, fmt::format("Unknown {0} ID {1}. Ensure that the {0} ID is passed, not the {0} name.",
                                          noun, json_string(id)));
}

Result<registry::Service> own_service(const Request& request, Draft& draft) {
  return require_known(find_service(draft, node_of(request, draft.view()), request.argument), "service",
                       request.argument);
}

Result<registry::Check> own_check(const Request& request, Draft& draft) {
  const AgentNode node = node_of_check(draft.view(), request.caller, request.argument);
  return require_known(find_check(draft, node.name, request.argument), "check", request.argument);
}

template <size_t kSize>
constexpr std::array<Route, kSize> as_local(std::array<Route, kSize> routes) {
  for (Route& route : routes) route.local = true;
  return routes;
}

// ---- Registration

void delete_copies(const Request& request, Draft& draft, const registry::Service& service) {
  for (const registry::ServicePtr& copy : copies_of(draft.view(), request.caller, service)) {
    delete_service(draft, copy->node, copy->id);
  }
}

Result<Reply> register_for_caller(const Request& request, Draft& draft, Registration registration) {
  if (std::ranges::any_of(registration.checks, [](const auto& check) { return !check.command.empty(); })) {
    return fail(Code::Refused,
                "Scripts are disabled on this agent from remote calls; define the check in a configuration file");
  }
  const auto is_reserved = [](const auto& one) {
    return absl::EqualsIgnoreCase(one.check.id, std::string(registry::kMemberCheck));
  };
  if (draft.view().options().client_agent && std::ranges::any_of(registration.checks, is_reserved)) {
    return fail(Code::Invalid, "Invalid check: the ID serfHealth belongs to the agent itself");
  }
  const AgentNode node = node_for(draft.view(), request, registration);
  if (registration.service) {
    registration.service->node = node.name;
    delete_copies(request, draft, *registration.service);
  }
  TRY(register_on(draft, node, std::move(registration)));
  return empty_reply();
}

Result<Reply> register_service(const Request& request, Draft& draft) {
  Registration registration = TRY(parse_service_registration(request.body));
  const std::string_view replace = request.target.get("replace-existing-checks");
  if (replace.empty() ? request.target.has("replace-existing-checks") : replace == "true") {
    const std::string node = node_for(draft.view(), request, registration).name;
    for (const registry::CheckPtr& old : draft.view().catalog().checks_of(node, registration.service->id)) {
      const auto same = [&](const CheckDefinition& one) { return absl::EqualsIgnoreCase(one.check.id, old->id); };
      if (std::ranges::none_of(registration.checks, same)) delete_check(draft, node, old->id);
    }
  }
  return register_for_caller(request, draft, std::move(registration));
}

Result<Reply> register_check(const Request& request, Draft& draft) {
  return register_for_caller(request, draft, TRY(parse_check_registration(request.body)));
}

Result<Reply> deregister_service(const Request& request, Draft& draft) {
  const registry::Service service = TRY(own_service(request, draft));
  delete_service(draft, service.node, service.id);
  delete_copies(request, draft, service);
  return empty_reply();
}

Result<Reply> deregister_check(const Request& request, Draft& draft) {
  const registry::Check check = TRY(own_check(request, draft));
  delete_check(draft, check.node, check.id);
  return empty_reply();
}

// Maintenance is a critical check: of the service in the argument, or else of the node.
Result<Reply> maintenance(const Request& request, Draft& draft) {
  if (!request.target.has("enable")) return fail(Code::Invalid, "Missing value for enable");
  const std::string_view value = request.target.get("enable");
  const bool enable = TRY(parse_flag(value, "Invalid value for enable: " + json_string(value)));
  const bool of_node = request.argument.empty();
  if (!of_node) TRY(own_service(request, draft));
  registry::Check check{.id = of_node ? "_node_maintenance" : "_service_maintenance:" + request.argument,
                        .name = of_node ? "Node Maintenance Mode" : "Service Maintenance Mode",
                        .service_id = request.argument,
                        .notes = std::string(request.target.get("reason"))};
  if (check.notes.empty()) {
    check.notes =
        fmt::format("Maintenance mode is enabled for this {}, but no reason was provided. This is a default message.",
                    of_node ? "node" : "service");
  }
  const std::string node = node_of_check(draft.view(), request.caller, check.id).name;
  if (!enable) {
    delete_check(draft, node, check.id);
  } else if (const auto before = find_check(draft, node, check.id); !before || before->status != check.status) {
    return register_for_caller(request, draft, {.checks = {{check}}});  // as in Consul, the first reason stays
  }
  return empty_reply();
}

// ---- Reports of TTL checks

Result<Reply> report_ttl(const Request& request, Draft& draft, registry::Status status, std::string_view output) {
  registry::Check check = TRY(own_check(request, draft));
  if (check.probe.kind != registry::CheckKind::Ttl) {
    return fail(Code::Refused, fmt::format("CheckID {} does not have associated TTL", json_string(check.id)));
  }
  report(draft, std::move(check), status, output);
  return empty_reply();
}

template <registry::Status kStatus>
Result<Reply> report_as(const Request& request, Draft& draft) {
  return report_ttl(request, draft, kStatus, request.target.get("note"));
}

Result<Reply> update_check(const Request& request, Draft& draft) {
  // The output of a script may have any bytes, and the report of a failure must not be lost.
  const RequestBody body(wire::with_valid_characters(request.body));
  const std::string name = body.root()["Status"].text();
  const std::string output = body.root()["Output"].text();
  TRY(body.check());
  const std::optional<registry::Status> status = registry::parse_status(name);
  if (!status) return fail(Code::Invalid, fmt::format("Invalid check status: '{}'", name));
  return report_ttl(request, draft, *status, output);
}

// ---- Reads

Result<Reply> agent_services(const Request& request, Draft& draft) {
  const View& view = draft.view();
  auto services = services_of(view, request.caller);
  std::erase_if(services,
                [&](const auto& one) { return !request.clearance.may_read(auth::Resource::Service, one->name); });
  return collection_reply(
      services.size(), request.target.get("filter"),
      [services, dc = view.options().datacenter](size_t i) { return agent_service_json(*services[i], dc); },
      [services](size_t i) { return services[i]->id; });
}

Result<Reply> agent_checks(const Request& request, Draft& draft) {
  const registry::Catalog& catalog = draft.view().catalog();
  auto checks = checks_of(draft.view(), request.caller);
  std::erase_if(checks, [&](const registry::CheckPtr& check) {
    if (!request.clearance.limited()) return false;
    const registry::ServicePtr service = catalog.service(check->node, check->service_id);
    return service ? !request.clearance.may_read(auth::Resource::Service, service->name)
                   : !request.clearance.sees(*check, nullptr);
  });
  std::vector<registry::ServicePtr> services;
  for (const registry::CheckPtr& check : checks) services.push_back(catalog.service(check->node, check->service_id));
  return collection_reply(
      checks.size(), request.target.get("filter"),
      [checks, services](size_t i) { return check_json(*checks[i], services[i].get()); },
      [checks](size_t i) { return checks[i]->id; });
}

std::string service_hash(const Request& request, const View& view) {
  const registry::ServicePtr service = view.catalog().service(node_of(request, view), request.argument);
  const auto digest = sha1(service ? encode(*service) : "");
  return fmt::format("{:02x}", fmt::join(std::span(digest).first(8), ""));
}

Scope node_of_caller(const Request& request, const View& view) {
  return scope_of(topic_of(registry::Subject::Node, node_of(request, view)));
}

Result<Reply> agent_service(const Request& request, const View& view) {
  const registry::ServicePtr service = view.catalog().service(node_of(request, view), request.argument);
  if (!service || !service->source.writable()) return fail(Code::NotFound, "unknown service ID: " + request.argument);
  const std::string hash = service_hash(request, view);
  return Reply{.headers = fmt::format("X-Consul-Contenthash: {}\r\n", hash),
               .head = agent_service_json(*service, view.options().datacenter, hash)};
}

// The states of an instance, from the best to the worst, with the status code for a load balancer.
using LocalState = std::pair<std::string_view, unsigned>;
constexpr std::array<LocalState, 4> kLocalStates = {
    {{"passing", 200}, {"warning", 429}, {"critical", 503}, {"maintenance", 503}}};

size_t local_state(const registry::Instance& instance) {
  const bool paused = std::ranges::any_of(instance.checks, [](const auto& check) { return is_maintenance(*check); });
  return paused ? kLocalStates.size() - 1 : static_cast<size_t>(instance.status());
}

Result<std::string> local_health_json(const registry::Instance& instance, std::string_view dc, size_t max_bytes) {
  const std::string checks = TRY(checks_json(only_writable(instance.checks), *instance.service, max_bytes));
  wire::JsonWriter out;
  out.open('{').field("AggregatedStatus", kLocalStates[local_state(instance)].first);
  out.key("Service").raw(agent_service_json(*instance.service, dc));
  return out.key("Checks").raw(checks).close('}').take();
}

// For load balancers: the status code is the worst status of the instances with an id or a name.
Result<Reply> local_health(const Request& request, Draft& draft) {
  const View& view = draft.view();
  const bool by_id = request.target.path.starts_with("/v1/agent/health/service/id/");
  std::vector<registry::Instance> found;
  size_t worst = 0;
  for (const auto& service : services_of(view, request.caller)) {
    if ((by_id ? service->id : service->name) != request.argument) continue;
    worst = std::max(worst, local_state(found.emplace_back(view.catalog().instance(service))));
  }
  const std::string missing = by_id ? fmt::format("ServiceId {} not found", request.argument)
                                    : fmt::format("ServiceName {} Not Found", request.argument);
  const auto [state, status] = found.empty() ? LocalState(missing, 404) : kLocalStates[worst];
  const auto json = [dc = view.options().datacenter, most = view.options().memory.step_limit()](const auto& one) {
    return local_health_json(one, dc, most);
  };
  Reply reply = *list_reply(std::move(found), "", json);
  if (by_id) reply.head = reply.tail = "";  // one instance, without a list around it
  if (by_id && status == 404) reply = json_reply(R"({"AggregatedStatus":"critical","Service":null,"Checks":null})");
  if (request.target.get("format") == "text") reply = {.content_type = "text/plain", .head = std::string(state)};
  reply.status = status;
  reply.headers = fmt::format("X-Consul-Reason: {}\r\n", state);
  return reply;
}

constexpr auto kAgentRoutes = as_local(std::to_array<Route>({
    {.method = "PUT", .path = "/v1/agent/service/register", .write = register_service},
    {.method = "PUT", .path = "/v1/agent/service/deregister/", .write = deregister_service},
    {.method = "PUT", .path = "/v1/agent/service/maintenance/", .write = maintenance, .missing = "Missing service ID"},
    {.method = "PUT", .path = "/v1/agent/maintenance", .write = maintenance},
    {.method = "PUT", .path = "/v1/agent/check/register", .write = register_check},
    {.method = "PUT", .path = "/v1/agent/check/deregister/", .write = deregister_check},
    {.method = "PUT", .path = "/v1/agent/check/pass/", .write = report_as<registry::Status::Passing>},
    {.method = "PUT", .path = "/v1/agent/check/warn/", .write = report_as<registry::Status::Warning>},
    {.method = "PUT", .path = "/v1/agent/check/fail/", .write = report_as<registry::Status::Critical>},
    {.method = "PUT", .path = "/v1/agent/check/update/", .write = update_check},
    {.method = "GET", .path = "/v1/agent/services", .write = agent_services},
    {.method = "GET", .path = "/v1/agent/checks", .write = agent_checks},
    {.method = "GET", .path = "/v1/agent/health/service/id/", .write = local_health, .missing = "Missing serviceID"},
    {.method = "GET",
     .path = "/v1/agent/health/service/name/",
     .write = local_health,
     .missing = "Missing service Name"},
    {.method = "GET",
     .path = "/v1/agent/service/",
     .read = agent_service,
     .scope = node_of_caller,
     .hash = service_hash},
}));

}  // namespace

AgentNode node_for(const View& view, const Request& request, const Registration& registration) {
  if (registration.service) return node_of_service(view, request.caller, registration.service->id);
  const registry::Check& check = registration.checks.front().check;
  if (!check.service_id.empty()) return node_of_service(view, request.caller, check.service_id);
  return node_of_check(view, request.caller, check.id);
}

std::span<const Route> agent_routes() { return kAgentRoutes; }

}  // namespace witan::api::consul
