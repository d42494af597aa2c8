// ConfigEntry: one of Consul's config entries of the three kinds that a mesh for TCP needs (formats/mesh.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "services/mesh/intentions.h"

namespace witan::mesh {

inline constexpr std::string_view kConfigEntries = "/witan/mesh/config/";
inline constexpr std::string_view kServiceIntentions = "service-intentions";
inline constexpr std::string_view kServiceDefaults = "service-defaults";
inline constexpr std::string_view kProxyDefaults = "proxy-defaults";
inline constexpr size_t kMaxEntryBytes = 256 << 10;

struct ConfigEntry {
  std::string kind;
  std::string name;
  wire::TextMap meta;
  std::vector<Intention> sources;  // of service-intentions
  // Only the kind service-defaults has the next three fields. A limit of 0 selects the default limit.
  std::string protocol;  // the API returns it; the proxy ignores it
  uint32_t max_inbound_connections = 0;
  uint32_t local_connect_timeout_ms = 0;
  std::string config;   // of proxy-defaults: a JSON object; may be empty
  int64_t created = 0;  // revisions of the key
  int64_t modified = 0;
};

// Error: Invalid, for a kind that Witan lacks.
Result<> check_entry_kind(std::string_view kind);
// With an empty name: the prefix of all keys of the kind.
std::string entry_key(std::string_view kind, std::string_view name);

// Reads the body of PUT /v1/config. The sources have no ids and no times. Error: Invalid.
Result<ConfigEntry> parse_config_entry(std::string_view json);
std::string config_entry_json(const ConfigEntry& entry);

struct Revisions {
  int64_t created = 0;
  int64_t modified = 0;
};
std::string encode(const ConfigEntry& entry);
// Error: Corrupt, also if the value does not belong to `key`.
Result<ConfigEntry> decode_config_entry(std::string_view key, std::string_view value, Revisions revisions = {});

}  // namespace witan::mesh
