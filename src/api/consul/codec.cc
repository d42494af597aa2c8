#include "api/consul/codec.h"
#include "base/json.h"

#include <algorithm>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

namespace witan::api::consul {

using registry::CheckKind;
using wire::Json;
using wire::JsonWriter;

// ---- Answers

namespace {

std::string end_with_indexes(JsonWriter& out, const registry::Source& source) {
  return out.field("CreateIndex", source.created).field("ModifyIndex", source.modified).close('}').take();
}

void begin_node(JsonWriter& out, const registry::Node& node, std::string_view dc) {
  out.open('{').field("ID", node.id).field("Node", node.name).field("Address", node.address).field("Datacenter", dc);
  out.field("TaggedAddresses", node.tagged_addresses);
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

constexpr std::string_view kNoProxy = R"({"Mode":"","MeshGateway":{},"Expose":{}})";

}  // namespace

std::string node_json(const registry::Node& node, std::string_view dc) {
  JsonWriter out;
  begin_node(out, node, dc);
  return end_with_indexes(out.field("Meta", node.meta), node.source);
}

std::string service_json(const registry::Service& service) {
  JsonWriter out;
  write_service_fields(out.open('{'), service, "");
  out.key("Proxy").raw(kNoProxy).key("Connect").raw("{}").field("PeerName", "");
  return end_with_indexes(out, service.source);
}

std::string agent_service_json(const registry::Service& service, std::string_view dc, std::string_view hash) {
  JsonWriter out;
  write_service_fields(out.open('{'), service, "");
  return out.optional("ContentHash", hash).field("Datacenter", dc).close('}').take();
}

std::string check_json(const registry::Check& check, const registry::Service* service) {
  const auto text_or_empty = [](Duration time) { return time == Duration::zero() ? "" : wire::duration_text(time); };
  JsonWriter out;
  out.open('{').field("Node", check.node).field("CheckID", check.id).field("Name", check.name);
  out.field("Status", status_name(check.status)).field("Notes", check.notes).field("Output", check.output);
  out.field("ServiceID", check.service_id).field("ServiceName", service == nullptr ? "" : service->name);
  out.field("ServiceTags", service == nullptr ? wire::Texts() : service->tags);
  const bool maintenance = check.id == "_node_maintenance" || check.id.starts_with("_service_maintenance:");
  out.field("Type", maintenance ? "maintenance" : kind_name(check.probe.kind));
  out.field("Interval", text_or_empty(check.probe.interval)).field("Timeout", text_or_empty(check.probe.timeout));
  out.field("ExposedPort", 0).key("Definition").open('{');
  // As in Consul, the checks of an agent do not show their definitions.
  if (check.node_address.empty() && check.probe.uses_network()) write_definition(out, check);
  return end_with_indexes(out.close('}'), check.source);
}

std::string flat_instance_json(const registry::Node& node, const registry::Service& service, std::string_view dc) {
  JsonWriter out;
  begin_node(out, node, dc);
  write_service_fields(out.field("NodeMeta", node.meta).field("ServiceKind", ""), service, "Service");
  return end_with_indexes(out.key("ServiceProxy").raw(kNoProxy).key("ServiceConnect").raw("{}"), service.source);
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

// ---- Requests

namespace {

registry::Source read_source(Json in) {
  in.ignore({"CreateIndex", "Namespace", "Partition", "PeerName", "Token"});
  return {.modified = static_cast<int64_t>(in["ModifyIndex"].number<uint64_t>())};
}

// Reads the fields that say how a check runs.
void read_definition(Json in, CheckDefinition& out) {
  registry::Probe& probe = out.check.probe;
  probe = {.interval = in["Interval"].duration(),
           .timeout = in["Timeout"].duration(),
           .ttl = in["TTL"].duration(),
           .method = in["Method"].text(),
           .body = in["Body"].text(),
           .disable_redirects = in["DisableRedirects"].flag(),
           .tls_skip_verify = in["TLSSkipVerify"].flag(),
           .tls_server_name = in["TLSServerName"].text(),
           .successes_before_passing = in["SuccessBeforePassing"].number<uint32_t>(),
           .failures_before_warning = in["FailuresBeforeWarning"].number<uint32_t>(),
           .failures_before_critical = in["FailuresBeforeCritical"].number<uint32_t>(),
           .max_output = in["OutputMaxSize"].number<uint32_t>()};
  for (const auto& [name, values] : in["Header"].fields()) probe.headers.emplace(name, values.texts());
  for (const std::string_view name : {"TCPUseTLS", "GRPCUseTLS"}) probe.tls |= in[name].flag();
  for (const std::string_view name : {"Args", "ScriptArgs"}) {
    if (in[name]) out.command = in[name].texts();
  }
  if (!out.command.empty()) probe.kind = CheckKind::Script;
  for (const CheckKind kind : {CheckKind::Grpc, CheckKind::Tcp, CheckKind::Http}) {
    if (std::string target = in[kind_name(kind)].text(); !target.empty()) {
      probe.kind = kind;
      probe.target = std::move(target);
    }
  }
  if (probe.kind == CheckKind::Manual && probe.ttl > Duration::zero()) probe.kind = CheckKind::Ttl;
  for (const auto* name :
       {"UDP", "H2PING", "DockerContainerID", "AliasNode", "AliasService", "OSService", "SessionName"}) {
    if (!in[name].text().empty()) out.unsupported = name;
  }
  out.check.deregister_after = in["DeregisterCriticalServiceAfter"].duration();
  in.ignore({"Shell", "H2PingUseTLS", "ProxyHTTP", "ProxyGRPC"});
}

CheckDefinition read_check(Json in, Json definition) {
  const std::string status = in["Status"].text();
  CheckDefinition out{.check = {.id = in["CheckID"].text(),
                                .name = in["Name"].text(),
                                .service_id = in["ServiceID"].text(),
                                .notes = in["Notes"].text(),
                                .status = registry::parse_status(status).value_or(registry::Status::Critical),
                                .source = read_source(in)},
                      .valid_status = status.empty() || registry::parse_status(status)};
  read_definition(definition, out);
  return out;
}

// Returns the reason why the pair is invalid, or the empty text.
std::string_view meta_problem(std::string_view key, std::string_view value) {
  const auto allowed = [](char c) { return absl::ascii_isalnum(c) || c == '_' || c == '-'; };
  if (key.empty()) return "Key cannot be blank";
  if (!std::ranges::all_of(key, allowed)) return "Key contains invalid characters";
  if (key.size() > 128) return "Key is too long (limit: 128 characters)";
  return value.size() > 512 ? "Value is too long (limit: 512 characters)" : "";
}

}  // namespace

Result<> RequestBody::check(std::string_view prefix) const {
  Result<> checked = document_.check();
  if (!checked) checked.error().message.insert(0, prefix);
  return checked;
}

ServiceDefinition read_service(Json in, std::string_view name) {
  const Json weights = in["Weights"];
  registry::Service service{.name = in[name].text(),
                            .id = in["ID"].text(),
                            .address = in["Address"].text(),
                            .port = in["Port"].number<uint16_t>(),
                            .weight = weights["Passing"].number<uint16_t>(weights ? 0 : 1),
                            .warning_weight = weights["Warning"].number<uint16_t>(weights ? 0 : 1),
                            .enable_tag_override = in["EnableTagOverride"].flag(),
                            .socket_path = in["SocketPath"].text(),
                            .region = in["Locality"]["Region"].text(),
                            .zone = in["Locality"]["Zone"].text(),
                            .tags = in["Tags"].texts(),
                            .meta = in["Meta"].text_map(),
                            .source = read_source(in)};
  if (service.id.empty()) service.id = service.name;
  // Go's client sends zeros to the catalog if the weights are not set.
  if (name == "Service" && service.weight == 0) service.weight = service.warning_weight = 1;
  for (const auto& [tag, address] : in["TaggedAddresses"].fields()) {
    service.tagged_addresses.emplace(tag, env::Address{address["Address"].text(), address["Port"].number<uint16_t>()});
  }
  in.ignore({"Proxy", "Ports", "Datacenter", "ContentHash"});
  const bool native = in["Connect"]["Native"].flag();
  const bool sidecar = in["Connect"]["SidecarService"].is_object();
  const std::string kind = in["Kind"].text();
  return {std::move(service), native || sidecar || (!kind.empty() && kind != "typical")};
}

Result<> validate(const ServiceDefinition& definition) {
  const registry::Service& service = definition.service;
  if (service.name.empty()) return fail(Code::Invalid, "Missing service name");
  if (service.address == "0.0.0.0" || service.address == "::" || service.address == "[::]") {
    return fail(Code::Invalid, "Invalid service address");
  }
  if (service.weight == 0) return fail(Code::Invalid, "Invalid Weights: Passing must be greater than 0");
  if (service.meta.size() > 64) {
    return fail(Code::Invalid, "Invalid Service Meta: Node metadata cannot contain more than 64 key/value pairs");
  }
  for (const auto& [key, value] : service.meta) {
    const std::string_view problem = meta_problem(key, value);
    if (problem.empty()) continue;
    return fail(Code::Invalid,
                fmt::format("Invalid Service Meta: Couldn't load metadata pair ('{}', '{}'): {}", key, value, problem));
  }
  if (definition.needs_mesh) return fail(Code::Invalid, "Connect must be enabled in order to use this endpoint");
  return {};
}

CheckDefinition read_agent_check(Json in) {
  CheckDefinition out = read_check(in, in);
  if (std::string id = in["ID"].text(); !id.empty()) out.check.id = std::move(id);
  return out;
}

CheckDefinition read_catalog_check(Json in) {
  CheckDefinition out = read_check(in, in["Definition"]);
  out.check.node = in["Node"].text();
  out.check.output = in["Output"].text();
  if (out.check.id.empty()) out.check.id = out.check.name;
  if (!out.check.probe.uses_network()) out.check.probe = {};
  in.ignore({"ServiceName", "ServiceTags", "Type", "Interval", "Timeout", "ExposedPort"});
  return out;
}

Result<> validate(const CheckDefinition& definition) {
  const auto invalid = [](std::string_view why) { return fail(Code::Invalid, fmt::format("Invalid check: {}", why)); };
  const registry::Probe& probe = definition.check.probe;
  const bool has_interval = probe.interval > Duration::zero();
  if (!definition.unsupported.empty()) {
    return invalid(fmt::format("{} is not supported; use HTTP, TCP, GRPC or TTL", definition.unsupported));
  }
  if (has_interval && probe.ttl > Duration::zero()) return invalid("Interval and TTL cannot both be specified");
  if (probe.kind == CheckKind::Manual) return invalid("TTL must be > 0 for TTL checks");
  if (probe.kind != CheckKind::Ttl && !has_interval) {
    return invalid("Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks");
  }
  if (probe.failures_before_warning > probe.failures_before_critical) {
    return invalid("FailuresBeforeWarning can't be higher than FailuresBeforeCritical");
  }
  if (!definition.valid_status) return fail(Code::Invalid, "Status for checks must 'passing', 'warning', 'critical'");
  return {};
}

registry::Node read_node(Json in, std::string_view meta) {
  in.ignore({"Datacenter", "Locality"});
  return {.name = in["Node"].text(),
          .id = in["ID"].text(),
          .address = in["Address"].text(),
          .tagged_addresses = in["TaggedAddresses"].text_map(),
          .meta = in[meta].text_map(),
          .source = read_source(in)};
}

}  // namespace witan::api::consul
