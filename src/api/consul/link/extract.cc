#include "api/consul/link/extract.h"

#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/consul/acl/gate.h"
#include "api/consul/acl/visibility.h"
#include "api/consul/federation/forwarding.h"
#include "api/consul/link/guard_facts.h"
#include "api/consul/link/protocol.h"
#include "api/consul/member_client.h"
#include "api/consul/prepared/execution.h"
#include "foundation/base/digest.h"
#include "foundation/wire/dns.h"
#include "services/dns/part.h"

namespace witan::api::consul {
namespace {

// A parameter of a lookup of DNS that another datacenter has forwarded.
constexpr const char* kFromOtherDatacenter = "forwarded";

template <class Record>
std::string extract_row(const Record& record) {
  return wire::JsonWriter().value(wire::Texts{key_of(record), encode(record)}).take();
}

// One check carries the status of the instance.
std::string instance_rows(const registry::Instance& instance, std::string id) {
  const registry::Service& stored = *instance.service;
  const registry::Service service{.name = stored.name,
                                  .node = instance.node->name,
                                  .id = std::move(id),
                                  .node_address = instance.node->address,
                                  .address = stored.address,
                                  .port = stored.port,
                                  .weight = stored.weight,
                                  .warning_weight = stored.warning_weight,
                                  .tags = stored.tags};
  const registry::Status status = instance.status();
  if (status == registry::Status::Passing) return extract_row(service);
  if (status == registry::Status::Critical) return "";
  const registry::Check check{.node = service.node, .id = service.id, .service_id = service.id, .status = status};
  return extract_row(service) + ',' + extract_row(check);
}

// DNS names the first node with the address, or else the first service.
std::string owner_row(const registry::Catalog& catalog, const std::string& ip, const Clearance& clearance) {
  for (const registry::NodePtr& node : catalog.nodes()) {
    if (wire::parse_ip(node->address) == ip && clearance.sees(*node))
      return extract_row(registry::Node{.name = node->name, .address = node->address});
  }
  for (const registry::ServicePtr& one : catalog.services()) {
    if (one->address.empty() || wire::parse_ip(one->address) != ip || !clearance.sees(*one)) continue;
    // The address of the node is a name, so that the node does not own the address.
    return extract_row(registry::Service{
        .name = one->name, .node = one->node, .id = "0", .node_address = "unknown", .address = one->address});
  }
  return "";
}

// The end of a version, which changes with the rights that filter the part.
std::string version_suffix(const Request& request, const View& view) {
  const std::string visibility = visibility_of(request, request.clearance, view);
  return visibility.empty() ? "" : fmt::format("/{:02x}", fmt::join(sha1(visibility), ""));
}

std::string_view service_of_part(const wire::Target& target) {
  return target.get(target.has("connect") ? "connect" : "service");
}

Result<> check_forwarded_lookup(const Request& request, const View& view) {
  if (!request.target.has(kFromOtherDatacenter)) return {};
  return check_sight(request.clearance, view, service_of_part(request.target));
}

Scope scope_of_part(const Request& request, const View& /*view*/) {
  return scope_of(topic_of(registry::Subject::Health, service_of_part(request.target)));
}

// True if the caller has the present instances of the service. A change of the members has no revision.
bool has_current_part(const Request& request, const View& view) {
  const std::string suffix = version_suffix(request, view);
  const std::string_view since = request.target.get("since");
  return service_of_part(request.target) != registry::kMemberService && since.ends_with(suffix) &&
         !changed_since(view, scope_of_part(request, view).topics, since.substr(0, since.size() - suffix.size()));
}

Result<Reply> extract(const Request& request, const View& view) {
  const wire::Target& target = request.target;
  const Clearance& clearance = request.clearance;
  const std::string head = dns::part_head(view.options().datacenter, version_of(view) + version_suffix(request, view));
  if (target.has("node")) {
    const registry::NodePtr node = view.catalog().node(target.get("node"));
    return json_reply(fmt::format("{}[{}]}}", head, node && clearance.sees(*node) ? extract_row(*node) : ""));
  }
  if (target.has("address")) {
    const std::string ip(target.get("address"));
    return json_reply(fmt::format("{}[{}]}}", head, ip.empty() ? "" : owner_row(view.catalog(), ip, clearance)));
  }
  if (has_current_part(request, view)) return empty_reply(204);
  const std::string_view name = service_of_part(target);
  auto instances = target.has("connect") ? view.catalog().mesh_instances(name) : view.catalog().instances(name);
  std::erase_if(instances, [&](const registry::Instance& one) { return !clearance.sees(*one.service); });
  const bool is_guarded = target.has(kGuardFacts);
  Reply reply = records_reply(std::move(instances), is_guarded ? RecordIds::Real : RecordIds::Numbered);
  if (is_guarded) reply.tail += ',' + guard_facts_field(view, name, request);
  reply.head.insert(0, head);
  reply.tail += '}';
  return reply;
}

// A cached part keeps its version, and agents would fetch it for each lookup if changed_since() stopped confirming that
// version. This text changes in these cases: another cluster, a horizon that has moved, and the revision that follows a
// change of the members, because the view dates such a change to that revision.
std::string cache_epoch(const View& view, const store::KeyRange& topics) {
  const int64_t revision = view.revision().value;
  const bool has_just_changed = view.changed_after(topics, store::Revision(revision - 1));
  return fmt::format("{:x}-{}-{}", view.membership().cluster_id, view.horizon().value,
                     has_just_changed ? revision % 2 : 2);
}

constexpr Route kSharedFetch = {.method = "GET", .path = kExtractPath, .read = extract, .scope = scope_of_part};

}  // namespace

const Route* convert_to_shared_fetch(Request& request, const View& view) {
  if (!check_forwarded_lookup(request, view)) return nullptr;
  wire::Target& target = request.target;
  const bool is_local = target.get("in").empty() || target.get("in") == view.options().datacenter;
  const std::string service(service_of_part(target));
  const bool lists_instances =
      !service.empty() && !target.has("node") && !target.has("address") && !target.has("query");
  if (!view.ready() || !is_local || !lists_instances || has_current_part(request, view)) return nullptr;
  std::erase_if(target.parameters, [](const auto& parameter) {
    return parameter.first != "service" && parameter.first != "connect" && parameter.first != kGuardFacts;
  });
  target.parameters.emplace_back("stale", "");
  target.parameters.emplace_back("epoch", cache_epoch(view, scope_of_part(request, view).topics));
  request.caller = {};
  request.body.clear();
  return &kSharedFetch;
}

std::string version_of(const View& view) {
  return fmt::format("{:x}-{}", view.membership().cluster_id, view.revision().value);
}

bool changed_since(const View& view, const store::KeyRange& topics, std::string_view version) {
  const std::string cluster = fmt::format("{:x}-", view.membership().cluster_id);
  if (!version.starts_with(cluster)) return true;
  const Result<uint64_t> revision = parse_number(version.substr(cluster.size()), "");
  if (!revision || *revision > static_cast<uint64_t>(view.revision().value)) return true;
  return view.changed_after(topics, store::Revision(static_cast<int64_t>(*revision)));
}

Reply records_reply(std::vector<registry::Instance> instances, RecordIds ids) {
  Reply reply{.head = "[", .rows = instances.size(), .tail = "]"};
  reply.row = [instances = std::move(instances), ids](size_t i) -> Result<std::string> {
    return instance_rows(instances[i], ids == RecordIds::Real ? instances[i].service->id : std::to_string(i));
  };
  return reply;
}

// Rules tell capital letters apart, and proxies have names of their own. So the rights can show instances although they
// do not cover the name that was asked for.
Result<> check_sight(const Clearance& clearance, const View& view, std::string_view service) {
  if (!clearance.limited()) return {};
  const bool reads_nodes = clearance.rights->allows_some(auth::Resource::Node, auth::Verb::Read, {});
  if (reads_nodes && (service.empty() || clearance.may_read(auth::Resource::Service, service))) return {};
  const auto is_seen = [&](const registry::Instance& one) { return clearance.sees(*one.service); };
  const registry::Catalog& catalog = view.catalog();
  if (std::ranges::any_of(catalog.instances(service), is_seen) ||
      std::ranges::any_of(catalog.mesh_instances(service), is_seen))
    return {};
  return fail(Code::Refused,
              fmt::format("{}: the caller lacks node:read or service:read in this datacenter", discovery::kDenied));
}

WaitPtr fetch_part(const Request& request, Context& context, Respond respond) {
  const View& view = context.live.view();
  const std::string_view datacenter = request.target.get("in");
  if (!view.ready()) {
    respond(fail(Code::Unavailable, "No cluster leader"));
  } else if (datacenter.empty() || datacenter == view.options().datacenter) {
    if (request.target.has("query")) return execute_for_dns(request, context, std::move(respond));
    const Result<> sighted = check_forwarded_lookup(request, view);
    respond(sighted ? extract(request, view) : sighted.error());
  } else if (const bool known = context.federation->knows(datacenter); !known || request.target.has("exists")) {
    respond(json_reply(dns::part_head(known ? datacenter : "") + "[]}"));
  } else {
    Forwarded forwarded{.datacenter = std::string(datacenter), .path = std::string(kExtractPath)};
    forwarded.parameters = request.target.parameters;
    std::erase_if(forwarded.parameters, [](const auto& parameter) { return parameter.first == "in"; });
    forwarded.parameters.emplace_back(kFromOtherDatacenter, "");
    forwarded.headers = caller_headers(request, context);
    if (request.format.gzip) forwarded.headers += kAcceptGzip;
    return send_to_datacenter(context, std::move(forwarded), std::move(respond));
  }
  return nullptr;
}

}  // namespace witan::api::consul
