#include "api/consul/codec.h"
#include "foundation/base/json.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "services/discovery/proxies.h"

namespace witan::api::consul {

using registry::CheckKind;
using wire::JsonWriter;

namespace {

std::string end_with_indexes(JsonWriter& out, const registry::Source& source) {
  return out.field("CreateIndex", source.created).field("ModifyIndex", source.modified).close('}').take();
}

void begin_node(JsonWriter& out, const registry::Node& node, std::string_view dc) {
  out.open('{').field("ID", node.id).field("Node", node.name).field("Address", node.address).field("Datacenter", dc);
  out.nullable("TaggedAddresses", node.tagged_addresses);
}

// Each name starts with `prefix`.
void write_service_fields(JsonWriter& out, const registry::Service& service, const std::string& prefix) {
  out.field(prefix + "ID", service.id).field(prefix.empty() ? "Service" : "ServiceName", service.name);
  out.field(prefix + "Tags", service.tags).field(prefix + "Address", service.address);
  if (!service.tagged_addresses.empty()) {
    out.key(prefix + "TaggedAddresses").open('{');
    for (const auto& [tag, address] : service.tagged_addresses) {
      out.key(tag).open('{').field("Address", address.host).field("Port", address.port).close('}');
    }
    out.close('}');
  }
  out.field(prefix + "Meta", service.meta).field(prefix + "Port", service.port);
  if (!prefix.empty() || !service.socket_path.empty()) out.field(prefix + "SocketPath", service.socket_path);
  out.key(prefix + "Weights").open('{').field("Passing", service.weight).field("Warning", service.warning_weight);
  out.close('}').field(prefix + "EnableTagOverride", service.enable_tag_override);
  if (service.region.empty() && service.zone.empty()) return;
  out.key(prefix + "Locality").open('{').field("Region", service.region).field("Zone", service.zone).close('}');
}

void write_definition(JsonWriter& out, const registry::Check& check) {
  const registry::Probe& probe = check.probe;
  out.field(absl::AsciiStrToUpper(std::string(kind_name(probe.kind))), probe.target).optional("Method", probe.method);
  out.optional("Body", probe.body).optional("TLSServerName", probe.tls_server_name);
  out.optional("TLSSkipVerify", probe.tls_skip_verify).optional("Interval", probe.interval);
  out.optional("Timeout", probe.timeout).optional("DeregisterCriticalServiceAfter", check.deregister_after);
  out.optional("DisableRedirects", probe.disable_redirects);
  out.optional(probe.kind == CheckKind::Grpc ? "GRPCUseTLS" : "TCPUseTLS", probe.tls);
  if (probe.headers.empty()) return;
  out.key("Header").open('{');
  for (const auto& [name, values] : probe.headers) out.field(name, values);
  out.close('}');
}

std::string_view kind_of(const registry::Service& service) { return service.proxy ? discovery::kProxyKind : ""; }

std::string proxy_field(const registry::Service& service) {
  return service.proxy ? discovery::proxy_json(*service.proxy) : R"({"Mode":"","MeshGateway":{},"Expose":{}})";
}

std::string_view connect_field(const registry::Service& service) {
  return service.native ? R"({"Native":true})" : "{}";
}

}  // namespace

bool is_maintenance(const registry::Check& check) {
  return check.id == "_node_maintenance" || check.id.starts_with("_service_maintenance:");
}

std::string node_json(const registry::Node& node, std::string_view dc) {
  JsonWriter out;
  begin_node(out, node, dc);
  return end_with_indexes(out.field("Meta", node.meta), node.source);
}

std::string service_json(const registry::Service& service) {
  JsonWriter out;
  write_service_fields(out.open('{').optional("Kind", kind_of(service)), service, "");
  out.key("Proxy").raw(proxy_field(service)).key("Connect").raw(connect_field(service)).field("PeerName", "");
  return end_with_indexes(out, service.source);
}

std::string agent_service_json(const registry::Service& service, std::string_view dc, std::string_view hash) {
  JsonWriter out;
  write_service_fields(out.open('{').optional("Kind", kind_of(service)), service, "");
  if (service.proxy) out.key("Proxy").raw(proxy_field(service));
  if (service.native) out.key("Connect").raw(connect_field(service));
  return out.optional("ContentHash", hash).field("Datacenter", dc).close('}').take();
}

std::string check_json(const registry::Check& check, const registry::Service* service) {
  const auto text_or_empty = [](Duration time) { return time == Duration::zero() ? "" : wire::duration_text(time); };
  JsonWriter out;
  out.open('{').field("Node", check.node).field("CheckID", check.id).field("Name", check.name);
  out.field("Status", status_name(check.status)).field("Notes", check.notes).field("Output", check.output);
  out.field("ServiceID", check.service_id).field("ServiceName", service == nullptr ? "" : service->name);
  out.field("ServiceTags", service == nullptr ? wire::Texts() : service->tags);
  const CheckKind kind = check.origin == registry::kOriginAgent ? check.agent_kind : check.probe.kind;
  out.field("Type", is_maintenance(check) ? "maintenance" : kind_name(kind));
  out.field("Interval", text_or_empty(check.probe.interval)).field("Timeout", text_or_empty(check.probe.timeout));
  out.field("ExposedPort", 0).key("Definition").open('{');
  // As in Consul, the checks of an agent do not show their definitions.
  if (check.node_address.empty() && check.probe.uses_network()) write_definition(out, check);
  return end_with_indexes(out.close('}'), check.source);
}

std::string flat_instance_json(const registry::Node& node, const registry::Service& service, std::string_view dc) {
  JsonWriter out;
  begin_node(out, node, dc);
  write_service_fields(out.field("NodeMeta", node.meta).field("ServiceKind", kind_of(service)), service, "Service");
  out.key("ServiceProxy").raw(proxy_field(service)).key("ServiceConnect").raw(connect_field(service));
  return end_with_indexes(out, service.source);
}

Result<std::string> checks_json(std::span<const registry::CheckPtr> checks, const registry::Service& service,
                                size_t max_bytes) {
  std::string out = "[";
  for (const registry::CheckPtr& check : checks) {
    if (out.size() > 1) out += ',';
    out += check_json(*check, check->service_id.empty() ? nullptr : &service);
    if (out.size() <= max_bytes) continue;
    return fail(Code::Exhausted,
                fmt::format("the checks of the instance {} exceed {} bytes; register fewer checks or tags",
                            json_string(service.id), max_bytes));
  }
  out += ']';
  return out;
}

Result<std::string> instance_json(const registry::Instance& instance, std::string_view dc, size_t max_bytes) {
  const std::string checks = TRY(checks_json(instance.checks, *instance.service, max_bytes));
  JsonWriter out;
  out.open('{').key("Node").raw(node_json(*instance.node, dc)).key("Service").raw(service_json(*instance.service));
  return out.key("Checks").raw(checks).close('}').take();
}

std::string entry_json(const Entry& entry, size_t root) {
  const Blob& value = entry.cell.value;
  JsonWriter out;
  out.open('{').field("LockIndex", entry.attributes.lock_index).field("Key", entry.key.substr(root));
  out.field("Flags", entry.attributes.flags).key("Value");
  value.empty() ? out.raw("null") : out.value(absl::Base64Escape({value.data(), value.size()}));
  out.optional("Session", entry.attributes.session);
  return out.field("CreateIndex", entry.cell.created).field("ModifyIndex", entry.cell.modified).close('}').take();
}

}  // namespace witan::api::consul
