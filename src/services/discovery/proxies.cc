#include "services/discovery/proxies.h"

#include <set>

#include <absl/strings/numbers.h>
#include <fmt/format.h>

#include "foundation/base/json.h"

namespace witan::discovery {
namespace {

std::string free_form_config(wire::Json in) { return in.fields().empty() ? "" : in.encoded(); }

void note_unsupported(wire::Json in, std::initializer_list<std::string_view> names, std::string_view& unsupported) {
  for (const std::string_view name : names) {
    if (!in[name].is_blank()) unsupported = name;
  }
}

registry::ProxyUpstream read_upstream(wire::Json in, std::string_view& unsupported) {
  const std::string type = in["DestinationType"].text();
  if (!type.empty() && type != "service" && type != "prepared_query") unsupported = "DestinationType";
  note_unsupported(in, {"DestinationPeer", "LocalBindSocketPath", "LocalBindSocketMode", "MeshGateway"}, unsupported);
  in.ignore({"DestinationNamespace", "DestinationPartition", "CentrallyConfigured"});
  return {.name = in["DestinationName"].text(),
          .is_query = type == "prepared_query",
          .datacenter = in["Datacenter"].text(),
          .listen = {in["LocalBindAddress"].text(), in["LocalBindPort"].number<uint16_t>()},
          .config = free_form_config(in["Config"])};
}

}  // namespace

registry::Proxy read_proxy(wire::Json in, std::string_view& unsupported) {
  registry::Proxy proxy{.destination = in["DestinationServiceName"].text(),
                        .destination_id = in["DestinationServiceID"].text(),
                        .local = {in["LocalServiceAddress"].text(), in["LocalServicePort"].number<uint16_t>()},
                        .config = free_form_config(in["Config"])};
  const std::vector<wire::Json> upstreams = in["Upstreams"].items();
  proxy.upstreams.reserve(upstreams.size());
  for (const wire::Json one : upstreams) proxy.upstreams.push_back(read_upstream(one, unsupported));
  if (const std::string mode = in["Mode"].text(); !mode.empty() && mode != "direct") unsupported = "Mode";
  note_unsupported(in,
                   {"LocalServiceSocketPath", "MeshGateway", "Expose", "TransparentProxy", "EnvoyExtensions",
                    "AccessLogs", "MutualTLSMode"},
                   unsupported);
  return proxy;
}

Result<> validate_proxy_config(std::string_view json) {
  const wire::JsonDocument config(json.empty() ? "{}" : json);
  for (const std::string_view name :
       {"bind_port", "connect_timeout_ms", "local_connect_timeout_ms", "max_inbound_connections"}) {
    const wire::Json value = config.root()[name];
    const uint32_t most = name == "bind_port" ? UINT16_MAX : UINT32_MAX;
    uint32_t number = 0;
    if (!value || (absl::SimpleAtoi(value.is_text() ? value.text() : value.encoded(), &number) && number <= most)) {
      continue;
    }
    return fail(Code::Invalid, fmt::format("Invalid proxy: {} must be a whole number from 0 to {}", name, most));
  }
  return {};
}

Result<> validate_proxy(const registry::Service& service) {
  const registry::Proxy& proxy = *service.proxy;
  const auto invalid = [](std::string_view why) { return fail(Code::Invalid, fmt::format("Invalid proxy: {}", why)); };
  if (proxy.destination.empty())
    return invalid("Proxy.DestinationServiceName must be non-empty for Connect proxy services");
  if (proxy.destination == "*") return invalid("Proxy.DestinationServiceName must not be a wildcard");
  if (proxy.destination.size() > registry::kMaxKey) return invalid("Proxy.DestinationServiceName is too long");
  if (service.native) return invalid("A Proxy cannot also be Connect Native, only typical services");
  if (service.port == 0 && !proxy.is_sidecar) return invalid("Port must be set for a Connect proxy");
  if (proxy.upstreams.size() > kMaxUpstreams) return invalid(fmt::format("more than {} upstreams", kMaxUpstreams));
  TRY(validate_proxy_config(proxy.config));
  std::set<std::string> addresses;
  for (const registry::ProxyUpstream& one : proxy.upstreams) {
    TRY(validate_proxy_config(one.config));
    if (one.name.empty()) return invalid("upstream destination name cannot be empty");
    if (one.listen.port == 0)
      return invalid(fmt::format("the upstream {} has no LocalBindPort", json_string(one.name)));
    const env::Address listen{one.listen.host.empty() ? "127.0.0.1" : one.listen.host, one.listen.port};
    if (addresses.insert(listen.text()).second) continue;
    return invalid(
        fmt::format("upstreams cannot contain duplicates by local bind address and port: {}", listen.text()));
  }
  return {};
}

std::string proxy_json(const registry::Proxy& proxy) {
  wire::JsonWriter out;
  out.open('{')
      .field("DestinationServiceName", proxy.destination)
      .optional("DestinationServiceID", proxy.destination_id);
  out.optional("LocalServiceAddress", proxy.local.host)
      .optional("LocalServicePort", proxy.local.port)
      .field("Mode", "");
  if (!proxy.config.empty()) out.key("Config").raw(proxy.config);
  if (!proxy.upstreams.empty()) out.key("Upstreams").open('[');
  for (const registry::ProxyUpstream& one : proxy.upstreams) {
    out.open('{').field("DestinationType", one.is_query ? "prepared_query" : "service");
    out.field("DestinationName", one.name).optional("Datacenter", one.datacenter);
    out.optional("LocalBindAddress", one.listen.host).field("LocalBindPort", one.listen.port);
    if (!one.config.empty()) out.key("Config").raw(one.config);
    out.key("MeshGateway").raw("{}").close('}');
  }
  if (!proxy.upstreams.empty()) out.close(']');
  return out.key("MeshGateway").raw("{}").key("Expose").raw("{}").close('}').take();
}

}  // namespace witan::discovery
