// Options: the settings of one member's registry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/time.h"
#include "foundation/env/memory_budget.h"
#include "services/discovery/proxy_choice.h"
#include "services/registry/records.h"

namespace witan::discovery {

// The release of Consul whose behaviour this API follows. Clients choose features by this number.
inline constexpr std::string_view kConsulVersion = "1.21.4";
// The default limit of the body of a request, in bytes.
inline constexpr size_t kMaxBody = 512 << 10;
// The longest time that a request waits for a leader or for the view, or retries after conflicts.
inline constexpr Duration kRequestTimeout = seconds(7);

struct DnsOptions {
  std::string domain = "consul";  // without a final dot
  Duration node_ttl{};
  std::map<std::string, Duration> service_ttl;  // by name; a name that ends with '*' is a prefix
  bool only_passing = false;                    // instances with a warning are left out, too
  bool enable_truncate = false;                 // a shortened UDP answer has the flag TC
  std::string alt_domain;                       // a second domain with the same names; empty: none
  Duration negative_ttl{};                      // of answers without records
  size_t udp_answer_limit = 3;                  // records in a UDP answer without EDNS
  size_t a_record_limit = 0;                    // addresses of a service in any answer; 0: no limit
  std::vector<env::Address> recursors{};   // IP addresses that answer for other domains, in the order of preference
  Duration recursor_timeout = seconds(2);  // for each of them
};

// The entries that the files of a process define for its node.
struct Definitions {
  // In the JSON format of /v1/agent/service/register and /v1/agent/check/register. Only these may have scripts.
  registry::Texts services;
  registry::Texts checks;
  registry::TextMap node_meta;
  std::string node_id;  // empty: derived
};

// Consul's settings for access control. A token is a secret of Consul; empty: none.
struct AclOptions {
  bool enabled = false;  // requests are refused until the cluster has switched access control on
  std::optional<bool> default_allow;
  bool key_list_policy = false;  // lists of KV entries need the right `list` on their prefix
  std::string initial_management;
  std::string agent_token;         // of a client agent's own requests; empty: the default token
  std::string default_token;       // of requests without a token
  std::string dns_token;           // empty: the default token
  std::string registration_token;  // of the services in the files of a client agent
  std::string replication_token;   // of the requests of a secondary datacenter to the primary one
  // The tokens of /v1/agent/token are stored, and replace these five at the next start.
  bool token_persistence = false;
  // While no member answers, a client agent uses the rights of a token only until `token_ttl` after their last fetch.
  bool denies_when_down = false;
  Duration token_ttl = seconds(30);
  // Returns the index that an operator has written to allow another bootstrap. May be null.
  std::function<std::optional<uint64_t>()> bootstrap_reset;
};

struct MeshOptions {
  bool signs = true;                 // false: the routes of the authority are refused
  std::optional<Duration> leaf_ttl;  // limits the default lifetime of leaves in a new authority
  // The ports for sidecars that name none. 0: every sidecar must name its port.
  uint16_t first_sidecar_port = 21000;
  uint16_t last_sidecar_port = 21255;
  // The operator's secrets for the key of the authority. The first encrypts, and each may decrypt.
  std::vector<std::string> secrets;
  // Config entries in the JSON format of PUT /v1/config. At its start, a member creates those that are missing.
  std::vector<std::string> initial_entries;
  bool signs_for_agents = false;  // auto_encrypt.allow_tls
  std::string guest_secret;       // with auto_encrypt, derived from `encrypt` (api/consul/link/guests.h); may be empty
};

struct Options {
  const std::string& primary() const { return primary_datacenter.empty() ? datacenter : primary_datacenter; }
  bool is_secondary() const { return primary() != datacenter; }

  std::string name = "n1";            // of this member
  std::string address = "127.0.0.1";  // at which other members reach this machine; stands for a caller on loopback
  std::string datacenter = "dc1";
  bool names_datacenter = false;   // a setting has the name, also if that is the default
  std::string primary_datacenter;  // empty: this one
  DnsOptions dns;
  AclOptions acl;
  MeshOptions mesh;
  Duration min_session_ttl = seconds(10);
  bool pretty = false;                   // all JSON is indented, as with `consul agent -dev`
  size_t max_connections = 100'000;      // further HTTP connections are closed at once
  env::MemoryBudget memory;              // above its limit, large answers get status 429
  size_t max_topics = 100'000;           // whose last change the view remembers
  size_t max_value_bytes = kMaxBody;     // of a KV entry
  size_t max_txn_bytes = kMaxBody;       // of the body of a transaction
  registry::TextMap response_headers{};  // of every HTTP answer to a client
  ProxyVariables proxies{};              // for the keys of auth methods

  // The member writes these fields to registry::kSettings at its start. A field that is not set keeps its value.
  std::optional<std::string> kv_root;
  std::optional<registry::Texts> curator_prefixes;
  std::optional<registry::Texts> endpoint_prefixes;
  // Also writes default settings. The revision is then at least 2, which Go's test harness for Consul waits for.
  bool always_store_settings = false;
  Definitions definitions;  // at the start; a reload does not change this field
  // Agent calls act on the node `name`, as in Consul. False: they act on the node of the caller's address.
  bool own_node = false;
  bool client_agent = false;  // the process is no member, and its view has only its own node
  uint64_t seed = 0;          // for ids and jitter; must differ between all processes
};

}  // namespace witan::discovery
