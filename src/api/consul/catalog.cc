// /v1/catalog and /v1/health
#include <algorithm>
#include <set>
#include <utility>

#include <absl/strings/match.h>

#include "api/consul/codec.h"
#include "api/consul/link/guard_facts.h"
#include "api/consul/routes.h"
#include "foundation/base/json.h"
#include "services/discovery/registration.h"

namespace witan::api::consul {
namespace {

using registry::Subject;

// The parameters `node-meta` and `tag`, which must all match, and the rights of the caller.
class Selection {
 public:
  explicit Selection(const Request& request)
      : meta_(request.target.all("node-meta")), tags_(request.target.all("tag")), clearance_(request.clearance) {}
  bool needs_node() const { return !meta_.empty(); }
  const Clearance& clearance() const { return clearance_; }

  bool matches(const registry::Node& node) const {
    return clearance_.sees(node) && std::ranges::all_of(meta_, [&](const std::string& pair) {
             const size_t colon = pair.find(':');
             const auto found = node.meta.find(pair.substr(0, colon));
             return found != node.meta.end() && found->second == (colon == pair.npos ? "" : pair.substr(colon + 1));
           });
  }

  bool matches(const registry::Node& node, const registry::Service& service) const {
    return matches(node) && clearance_.sees(service) && has_tags(service);
  }

 private:
  bool has_tags(const registry::Service& service) const {
    return std::ranges::all_of(tags_, [&](const std::string& wanted) {
      return std::ranges::any_of(service.tags, [&](const auto& tag) { return absl::EqualsIgnoreCase(tag, wanted); });
    });
  }

  wire::Texts meta_;
  wire::Texts tags_;
  Clearance clearance_;
};

// Completes the instances of one snapshot. Adjacent instances on one node share the lookup of the node's checks.
class InstanceReader {
 public:
  InstanceReader(const View& view, bool in_mesh) : catalog_(view.catalog().snapshot()), in_mesh_(in_mesh) {}

  const registry::Instance& read(const registry::ServicePtr& service) {
    if (in_mesh_) return last_ = catalog_->mesh_instance(service);
    if (!last_.service || last_.service->node != service->node) return last_ = catalog_->instance(service);
    last_.service = service;
    std::erase_if(last_.checks, [](const auto& check) { return !check->service_id.empty(); });
    std::ranges::move(catalog_->checks_of(service->node, service->id), std::back_inserter(last_.checks));
    return last_;
  }

 private:
  std::shared_ptr<const registry::Catalog> catalog_;
  bool in_mesh_;
  registry::Instance last_;
};

// True for /v1/catalog/connect and /v1/health/connect, which list the proxies and native instances of a service.
bool asks_for_mesh(const Request& request) {
  const std::string& path = request.target.path;
  return path.starts_with("/v1/health/connect/") || path.starts_with("/v1/catalog/connect/");
}

auto instances_for(const Request& request, const View& view) {
  const registry::Catalog& catalog = view.catalog();
  return asks_for_mesh(request) ? catalog.mesh_cursor(request.argument) : catalog.service_cursor(request.argument);
}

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
  if (listed.size() > kMaxRegisteredChecks)
    return fail(Code::OutOfRange, "Registration contains more than 1000 checks");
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

Result<Reply> catalog_nodes(const Request& request, const View& view) {
  return cursor_reply(view.catalog().node_cursor(), request.target.get("filter"),
                      [selection = Selection(request), dc = view.options().datacenter](const auto& node) {
                        return selection.matches(*node) ? node_json(*node, dc) : "";
                      });
}

// The rows of /v1/catalog/services. The last instance of each service yields the name with the tags of all instances.
struct ServiceSummary {
  Result<std::string> operator()(size_t) {
    const registry::Service& service = *services.take().second;
    if (TRY(matches(service))) (tags ? *tags : tags.emplace()).insert(service.tags.begin(), service.tags.end());
    const bool more = services.size() > 0 && absl::EqualsIgnoreCase(services.front().second->name, service.name);
    if (more || !tags) return "";
    const wire::Texts all(tags->begin(), tags->end());
    tags.reset();
    return wire::JsonWriter().field(service.name, all).take();
  }

  Result<bool> matches(const registry::Service& service) const {
    if (!selection.clearance().may_read(auth::Resource::Service, service.name)) return false;
    if (!selection.needs_node() && filter.empty()) return true;
    const registry::NodePtr node = catalog->node(service.node);
    if (!selection.matches(*node)) return false;
    return filter.empty() ? true : filter.matches(flat_instance_json(*node, service, dc));
  }

  Selection selection;
  discovery::Filter filter;
  std::string dc;
  std::shared_ptr<const registry::Catalog> catalog;
  registry::Catalog::Index<registry::ServicePtr>::Cursor services;
  std::optional<std::set<std::string>> tags;  // none: no instance of this service has matched
};

Result<Reply> catalog_services(const Request& request, const View& view) {
  const discovery::Filter filter = TRY(discovery::Filter::parse(request.target.get("filter")));
  ServiceSummary summary{Selection(request), filter, view.options().datacenter, view.catalog().snapshot(),
                         view.catalog().service_cursor("")};
  const size_t rows = summary.services.size();
  return Reply{.head = "{", .rows = rows, .row = std::move(summary), .slow_rows = !filter.empty(), .tail = "}"};
}

Result<Reply> catalog_service(const Request& request, const View& view) {
  Result<Reply> list =
      cursor_reply(instances_for(request, view), request.target.get("filter"),
                   [catalog = view.catalog().snapshot(), selection = Selection(request),
                    dc = view.options().datacenter](const auto& service) {
                     const registry::NodePtr node = catalog->node(service->node);
                     return selection.matches(*node, *service) ? flat_instance_json(*node, *service, dc) : "";
                   });
  return with_guard_facts(request, view, std::move(list));
}

// /v1/catalog/node has the services in an object, and /v1/catalog/node-services in a list.
Result<Reply> catalog_node(const Request& request, const View& view) {
  const bool by_id = request.target.path.starts_with("/v1/catalog/node/");
  const registry::NodePtr node = view.catalog().node(request.argument);
  if (!node || !request.clearance.sees(*node)) return json_reply(by_id ? "null" : R"({"Node":null,"Services":null})");
  const auto last_id = std::make_shared<std::string>();
  auto services = view.catalog().service_cursor_on(node->name);
  const size_t rows = services.size();
  auto json = [services = std::move(services), last_id, clearance = request.clearance](size_t) mutable {
    const registry::Service& service = *services.take().second;
    *last_id = service.id;
    return clearance.sees(service) ? service_json(service) : "";
  };
  Function<std::string(size_t)> id;
  if (by_id) id = [last_id](size_t) { return *last_id; };
  Reply reply = TRY(collection_reply(rows, request.target.get("filter"), std::move(json), std::move(id)));
  reply.head.insert(0, fmt::format(R"({{"Node":{},"Services":)", node_json(*node, view.options().datacenter)));
  reply.tail += '}';
  return reply;
}

// Witan has no gateways.
Result<Reply> no_instances(const Request&, const View&) { return json_reply("[]"); }

// ---- Health

Result<Reply> health_service(const Request& request, const View& view) {
  const wire::Target& target = request.target;
  const std::string_view flag = target.get("passing");
  const bool passing = flag.empty() ? target.has("passing") : TRY(parse_flag(flag, "Invalid value for ?passing"));
  auto json = [reader = InstanceReader(view, asks_for_mesh(request)), selection = Selection(request), passing,
               dc = view.options().datacenter,
               most = view.options().memory.step_limit()](const auto& service) mutable -> Result<std::string> {
    const registry::Instance& instance = reader.read(service);
    if (passing && instance.status() != registry::Status::Passing) return "";
    return selection.matches(*instance.node, *service) ? instance_json(instance, dc, most) : "";
  };
  return with_guard_facts(request, view,
                          cursor_reply(instances_for(request, view), target.get("filter"), std::move(json)));
}

// The checks on `node`, or on all nodes if the name is empty. `state` is a status or "any".
Result<Reply> checks_reply(const Request& request, const View& view, std::string_view node, std::string state) {
  auto json = [catalog = view.catalog().snapshot(), selection = Selection(request),
               state = std::move(state)](const registry::CheckPtr& check) -> std::string {
    if (state != "any" && status_name(check->status) != state) return "";
    if (selection.needs_node() && !selection.matches(*catalog->node(check->node))) return "";
    const registry::ServicePtr service = catalog->service(check->node, check->service_id);
    return selection.clearance().sees(*check, service.get()) ? check_json(*check, service.get()) : "";
  };
  return cursor_reply(view.catalog().check_cursor_on(node), request.target.get("filter"), std::move(json));
}

Result<Reply> health_node(const Request& request, const View& view) {
  return checks_reply(request, view, request.argument, "any");
}

Result<Reply> health_state(const Request& request, const View& view) {
  return checks_reply(request, view, "", request.argument);
}

// The rows of /v1/health/checks. A row is one check, so the number of an instance repeats until its last check.
struct ServiceChecks {
  Result<std::string> operator()(size_t& i) {
    if (next == checks.size()) {
      service = services.take().second;
      checks = catalog->checks_of(service->node, service->id);
      if (selection.needs_node() && !selection.matches(*catalog->node(service->node))) checks.clear();
      if (!selection.clearance().sees(*service)) checks.clear();
      next = 0;
    }
    if (checks.empty()) return "";
    std::string json = check_json(*checks[next++], service.get());
    if (next < checks.size()) --i;
    return TRY(filter.matches(json)) ? std::move(json) : "";
  }

  Selection selection;
  discovery::Filter filter;
  std::shared_ptr<const registry::Catalog> catalog;
  registry::Catalog::Index<registry::ServicePtr>::Cursor services;
  registry::ServicePtr service;
  std::vector<registry::CheckPtr> checks;  // of `service`
  size_t next = 0;                         // in `checks`
};

Result<Reply> health_checks(const Request& request, const View& view) {
  const discovery::Filter filter = TRY(discovery::Filter::parse(request.target.get("filter")));
  ServiceChecks checks{Selection(request), filter, view.catalog().snapshot(),
                       view.catalog().service_cursor(request.argument)};
  const size_t rows = checks.services.size();
  return Reply{.head = "[", .rows = rows, .row = std::move(checks), .slow_rows = !filter.empty(), .tail = "]"};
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
    {"GET", "/v1/health/connect/", health_service, named<Subject::Health>, nullptr, "Missing service name"},
    {"GET", "/v1/health/ingress/", no_instances, named<Subject::Service>, nullptr, "Missing service name"},
    {"GET", "/v1/catalog/nodes", catalog_nodes, every<Subject::Nodes>},
    {"GET", "/v1/catalog/services", catalog_services, every<Subject::Services>},
    {"GET", "/v1/catalog/service/", catalog_service, named<Subject::Service>, nullptr, "Missing service name"},
    {"GET", "/v1/catalog/connect/", catalog_service, named<Subject::Service>, nullptr, "Missing service name"},
    {"GET", "/v1/catalog/gateway-services/", no_instances, named<Subject::Service>, nullptr, "Missing gateway name"},
    {"GET", "/v1/catalog/node/", catalog_node, named<Subject::Node>, nullptr, "Missing node name"},
    {"GET", "/v1/catalog/node-services/", catalog_node, named<Subject::Node>, nullptr, "Missing node name"},
    {.method = "PUT", .path = "/v1/catalog/register", .write = catalog_register, .dc_in_body = true},
    {.method = "PUT", .path = "/v1/catalog/deregister", .write = catalog_deregister, .dc_in_body = true},
};

}  // namespace

std::span<const Route> catalog_routes() { return kCatalogRoutes; }

}  // namespace witan::api::consul
