#include "services/proxy/plan.h"

#include <algorithm>
#include <utility>

#include <absl/strings/match.h>
#include <absl/strings/numbers.h>
#include <fmt/format.h>

#include "foundation/base/json.h"

namespace witan::proxy {
namespace {

// The objects Config have a free form, so a number may be a text, and another value counts as absent.
uint32_t setting_in(wire::Json in, std::string_view name) {
  const wire::Json value = in.is_object() ? in[name] : in;
  uint32_t number = 0;
  return absl::SimpleAtoi(value.is_text() ? value.text() : value.encoded(), &number) ? number : 0;
}

env::Address local_address(wire::Json host, wire::Json port) {
  return {host.is_blank() ? "127.0.0.1" : host.text(), port.number<uint16_t>()};
}

}  // namespace

std::string UpstreamPlan::text() const {
  return fmt::format("{}{}{}{}", is_query ? "query " : "", name, datacenter.empty() ? "" : " in ", datacenter);
}

Limits Limits::read(wire::Json in) {
  return {milliseconds(setting_in(in, "local_connect_timeout_ms")), setting_in(in, "max_inbound_connections")};
}

Limits Limits::or_else(const Limits& defaults) const {
  return {local_connect_timeout > Duration::zero() ? local_connect_timeout : defaults.local_connect_timeout,
          max_inbound_connections > 0 ? max_inbound_connections : defaults.max_inbound_connections};
}

Result<UpstreamPlan> parse_upstream(std::string_view text) {
  const Error malformed{Code::Invalid,
                        fmt::format("-upstream {}: expected [query:]NAME[@DATACENTER]:[HOST:]PORT", json_string(text))};
  const bool has_type =
      (text.starts_with("query:") || text.starts_with("service:")) && std::ranges::count(text, ':') > 1;
  UpstreamPlan upstream{.is_query = has_type && text.starts_with("query:")};
  if (has_type) text.remove_prefix(text.find(':') + 1);
  const size_t colon = text.find(':');
  if (colon == std::string_view::npos) return malformed;
  const std::string_view name = text.substr(0, colon);
  const std::string_view place = text.substr(colon + 1);
  upstream.name = name.substr(0, name.find('@'));
  if (name.contains('@')) upstream.datacenter = name.substr(name.find('@') + 1);
  const Result<env::Address> listen =
      env::parse_address((place.contains(':') ? "" : "127.0.0.1:") + std::string(place));
  if (!listen || listen->port == 0 || upstream.name.empty() || name.ends_with('@')) return malformed;
  upstream.listen = *listen;
  return upstream;
}

Result<Plan> read_plan(std::string_view json) {
  const wire::JsonDocument document(json);
  const wire::Json in = document.root();
  const wire::Json proxy = in["Proxy"];
  const wire::Json config = proxy["Config"];
  Plan plan{.service = proxy["DestinationServiceName"].text(),
            .local = local_address(proxy["LocalServiceAddress"], proxy["LocalServicePort"]),
            .limits = Limits::read(config)};
  const auto bound = static_cast<uint16_t>(setting_in(config, "bind_port"));
  const uint16_t port = bound != 0 ? bound : in["Port"].number<uint16_t>();
  // The proxy of a service without a port listens too, because the health check of a sidecar connects to its port.
  if (plan.local.port != 0 || port != 0) {
    plan.listen = {config["bind_address"].is_text() ? config["bind_address"].text() : "0.0.0.0", port};
  }
  for (const wire::Json one : proxy["Upstreams"].items()) {
    UpstreamPlan upstream{one["DestinationName"].text(), one["DestinationType"].text() == "prepared_query",
                          one["Datacenter"].text(), local_address(one["LocalBindAddress"], one["LocalBindPort"])};
    if (const uint32_t ms = setting_in(one["Config"], "connect_timeout_ms"); ms > 0)
      upstream.connect_timeout = milliseconds(ms);
    plan.upstreams.push_back(std::move(upstream));
  }
  TRY(document.check());
  if (plan.service.empty())
    return fail(Code::Invalid, fmt::format("the instance {} is no proxy", json_string(in["ID"].text())));
  return plan;
}

Result<std::string> find_sidecar(std::string_view json, std::string_view instance) {
  const wire::JsonDocument document(json);
  wire::Texts found;
  for (const auto& [id, service] : document.root().fields()) {
    if (absl::EqualsIgnoreCase(service["Proxy"]["DestinationServiceID"].text(), std::string(instance)))
      found.emplace_back(id);
  }
  if (found.size() == 1) return found.front();
  if (found.size() > 1) {
    return fail(Code::Invalid,
                fmt::format("More than one sidecar proxy registered for {}; choose one with -proxy-id", instance));
  }
  return fail(Code::Refused, fmt::format("No sidecar proxy registered for {}; register the service with `connect {{ "
                                         "sidecar_service {{}} }}`, and use a token that may read it",
                                         instance));
}

Result<std::vector<Target>> read_targets(std::string_view json, const UpstreamPlan& upstream,
                                         std::string_view own_datacenter) {
  const wire::JsonDocument document(json);
  const std::string service = upstream.is_query ? document.root()["Service"].text() : upstream.name;
  std::vector<Target> targets;
  for (const wire::Json one : (upstream.is_query ? document.root()["Nodes"] : document.root()).items()) {
    const auto is_critical = [](wire::Json check) { return check["Status"].text() == "critical"; };
    if (std::ranges::any_of(one["Checks"].items(), is_critical)) continue;
    const std::string datacenter = one["Node"]["Datacenter"].text();
    const wire::Json wan = one["Service"]["TaggedAddresses"]["wan"];
    const wire::Json place = datacenter != own_datacenter && !wan["Address"].is_blank() ? wan : one["Service"];
    const env::Address address{(place["Address"].is_blank() ? one["Node"] : place)["Address"].text(),
                               place["Port"].number<uint16_t>()};
    // A host with a slash would be a Unix socket of this machine.
    if (!address.host.empty() && !address.host.contains('/')) targets.push_back({address, service, datacenter});
  }
  TRY(document.check());
  return targets;
}

}  // namespace witan::proxy
