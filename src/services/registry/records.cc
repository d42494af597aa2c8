#include "services/registry/records.h"

#include <algorithm>
#include <array>
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/base/crc32c.h"
#include "foundation/base/json.h"
#include "foundation/base/rng.h"
#include "foundation/wire/lossy_json.h"
#include "foundation/wire/url.h"

namespace witan::registry {
namespace {

using wire::Json;
using wire::JsonWriter;

constexpr uint32_t kVersion = 1;
constexpr size_t kMaxPrefixes = 16;
constexpr std::array<std::string_view, 3> kStatusNames = {"passing", "warning", "critical"};
constexpr std::array<std::string_view, 6> kKindNames = {"", "ttl", "http", "tcp", "grpc", "script"};

JsonWriter begin_record() {
  JsonWriter out;
  out.open('{').field("version", kVersion);
  return out;
}

// Parses `value`, and returns the record that `read` makes of it.
template <class Record, class Read>
Result<Record> decode_json(std::string_view value, Read read) {
  if (value.size() > kMaxValue) {
    return fail(Code::Invalid, fmt::format("the value has {} bytes, but the limit is {}", value.size(), kMaxValue));
  }
  if (value.empty()) return fail(Code::Invalid, "the value is empty, but must be a JSON object");
  const wire::JsonDocument document(wire::with_valid_characters(value));
  if (const auto version = document.root()["version"].number(kVersion); version != kVersion) {
    return fail(Code::Invalid, fmt::format("the value has version {}, but only {} is known", version, kVersion));
  }
  Result<Record> record = read(document.root());
  TRY(document.check());
  return record;
}

// Reads a name. Its default is the segment of `key` that has `later` segments after it.
std::string name_in(Json field, std::string_view key, size_t later) {
  if (std::string name = field.text(); !name.empty()) return name;
  for (; later > 0; --later) key = key.substr(0, key.rfind('/'));
  key.remove_prefix(key.rfind('/') + 1);
  return wire::url_decode(key).value_or(std::string(key));
}

template <class Record>
Result<Record> with_source(Record record, Source& source) {
  const std::string key = key_of(record);
  if (key.contains("//") || key.ends_with('/')) return fail(Code::Invalid, "a name is empty");
  if (key.size() > kMaxKey) return fail(Code::Invalid, fmt::format("the key has more than {} bytes", kMaxKey));
  if (key != source.key) return fail(Code::Invalid, fmt::format("the key of this entry must be {}", key));
  record.source = std::move(source);
  return record;
}

void write_probe(JsonWriter& out, const Probe& probe) {
  out.optional("kind", kind_name(probe.kind)).optional("target", probe.target).optional("ttl", probe.ttl);
  out.optional("interval", probe.interval).optional("timeout", probe.timeout).optional("max_output", probe.max_output);
  out.optional("method", probe.method).optional("body", probe.body).optional("sealed", probe.sealed);
  out.optional("disable_redirects", probe.disable_redirects).optional("tls", probe.tls);
  out.optional("tls_skip_verify", probe.tls_skip_verify).optional("tls_server_name", probe.tls_server_name);
  out.optional("successes_before_passing", probe.successes_before_passing);
  out.optional("failures_before_warning", probe.failures_before_warning);
  out.optional("failures_before_critical", probe.failures_before_critical);
  out.optional("own_host_only", probe.own_host_only);
  if (probe.headers.empty()) return;
  out.key("headers").open('{');
  for (const auto& [name, values] : probe.headers) out.field(name, values);
  out.close('}');
}

Result<Probe> read_probe(Json in) {
  const auto kind = std::ranges::find(kKindNames, in["kind"].text());
  if (kind == kKindNames.end()) return fail(Code::Invalid, "the kind must be http, tcp, grpc, ttl or script");
  Probe probe{.kind = static_cast<CheckKind>(kind - kKindNames.begin()),
              .target = in["target"].text(),
              .interval = in["interval"].duration(),
              .timeout = in["timeout"].duration(),
              .ttl = in["ttl"].duration(),
              .method = in["method"].text(),
              .body = in["body"].text(),
              .disable_redirects = in["disable_redirects"].flag(),
              .tls = in["tls"].flag(),
              .tls_skip_verify = in["tls_skip_verify"].flag(),
              .tls_server_name = in["tls_server_name"].text(),
              .successes_before_passing = in["successes_before_passing"].number<uint32_t>(),
              .failures_before_warning = in["failures_before_warning"].number<uint32_t>(),
              .failures_before_critical = in["failures_before_critical"].number<uint32_t>(),
              .max_output = in["max_output"].number<uint32_t>()};
  probe.own_host_only = in["own_host_only"].flag();
  if (in["sealed"].is_text()) probe.sealed = in["sealed"].text();
  for (const auto& [name, values] : in["headers"].fields()) probe.headers.emplace(name, values.texts());
  if (probe.uses_network() && probe.target.empty()) return fail(Code::Invalid, "the check has no target");
  if (probe.kind == CheckKind::Ttl && probe.ttl == Duration::zero()) return fail(Code::Invalid, "the check has no ttl");
  return probe;
}

void write_stored_proxy(JsonWriter& out, const Proxy& proxy) {
  out.open('{').field("destination", proxy.destination).optional("destination_id", proxy.destination_id);
  out.optional("address", proxy.local.host).optional("port", proxy.local.port).optional("sidecar", proxy.is_sidecar);
  if (!proxy.config.empty()) out.key("config").raw(proxy.config);
  out.key("upstreams").open('[');
  for (const ProxyUpstream& one : proxy.upstreams) {
    out.open('{').field("name", one.name).optional("query", one.is_query).optional("datacenter", one.datacenter);
    if (!one.config.empty()) out.key("config").raw(one.config);
    out.optional("address", one.listen.host).field("port", one.listen.port).close('}');
  }
  out.close(']').close('}');
}

std::shared_ptr<const Proxy> read_stored_proxy(Json in) {
  if (in["destination"].text().empty()) return nullptr;
  const auto address_in = [](Json one) { return env::Address{one["address"].text(), one["port"].number<uint16_t>()}; };
  const auto config_in = [](Json one) { return one["config"].is_object() ? one["config"].encoded() : ""; };
  Proxy proxy{in["destination"].text(), in["destination_id"].text(), address_in(in), config_in(in)};
  proxy.is_sidecar = in["sidecar"].flag();
  for (const Json one : in["upstreams"].items()) {
    proxy.upstreams.push_back(
        {one["name"].text(), one["query"].flag(), one["datacenter"].text(), address_in(one), config_in(one)});
  }
  return std::make_shared<const Proxy>(std::move(proxy));
}

Result<> check_prefix(std::string_view prefix) {
  if (prefix.ends_with('/') && !prefix.starts_with(kRoot) && !kRoot.starts_with(prefix)) return {};
  return fail(Code::Invalid,
              fmt::format("the prefix {} must end with / and must not overlap {}", json_string(prefix), kRoot));
}

// Other registries allow any value as metadata, so only the texts of an object are used.
Result<Service> foreign_service(Source& source, std::string_view path, const env::Address& address, Json metadata) {
  const size_t slash = path.find('/');
  Service service{.name = std::string(path.substr(0, slash)),
                  .node = node_of_address(address.host),
                  .id = std::string(path.substr(slash + 1)),
                  .address = address.host,
                  .port = address.port,
                  .source = std::move(source)};
  if (service.name.empty() || service.id.empty()) return fail(Code::Invalid, "a name is empty");
  if (address.host.empty()) return fail(Code::Invalid, "the entry has no address");
  if (key_of(service).size() > kMaxKey) return fail(Code::Invalid, "the names are too long");
  if (!metadata.is_object()) return service;
  for (const auto& [name, value] : metadata.fields()) {
    if (value.is_text()) service.meta.emplace(name, value.text());
  }
  return service;
}

}  // namespace

std::string_view status_name(Status status) { return kStatusNames[static_cast<size_t>(status)]; }
std::string_view kind_name(CheckKind kind) { return kKindNames[static_cast<size_t>(kind)]; }

std::optional<Status> parse_status(std::string_view name) {
  const auto found = std::ranges::find(kStatusNames, name);
  if (found == kStatusNames.end()) return std::nullopt;
  return static_cast<Status>(found - kStatusNames.begin());
}

std::string segment(std::string_view name) {
  if (name == "." || name == "..") return name == "." ? "%2e" : "%2e%2e";
  std::string encoded = wire::url_encode(name, ":@");
  absl::AsciiStrToLower(&encoded);
  return encoded;
}

bool Service::has_private_node() const { return segment(node).starts_with(segment(name) + kPrivateNodeMark); }

std::string service_prefix(std::string_view service) { return fmt::format("{}{}/", kServices, segment(service)); }
std::string node_key(std::string_view node) { return fmt::format("{}{}", kNodes, segment(node)); }
std::string check_key(std::string_view node, std::string_view id) {
  return fmt::format("{}{}/{}", kChecks, segment(node), segment(id));
}
std::string key_of(const Node& node) { return node_key(node.name); }
std::string key_of(const Check& check) { return check_key(check.node, check.id); }
std::string key_of(const Service& service) {
  return fmt::format("{}{}/{}/{}", kServices, segment(service.name), segment(service.node), segment(service.id));
}

std::string encode(const Node& node) {
  JsonWriter out = begin_record();
  out.field("name", node.name).optional("id", node.id).optional("address", node.address);
  out.optional("tagged_addresses", node.tagged_addresses).optional("meta", node.meta);
  out.optional("origin", node.origin);
  return out.close('}').take();
}

std::string encode(const Service& service) {
  JsonWriter out = begin_record();
  out.field("name", service.name).field("node", service.node).field("id", service.id);
  out.optional("node_address", service.node_address).optional("address", service.address);
  out.optional("port", service.port).optional("socket_path", service.socket_path);
  out.optional("tags", service.tags).optional("meta", service.meta);
  out.optional("region", service.region).optional("zone", service.zone);
  out.optional("enable_tag_override", service.enable_tag_override).optional("origin", service.origin);
  out.optional("leaving", service.leaving);
  out.optional("mesh_native", service.native);
  if (service.proxy) write_stored_proxy(out.key("mesh_proxy"), *service.proxy);
  if (service.weight != 1) out.field("weight", service.weight);
  if (service.warning_weight != 1) out.field("warning_weight", service.warning_weight);
  if (!service.tagged_addresses.empty()) {
    out.key("tagged_addresses").open('{');
    for (const auto& [tag, address] : service.tagged_addresses) {
      out.key(tag).open('{').field("address", address.host).field("port", address.port).close('}');
    }
    out.close('}');
  }
  return out.close('}').take();
}

std::string encode(const Check& check) {
  JsonWriter out = begin_record();
  out.field("node", check.node).field("id", check.id).optional("node_address", check.node_address);
  if (check.unnamed || !check.name.empty()) out.field("name", check.name);
  out.optional("service_id", check.service_id).optional("notes", check.notes);
  out.field("status", status_name(check.status)).optional("output", check.output);
  out.optional("deregister_after", check.deregister_after);
  if (check.status == Status::Critical && check.deregister_after > Duration::zero()) {
    out.optional("has_passed", check.has_passed);
  }
  out.optional("agent_deregister_after", check.agent_deregister_after);
  out.optional("agent_kind", kind_name(check.agent_kind)).optional("origin", check.origin);
  write_probe(out, check.probe);
  return out.close('}').take();
}

std::string encode(const Settings& settings) {
  JsonWriter out = begin_record();
  out.field("kv_root", settings.kv_root).field("curator", settings.curator).field("endpoints", settings.endpoints);
  return out.close('}').take();
}

Result<Node> decode_node(Source source, std::string_view value) {
  return decode_json<Node>(value, [&](Json in) {
    Node node{.name = name_in(in["name"], source.key, 0),
              .id = in["id"].text(),
              .address = in["address"].text(),
              .tagged_addresses = in["tagged_addresses"].text_map(),
              .meta = in["meta"].text_map(),
              .origin = in["origin"].text()};
    return with_source(std::move(node), source);
  });
}

Result<Service> decode_service(Source source, std::string_view value) {
  return decode_json<Service>(value, [&](Json in) {
    Service service{
        .name = name_in(in["name"], source.key, 2),
        .node = name_in(in["node"], source.key, 1),
        .id = name_in(in["id"], source.key, 0),
        .node_address = in["node_address"].text(),
        .address = in["address"].text(),
        .port = in["port"].number<uint16_t>(),
        .weight = in["weight"].number<uint16_t>(1),
        .warning_weight = in["warning_weight"].number<uint16_t>(1),
        .enable_tag_override = in["enable_tag_override"].flag(),
        // Other writers may use the name for something else, which must not make their instances unreadable.
        .leaving = in["leaving"] && in["leaving"].encoded() == "true",
        .native = in["mesh_native"].flag(),
        .socket_path = in["socket_path"].text(),
        .region = in["region"].text(),
        .zone = in["zone"].text(),
        .tags = in["tags"].texts(),
        .meta = in["meta"].text_map(),
        .proxy = read_stored_proxy(in["mesh_proxy"]),
        .origin = in["origin"].text()};
    for (const auto& [tag, address] : in["tagged_addresses"].fields()) {
      service.tagged_addresses.emplace(tag,
                                       env::Address{address["address"].text(), address["port"].number<uint16_t>()});
    }
    return with_source(std::move(service), source);
  });
}

Result<Check> decode_check(Source source, std::string_view value) {
  return decode_json<Check>(value, [&](Json in) -> Result<Check> {
    const std::optional<Status> status = parse_status(in["status"].text("critical"));
    if (!status) return fail(Code::Invalid, "the status must be passing, warning or critical");
    Check check{.node = name_in(in["node"], source.key, 1),
                .id = name_in(in["id"], source.key, 0),
                .node_address = in["node_address"].text(),
                .service_id = in["service_id"].text(),
                .notes = in["notes"].text(),
                .status = *status,
                .output = in["output"].text(),
                .deregister_after = in["deregister_after"].duration()};
    check.name = in["name"].text(check.id);
    check.unnamed = check.name.empty();
    check.has_passed = *status != Status::Critical || in["has_passed"].flag();
    check.probe = TRY(read_probe(in));
    check.agent_deregister_after = in["agent_deregister_after"].duration();
    const auto agent_kind = std::ranges::find(kKindNames, in["agent_kind"].text());
    if (agent_kind != kKindNames.end()) check.agent_kind = static_cast<CheckKind>(agent_kind - kKindNames.begin());
    check.origin = in["origin"].text();
    return with_source(std::move(check), source);
  });
}

Result<Settings> decode_settings(std::string_view value) {
  return decode_json<Settings>(value, [](Json in) -> Result<Settings> {
    Settings settings{in["kv_root"].text(Settings().kv_root), in["curator"].texts(), in["endpoints"].texts()};
    TRY(check_prefix(settings.kv_root));
    for (const Texts* list : {&settings.curator, &settings.endpoints}) {
      if (list->size() > kMaxPrefixes) return fail(Code::Invalid, fmt::format("more than {} prefixes", kMaxPrefixes));
      for (const std::string& prefix : *list) TRY(check_prefix(prefix));
    }
    return settings;
  });
}

Result<Service> decode_curator(Source source, std::string_view path, std::string_view value) {
  return decode_json<Service>(value, [&](Json in) -> Result<Service> {
    if (!in["enabled"].flag(true)) return fail(Code::Refused, "the instance is disabled");
    const env::Address address{in["address"].text(), in["port"].number(in["sslPort"].number<uint16_t>())};
    const Json payload = in["payload"];
    return foreign_service(source, path, address, payload.is_object() ? payload["metadata"] : payload);
  });
}

Result<Service> decode_endpoint(Source source, std::string_view path, std::string_view value) {
  return decode_json<Service>(value, [&](Json in) -> Result<Service> {
    const env::Address address = TRY(env::parse_address(in["Addr"].text()));
    return foreign_service(source, path, address, in["Metadata"]);
  });
}

std::string node_of_address(std::string_view address) {
  std::string name(address);
  std::ranges::replace(name, ':', '-');
  return name;
}

std::string_view checker_of(const Check& check, std::span<const std::string> members) {
  if (members.empty()) return {};
  if (const auto own = std::ranges::find(members, check.node); own != members.end()) return *own;
  const uint64_t key_hash = crc32c(key_of(check));
  // Rng mixes the bits, because a CRC is linear and would favour one member.
  const auto score = [&](const std::string& member) { return Rng(key_hash << 32 | crc32c(member)).next(); };
  return *std::ranges::max_element(members, {}, score);
}

}  // namespace witan::registry
