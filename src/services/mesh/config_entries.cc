#include "services/mesh/config_entries.h"

#include <set>

#include <fmt/format.h>

#include "foundation/base/json.h"
#include "foundation/wire/url.h"
#include "services/mesh/identity.h"

namespace witan::mesh {
namespace {

constexpr uint32_t kEntryVersion = 1;

Result<> read_sources(wire::Json in, ConfigEntry& entry) {
  std::set<std::string> names;
  for (const wire::Json one : in["Sources"].items()) {
    Intention& source = entry.sources.emplace_back(Intention{.destination = entry.name});
    source.source = TRY(parse_intention_name(one["Name"].text()));
    TRY(read_decision(one, "", source));
    one.ignore({"Precedence", "LegacyID", "LegacyMeta", "LegacyCreateTime", "LegacyUpdateTime"});
    if (names.insert(source.source).second) continue;
    return fail(Code::Invalid, fmt::format("Sources defines {} more than once", json_string(source.source)));
  }
  if (names.empty()) return fail(Code::Invalid, "At least one source is required");
  return {};
}

Result<> read_service_defaults(wire::Json in, ConfigEntry& entry) {
  TRY(check_service_name(entry.name));
  entry.protocol = in["Protocol"].text();
  entry.max_inbound_connections = in["MaxInboundConnections"].number<uint32_t>();
  entry.local_connect_timeout_ms = in["LocalConnectTimeoutMs"].number<uint32_t>();
  const std::set<std::string> protocols = {"", "tcp", "http", "http2", "grpc"};
  if (protocols.contains(entry.protocol)) return {};
  return fail(Code::Invalid, "Protocol must be tcp, http, http2 or grpc");
}

// Go's client sends these fields also if they are blank.
Result<> refuse_other_features(wire::Json in) {
  for (const std::string_view name :
       {"Mode", "TransparentProxy", "MutualTLSMode", "MeshGateway", "Expose", "ExternalSNI", "UpstreamConfig",
        "Destination", "LocalRequestTimeoutMs", "BalanceInboundConnections", "RateLimits", "EnvoyExtensions",
        "AccessLogs", "FailoverPolicy", "PrioritizeByLocality", "JWT"}) {
    if (in[name].is_blank()) continue;
    return fail(Code::Invalid, fmt::format("Witan does not support {}; its mesh carries TCP between proxies", name));
  }
  return {};
}

void write_settings(wire::JsonWriter& out, const ConfigEntry& entry) {
  out.field("Kind", entry.kind).field("Name", entry.name).optional("Meta", entry.meta);
  out.optional("Protocol", entry.protocol).optional("MaxInboundConnections", entry.max_inbound_connections);
  out.optional("LocalConnectTimeoutMs", entry.local_connect_timeout_ms);
  if (!entry.config.empty()) out.key("Config").raw(entry.config);
}

WallTime stored_time(wire::Json in) { return {int64_t{in.number<uint32_t>()} * 1000}; }

}  // namespace

Result<> check_entry_kind(std::string_view kind) {
  if (kind == kServiceIntentions || kind == kServiceDefaults || kind == kProxyDefaults) return {};
  return fail(Code::Invalid,
              fmt::format("invalid config entry kind: {}; Witan has {}, {} and {}", json_string(kind.substr(0, 80)),
                          kServiceIntentions, kServiceDefaults, kProxyDefaults));
}

std::string entry_key(std::string_view kind, std::string_view name) {
  return fmt::format("{}{}/{}", kConfigEntries, kind, wire::url_encode(name, "*"));
}

Result<ConfigEntry> parse_config_entry(std::string_view json) {
  TRY(wire::JsonDocument(json).check());
  const wire::JsonDocument document(json, wire::JsonDocument::UnknownFields::Refuse);
  const wire::Json in = document.root();
  ConfigEntry entry{.kind = in["Kind"].text(), .name = in["Name"].text(), .meta = in["Meta"].text_map()};
  TRY(check_entry_kind(entry.kind));
  TRY(check_meta(entry.meta));
  TRY(refuse_other_features(in));
  in.ignore({"Namespace", "Partition", "CreateIndex", "ModifyIndex", "Hash"});
  if (entry.kind == kServiceIntentions) {
    entry.name = TRY(parse_intention_name(entry.name));
    TRY(read_sources(in, entry));
  } else if (entry.kind == kServiceDefaults) {
    TRY(read_service_defaults(in, entry));
  } else {
    if (entry.name != "global") return fail(Code::Invalid, R"(the name of proxy-defaults must be "global")");
    if (!in["Config"].fields().empty()) entry.config = in["Config"].encoded();
  }
  TRY(document.check());
  return entry;
}

std::string config_entry_json(const ConfigEntry& entry) {
  wire::JsonWriter out;
  write_settings(out.open('{'), entry);
  if (entry.kind == kServiceIntentions) {
    std::vector<Intention> sources = entry.sources;
    sort_by_precedence(sources);
    out.key("Sources").open('[');
    for (const Intention& one : sources) {
      out.open('{').field("Name", one.source).field("Action", one.action()).field("Precedence", one.precedence());
      out.field("Type", "consul").optional("Description", one.description).close('}');
    }
    out.close(']');
  } else {
    out.key("MeshGateway").raw("{}").key("Expose").raw("{}");
  }
  return out.field("CreateIndex", entry.created).field("ModifyIndex", entry.modified).close('}').take();
}

std::string encode(const ConfigEntry& entry) {
  wire::JsonWriter out;
  write_settings(out.open('{').field("Version", kEntryVersion), entry);
  out.key("Sources").open('[');
  for (const Intention& one : entry.sources) {
    out.open('{').field("Name", one.source).field("Allows", one.allows).field("ID", one.id);
    out.optional("Description", one.description).optional("Meta", one.meta);
    out.field("Created", one.created_at.ms / 1000).field("Updated", one.updated_at.ms / 1000).close('}');
  }
  return out.close(']').close('}').take();
}

Result<ConfigEntry> decode_config_entry(std::string_view key, std::string_view value, Revisions revisions) {
  const wire::JsonDocument document(value.size() > kMaxEntryBytes ? "" : value);
  const wire::Json in = document.root();
  ConfigEntry entry{.kind = in["Kind"].text(),
                    .name = in["Name"].text(),
                    .meta = in["Meta"].text_map(),
                    .protocol = in["Protocol"].text(),
                    .max_inbound_connections = in["MaxInboundConnections"].number<uint32_t>(),
                    .local_connect_timeout_ms = in["LocalConnectTimeoutMs"].number<uint32_t>(),
                    .config = in["Config"].is_object() ? in["Config"].encoded() : "",
                    .created = revisions.created,
                    .modified = revisions.modified};
  for (const wire::Json one : in["Sources"].items()) {
    entry.sources.push_back({one["Name"].text(), entry.name, one["Allows"].flag(), one["ID"].text(),
                             one["Description"].text(), one["Meta"].text_map(), stored_time(one["Created"]),
                             stored_time(one["Updated"]), revisions.created, revisions.modified});
  }
  const bool known = in["Version"].number<uint32_t>() == kEntryVersion && check_entry_kind(entry.kind);
  if (known && document.check() && key == entry_key(entry.kind, entry.name)) return entry;
  return fail(Code::Corrupt, fmt::format("{} is unreadable; upgrade this member if a newer release wrote it", key));
}

}  // namespace witan::mesh
