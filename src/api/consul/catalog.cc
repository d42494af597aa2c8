// /v1/catalog and /v1/health
#include <algorithm>
#include <set>
#include <utility>

#include <absl/strings/match.h>

#include "api/consul/codec.h"
#include "api/consul/routes.h"
#include "base/json.h"
#include "discovery/registration.h"

namespace witan::api::consul {
namespace {

using registry::Subject;

// The parameters `node-meta` and `tag`. All of them must match.
class Selection {
 public:
  explicit Selection(const wire::Target& target) : meta_(target.all("node-meta")), tags_(target.all("tag")) {}
  bool needs_node() const { return !meta_.empty(); }

  bool matches(const registry::Node& node) const {
    return std::ranges::all_of(meta_, [&](const std::string& pair) {
      const size_t colon = pair.find(':');
      const auto found = node.meta.find(pair.substr(0, colon));
      return found != node.meta.end() && found->second == (colon == pair.npos ? "" : pair.substr(colon + 1));
    });
  }

  std::vector<registry::Instance> instances(const View& view, std::string_view service) const {
    std::vector<registry::Instance> found = view.catalog().instances(service);
    std::erase_if(found, [&](const auto& one) { return !matches(*one.node) || !has_tags(*one.service); });
    return found;
  }

 private:
  bool has_tags(const registry::Service& service) const {
    return std::ranges::all_of(tags_, [&](const std::string& wanted) {
      return std::ranges::any_of(service.tags, [&](const auto& tag) { return absl::EqualsIgnoreCase(tag, wanted); });
    });
  }

  wire::Texts meta_;
  wire::Texts tags_;
};

Result<> check_datacenter(const View& view, std::string_view dc) {
  if (dc.empty() || dc == view.options().datacenter) return {};
  return fail(Code::Refused, "No path to datacenter");
}

// ---- Writes

Result<Reply> catalog_register(const Request& request, Draft& draft) {
  const RequestBody body(request.body);
  const wire::Json in = body.root();
  const registry::Node node = read_node(in, "NodeMeta");
  ServiceDefinition definition = read_service(in["Service"], "Service");
  std::vector<wire::Json> listed = in["Checks"].items();
  if (in["Check"]) listed.push_back(in["Check"]);
  if (listed.size() > 1000) return fail(Code::OutOfRange, "Registration contains more than 1000 checks");
  std::vector<CheckDefinition> checks;
  for (const wire::Json check : listed) checks.push_back(read_catalog_check(check));
  const bool keeps_node = in["SkipNodeUpdate"].flag();
  in.ignore({"WriteRequest"});
  TRY(body.check());
  TRY(check_datacenter(draft.view(), in["Datacenter"].text()));
  if (node.name.empty()) return fail(Code::Refused, "Must provide node");
  if (node.address.empty() && !keeps_node)
    return fail(Code::Refused, "Must provide address if SkipNodeUpdate is not set");
  if (!keeps_node || !find_node(draft, node.name)) TRY(put_node(draft, node));
  if (in["Service"]) {
    if (definition.service.name.empty()) {
      return fail(Code::Refused, "Must provide service name (Service.Service) when service ID is provided");
    }
    if (const Result<> valid = validate(definition); !valid) return fail(Code::Refused, valid.error().message);
    definition.service.node = node.name;
    TRY(put_service(draft, definition.service));
  }
  for (CheckDefinition& one : checks) {
    if (!one.check.node.empty() && !absl::EqualsIgnoreCase(one.check.node, node.name)) {
      return fail(Code::Refused, fmt::format("check node {} does not match node {}", json_string(one.check.node),
                                             json_string(node.name)));
    }
    one.check.node = node.name;
    TRY(put_catalog_check(draft, one));
  }
  return flag_reply(true);
}

Result<Reply> catalog_deregister(const Request& request, Draft& draft) {
  const RequestBody body(request.body);
  const wire::Json in = body.root();
  const std::string node = read_node(in, "NodeMeta").name;
  const std::string service = in["ServiceID"].text();
  const std::string check = in["CheckID"].text();
  in.ignore({"WriteRequest"});
  TRY(body.check());
  TRY(check_datacenter(draft.view(), in["Datacenter"].text()));
  if (node.empty()) return fail(Code::Refused, "Must provide node");
  if (!service.empty()) {
    delete_service(draft, node, service);
  } else if (!check.empty()) {
    delete_check(draft, node, check);
  } else {
    delete_node(draft, node);
  }
  return flag_reply(true);
}

// ---- Nodes and services

Result<Reply> catalog_datacenters(const Request&, const View& view) {
  return json_reply(fmt::format("[{}]", json_string(view.options().datacenter)));
}

Result<Reply> catalog_nodes(const Request& request, const View& view) {
  std::vector<registry::NodePtr> nodes = view.catalog().nodes();
  std::erase_if(nodes, [selection = Selection(request.target)](const auto& node) { return !selection.matches(*node); });
  return list_reply(std::move(nodes), request.target.get("filter"),
                    [dc = view.options().datacenter](const auto& node) { return node_json(*node, dc); });
}

// The rows of /v1/catalog/services. The last instance of each service yields the name with the tags of all instances.
struct ServiceSummary {
  Result<std::string> operator()(size_t i) {
    const registry::Service& service = *instances[i].service;
    if (filter.empty() || TRY(filter.matches(flat_instance_json(*instances[i].node, service, dc)))) {
      (tags ? *tags : tags.emplace()).insert(service.tags.begin(), service.tags.end());
    }
    const bool more = i + 1 < instances.size() && absl::EqualsIgnoreCase(instances[i + 1].service->name, service.name);
    if (more || !tags) return "";
    const wire::Texts all(tags->begin(), tags->end());
    tags.reset();
    return wire::JsonWriter().field(service.name, all).take();
  }

  Filter filter;
  std::string dc;
  std::vector<registry::Instance> instances;  // without checks; with nodes only if they are needed
  std::optional<std::set<std::string>> tags;  // none: no instance of this service has matched
};

Result<Reply> catalog_services(const Request& request, const View& view) {
  const Selection selection(request.target);
  const Filter filter = TRY(Filter::parse(request.target.get("filter")));
  ServiceSummary summary{filter, view.options().datacenter};
  for (registry::ServicePtr& service : view.catalog().services()) {
    const auto node = selection.needs_node() || !filter.empty() ? view.catalog().node(service->node) : nullptr;
    if (!node || selection.matches(*node)) summary.instances.push_back({node, std::move(service)});
  }
  const size_t rows = summary.instances.size();
  return Reply{.head = "{", .rows = rows, .row = std::move(summary), .slow_rows = !filter.empty(), .tail = "}"};
}

Result<Reply> catalog_service(const Request& request, const View& view) {
  return list_reply(
      Selection(request.target).instances(view, request.argument), request.target.get("filter"),
      [dc = view.options().datacenter](auto& one) { return flat_instance_json(*one.node, *one.service, dc); });
}

// /v1/catalog/node has the services in an object, and /v1/catalog/node-services in a list.
Result<Reply> catalog_node(const Request& request, const View& view) {
  const bool by_id = request.target.path.starts_with("/v1/catalog/node/");
  const registry::NodePtr node = view.catalog().node(request.argument);
  if (!node) return json_reply(by_id ? "null" : R"({"Node":null,"Services":null})");
  const std::vector<registry::ServicePtr> services = view.catalog().services_on(node->name);
  const auto json = [services](size_t i) { return service_json(*services[i]); };
  Function<std::string(size_t)> id;
  if (by_id) id = [services](size_t i) { return services[i]->id; };
  Reply reply = TRY(collection_reply(services.size(), request.target.get("filter"), json, std::move(id)));
  reply.head.insert(0, fmt::format(R"({{"Node":{},"Services":)", node_json(*node, view.options().datacenter)));
  reply.tail += '}';
  return reply;
}

// No instance is part of a service mesh.
Result<Reply> no_instances(const Request&, const View&) { return json_reply("[]"); }

// ---- Health

Result<Reply> health_service(const Request& request, const View& view) {
  const wire::Target& target = request.target;
  std::vector<registry::Instance> instances = Selection(target).instances(view, request.argument);
  const std::string_view passing = target.get("passing");
  if (passing.empty() ? target.has("passing") : TRY(parse_flag(passing, "Invalid value for ?passing"))) {
    std::erase_if(instances, [](const auto& one) { return one.status() != registry::Status::Passing; });
  }
  return list_reply(std::move(instances), target.get("filter"),
                    [dc = view.options().datacenter, most = view.options().answer_memory.step_limit()](
                        const auto& one) { return instance_json(one, dc, most); });
}

Result<Reply> checks_reply(const Request& request, const View& view, const std::vector<registry::CheckPtr>& checks) {
  const Selection selection(request.target);
  std::vector<std::pair<registry::CheckPtr, registry::ServicePtr>> rows;
  for (const registry::CheckPtr& check : checks) {
    if (selection.needs_node() && !selection.matches(*view.catalog().node(check->node))) continue;
    rows.emplace_back(check, view.catalog().service(check->node, check->service_id));
  }
  return list_reply(std::move(rows), request.target.get("filter"),
                    [](const auto& row) { return check_json(*row.first, row.second.get()); });
}

Result<Reply> health_node(const Request& request, const View& view) {
  return checks_reply(request, view, view.catalog().checks_on(request.argument));
}

Result<Reply> health_checks(const Request& request, const View& view) {
  std::vector<registry::CheckPtr> checks;
  for (const registry::Instance& instance : view.catalog().instances(request.argument)) {
    std::ranges::copy_if(instance.checks, std::back_inserter(checks),
                         [](auto& one) { return !one->service_id.empty(); });
  }
  return checks_reply(request, view, checks);
}

Result<Reply> health_state(const Request& request, const View& view) {
  std::vector<registry::CheckPtr> checks = view.catalog().checks();
  if (request.argument != "any") {
    std::erase_if(checks, [&](const auto& check) { return status_name(check->status) != request.argument; });
  }
  return checks_reply(request, view, checks);
}

template <Subject kSubject>
Scope every(const Request&, const View&) {
  return scope_of(topic_of(kSubject));
}
template <Subject kSubject>
Scope named(const Request& request, const View&) {
  return scope_of(topic_of(kSubject, request.argument));
}

constexpr Route kCatalogRoutes[] = {
    {"GET", "/v1/health/service/", health_service, named<Subject::Health>, nullptr, "Missing service name"},
    {"GET", "/v1/health/checks/", health_checks, named<Subject::Health>, nullptr, "Missing service name"},
    {"GET", "/v1/health/node/", health_node, named<Subject::Node>, nullptr, "Missing node name"},
    {"GET", "/v1/health/state/", health_state, every<Subject::Checks>, nullptr, "Missing check state"},
    {"GET", "/v1/health/connect/", no_instances, named<Subject::Service>, nullptr, "Missing service name"},
    {"GET", "/v1/health/ingress/", no_instances, named<Subject::Service>, nullptr, "Missing service name"},
    {"GET", "/v1/catalog/datacenters", catalog_datacenters},
    {"GET", "/v1/catalog/nodes", catalog_nodes, every<Subject::Nodes>},
    {"GET", "/v1/catalog/services", catalog_services, every<Subject::Services>},
    {"GET", "/v1/catalog/service/", catalog_service, named<Subject::Service>, nullptr, "Missing service name"},
    {"GET", "/v1/catalog/connect/", no_instances, named<Subject::Service>, nullptr, "Missing service name"},
    {"GET", "/v1/catalog/gateway-services/", no_instances, named<Subject::Service>, nullptr, "Missing gateway name"},
    {"GET", "/v1/catalog/node/", catalog_node, named<Subject::Node>, nullptr, "Missing node name"},
    {"GET", "/v1/catalog/node-services/", catalog_node, named<Subject::Node>, nullptr, "Missing node name"},
    {.method = "PUT", .path = "/v1/catalog/register", .write = catalog_register},
    {.method = "PUT", .path = "/v1/catalog/deregister", .write = catalog_deregister},
};

}  // namespace

std::span<const Route> catalog_routes() { return kCatalogRoutes; }

}  // namespace witan::api::consul
