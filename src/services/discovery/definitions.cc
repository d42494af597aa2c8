#include "services/discovery/definitions.h"

#include <algorithm>
#include <string>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "services/discovery/proxies.h"

namespace witan::discovery {

using registry::CheckKind;
using wire::Json;

namespace {

constexpr size_t kMaxChecksOfService = 256;

registry::Source read_source(Json in) {
  in.ignore({"CreateIndex", "Namespace", "Partition", "PeerName", "Token"});
  return {.modified = static_cast<int64_t>(in["ModifyIndex"].number<uint64_t>())};
}

// Consul 1.22 has a list of named Ports in the place of Port. The registry stores one port: the default of that list,
// or else its first port.
uint16_t read_service_port(Json in) {
  uint16_t port = in["Port"].number<uint16_t>();
  if (port != 0 || !in["Ports"]) return port;
  // A document of its own accepts unknown fields. A single block of HCL is an object.
  const wire::JsonDocument document(in["Ports"].encoded());
  const Json ports = document.root();
  for (const Json one : ports.is_list() ? ports.items() : std::vector{ports}) {
    if (port == 0 || one["Default"].flag()) port = one["Port"].number<uint16_t>();
  }
  return port;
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
  if (in["AliasNode"].is_blank()) out.alias = in["AliasService"].text();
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

// Some clients send a check with empty fields for a service without one.
bool is_empty_check(const CheckDefinition& definition) {
  const registry::Check& check = definition.check;
  return check.probe == registry::Probe() && definition.unsupported.empty() && check.id.empty() && check.name.empty() &&
         check.notes.empty() && check.deregister_after == Duration::zero();
}

// Returns the reason why the pair is invalid, or the empty text.
std::string_view meta_problem(std::string_view key, std::string_view value) {
  const auto allowed = [](char c) { return absl::ascii_isalnum(c) || c == '_' || c == '-'; };
  if (key.empty()) return "Key cannot be blank";
  if (!std::ranges::all_of(key, allowed)) return "Key contains invalid characters";
  if (key.size() > 128) return "Key is too long (limit: 128 characters)";
  return value.size() > 512 ? "Value is too long (limit: 512 characters)" : "";
}

Result<> validate_meta(const registry::TextMap& meta, std::string_view prefix) {
  if (meta.size() > 64) {
    return fail(Code::Invalid, fmt::format("{}Node metadata cannot contain more than 64 key/value pairs", prefix));
  }
  for (const auto& [key, value] : meta) {
    const std::string_view problem = meta_problem(key, value);
    if (problem.empty()) continue;
    return fail(Code::Invalid,
                fmt::format("{}Couldn't load metadata pair ('{}', '{}'): {}", prefix, key, value, problem));
  }
  return {};
}

Result<std::vector<CheckDefinition>> read_checks_of_service(Json in) {
  const std::vector<Json> listed = in["Checks"].items();
  if (listed.size() > kMaxChecksOfService) return fail(Code::Invalid, "Invalid check: the service has too many checks");
  std::vector<CheckDefinition> checks = {read_agent_check(in["Check"])};
  if (is_empty_check(checks.front())) checks.clear();
  for (const Json check : listed) checks.push_back(read_agent_check(check));
  return checks;
}

// A proxy has the status of the instance behind it without a check (Catalog::mesh_instance()).
Result<> add_checks(const registry::Service& service, std::vector<CheckDefinition> checks, Registration& out) {
  std::erase_if(checks, [&](const CheckDefinition& one) {
    return service.proxy && !one.alias.empty() && one.alias == service.proxy->destination_id;
  });
  for (size_t i = 0; i < checks.size(); ++i) {
    TRY(validate(checks[i]));
    registry::Check& check = checks[i].check;
    if (check.id.empty()) check.id = "service:" + service.id + (checks.size() > 1 ? fmt::format(":{}", i + 1) : "");
    if (check.name.empty()) check.name = fmt::format("Service '{}' check", service.name);
    check.service_id = service.id;
    out.checks.push_back(std::move(checks[i]));
  }
  return {};
}

// The service gives its sidecar the defaults.
ServiceDefinition read_sidecar(Json in, const registry::Service& service) {
  ServiceDefinition out = read_service(in, "Name");
  if (!in["ID"].is_blank()) out.unsupported = "ID of a SidecarService";
  if (in["Connect"]["SidecarService"]) out.unsupported = "SidecarService of a SidecarService";
  registry::Service& sidecar = out.service;
  sidecar.id = service.id + std::string(kSidecarSuffix);
  if (sidecar.name.empty()) sidecar.name = service.name + std::string(kSidecarSuffix);
  if (sidecar.address.empty()) sidecar.address = service.address;
  if (sidecar.tags.empty()) sidecar.tags = service.tags;
  if (sidecar.meta.empty()) sidecar.meta = service.meta;
  registry::Proxy proxy = read_proxy(in["Proxy"], out.unsupported);
  if (proxy.destination.empty()) proxy.destination = service.name;
  if (proxy.destination_id.empty()) proxy.destination_id = service.id;
  if (proxy.local.host.empty()) proxy.local.host = "127.0.0.1";
  if (proxy.local.port == 0) proxy.local.port = service.port;
  proxy.is_sidecar = true;
  sidecar.proxy = std::make_shared<const registry::Proxy>(std::move(proxy));
  return out;
}

Result<> add_sidecar(const ServiceDefinition& definition, std::vector<CheckDefinition> checks, Registration& out) {
  if (out.service->proxy) return fail(Code::Invalid, "Invalid SidecarService: a proxy cannot have a sidecar");
  TRY(validate(definition));
  TRY(check_key_size(key_of(definition.service)));
  const registry::Service& sidecar = out.sidecar.emplace(definition.service);
  const size_t before = out.checks.size();
  TRY(add_checks(sidecar, std::move(checks), out));
  if (out.checks.size() > before) return {};
  out.checks.push_back({.check = {.id = "service:" + sidecar.id + ":1",
                                  .name = "Connect Sidecar Listening",
                                  .service_id = sidecar.id,
                                  .probe = {.kind = CheckKind::Tcp, .interval = seconds(10)}}});
  return {};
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
                            .port = read_service_port(in),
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
  in["Connect"].ignore({"SidecarService"});
  service.native = in["Connect"]["Native"].flag();
  std::string_view unsupported;
  if (const std::string kind = in["Kind"].text(); kind == kProxyKind) {
    service.proxy = std::make_shared<const registry::Proxy>(read_proxy(in["Proxy"], unsupported));
  } else if (!kind.empty() && kind != "typical") {
    unsupported = "Kind";
  }
  return {std::move(service), unsupported};
}

Result<> validate(const ServiceDefinition& definition) {
  const registry::Service& service = definition.service;
  if (service.name.empty()) return fail(Code::Invalid, "Missing service name");
  if (service.address == "0.0.0.0" || service.address == "::" || service.address == "[::]") {
    return fail(Code::Invalid, "Invalid service address");
  }
  if (service.weight == 0) return fail(Code::Invalid, "Invalid Weights: Passing must be greater than 0");
  TRY(validate_meta(service.meta, "Invalid Service Meta: "));
  if (!definition.unsupported.empty()) {
    return fail(Code::Invalid, fmt::format("Invalid service: Witan does not support this {}; its mesh carries TCP "
                                           "between proxies and native services",
                                           definition.unsupported));
  }
  return service.proxy ? validate_proxy(service) : Result<>();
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

Result<> validate_node_meta(const registry::TextMap& meta) {
  for (const auto& [key, value] : meta) {
    if (!key.starts_with("consul-")) continue;
    return fail(Code::Invalid, fmt::format("node_meta invalid: the prefix 'consul-' of the key '{}' is reserved", key));
  }
  return validate_meta(meta, "node_meta invalid: ");
}

Result<> check_key_size(std::string_view key) {
  if (key.size() <= registry::kMaxKey) return {};
  return fail(Code::OutOfRange, fmt::format("Names are too long ({} > {} bytes)", key.size(), registry::kMaxKey));
}

Result<Registration> parse_service_registration(std::string_view json) {
  const RequestBody body(json);
  const ServiceDefinition definition = read_service(body.root(), "Name");
  std::vector<CheckDefinition> checks = TRY(read_checks_of_service(body.root()));
  const Json nested = body.root()["Connect"]["SidecarService"];
  const ServiceDefinition sidecar = nested ? read_sidecar(nested, definition.service) : ServiceDefinition();
  std::vector<CheckDefinition> sidecar_checks = TRY(read_checks_of_service(nested));
  TRY(body.check());
  TRY(validate(definition));
  TRY(check_key_size(key_of(definition.service)));
  Registration registration{definition.service};
  TRY(add_checks(definition.service, std::move(checks), registration));
  if (nested) TRY(add_sidecar(sidecar, std::move(sidecar_checks), registration));
  return registration;
}

Result<Registration> parse_check_registration(std::string_view json) {
  const RequestBody body(json);
  CheckDefinition definition = read_agent_check(body.root());
  TRY(body.check());
  if (definition.check.name.empty()) return fail(Code::Invalid, "Missing check name");
  if (!definition.valid_status) return fail(Code::Invalid, "Bad check status");
  TRY(validate(definition));
  if (definition.check.id.empty()) definition.check.id = definition.check.name;
  return Registration{.checks = {std::move(definition)}};
}

}  // namespace witan::discovery
