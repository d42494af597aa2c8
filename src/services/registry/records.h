// Node, Service, Check and Settings: the values of the registry's keys. formats/registry.md describes each field.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/wire/json.h"

namespace witan::registry {

using wire::TextMap;
using wire::Texts;

inline constexpr std::string_view kRoot = "/witan/";
inline constexpr std::string_view kNodes = "/witan/nodes/";
inline constexpr std::string_view kServices = "/witan/services/";
inline constexpr std::string_view kChecks = "/witan/checks/";
inline constexpr std::string_view kCheckers = "/witan/checkers/";
inline constexpr std::string_view kSettings = "/witan/settings";
inline constexpr size_t kMaxKey = 1024;  // bytes; indexes and answers repeat the names in a key many times
inline constexpr size_t kMaxValue = 64 << 10;
inline constexpr uint32_t kMaxOutput = 4096;
// The node "web@host" is private to the service "web": a right on the keys of such nodes reaches no other service.
inline constexpr char kPrivateNodeMark = '@';

// The key that a record was read from. A record that is derived from other data has no key.
struct Source {
  std::string key;
  int64_t created = 1;  // revisions
  int64_t modified = 1;

  // False for derived records and for the entries of other registries.
  bool writable() const { return key.starts_with(kRoot); }
};

// Values of the field `origin`, which tells who keeps a record up to date. It is empty for all other writers.
inline constexpr std::string_view kOriginAgent = "agent";  // the client agent of the node
inline constexpr std::string_view kOriginHttp = "http";    // a caller of a process that has a node of its own
inline constexpr std::string_view kOriginFile = "file:";   // the files of the process whose name follows

struct Node {
  std::string name;
  std::string id;
  std::string address;
  TextMap tagged_addresses;
  TextMap meta;
  std::string origin;
  Source source;
};

// A service that a proxy offers on a local port.
struct ProxyUpstream {
  std::string name;
  bool is_query = false;   // `name` is a prepared query
  std::string datacenter;  // empty: that of the proxy
  env::Address listen;     // an empty host is the loopback address
  std::string config;      // a JSON object; may be empty
};

// The part of an instance that takes the connections of the mesh for another service.
struct Proxy {
  std::string destination;     // the name of that service
  std::string destination_id;  // of its instance on the same node; may be empty
  env::Address local;          // of that instance; an empty host is the loopback address
  std::string config;          // a JSON object; may be empty
  std::vector<ProxyUpstream> upstreams;
  bool is_sidecar = false;  // was registered with that instance, and is deleted with it
};

// One instance of a service.
struct Service {
  std::string name;
  std::string node;
  std::string id;
  std::string node_address;
  std::string address;
  uint16_t port = 0;
  uint16_t weight = 1;
  uint16_t warning_weight = 1;
  bool enable_tag_override = false;
  bool leaving = false;  // the writer is about to delete the instance, or to revoke its lease
  bool native = false;   // takes the connections of the mesh itself
  std::string socket_path;
  std::string region;
  std::string zone;
  Texts tags;
  TextMap meta;
  std::map<std::string, env::Address> tagged_addresses;
  std::shared_ptr<const Proxy> proxy;  // null: the instance is no proxy
  std::string origin;
  Source source;

  // The service whose connections of the mesh this instance takes; empty: none.
  std::string_view mesh_name() const { return proxy ? proxy->destination : native ? name : std::string_view(); }
  bool has_private_node() const;
};

enum class Status : uint8_t { Passing, Warning, Critical };  // from best to worst
std::string_view status_name(Status status);
std::optional<Status> parse_status(std::string_view name);

enum class CheckKind : uint8_t { Manual, Ttl, Http, Tcp, Grpc, Script };
std::string_view kind_name(CheckKind kind);  // empty for Manual

// The way in which a check gets its status.
struct Probe {
  CheckKind kind = CheckKind::Manual;
  std::string target;
  Duration interval{};  // 0: the default
  Duration timeout{};   // 0: the default
  Duration ttl{};
  std::string method;  // empty: GET
  std::map<std::string, Texts> headers;
  std::string body;
  bool disable_redirects = false;
  bool tls = false;
  bool tls_skip_verify = false;
  std::string tls_server_name;
  uint32_t successes_before_passing = 0;
  uint32_t failures_before_warning = 0;
  uint32_t failures_before_critical = 0;
  uint32_t max_output = 0;     // 0: kMaxOutput
  std::string sealed;          // encrypted secrets that the other fields lack, in base64
  bool own_host_only = false;  // a grant has registered the check, so members probe only the hosts of its instance

  // True if any member can run the probe.
  bool uses_network() const { return kind == CheckKind::Http || kind == CheckKind::Tcp || kind == CheckKind::Grpc; }
  friend bool operator==(const Probe&, const Probe&) = default;
};

struct Check {
  std::string node;
  std::string id;
  std::string node_address;
  std::string name;
  bool unnamed = false;    // `name` stays empty; otherwise an empty name is read back as the id
  std::string service_id;  // empty: a check of the node
  std::string notes;
  Status status = Status::Critical;
  std::string output;
  Duration deregister_after{};  // 0: never
  bool has_passed = false;      // the status is or was not critical; stored only with `deregister_after`
  Probe probe;
  CheckKind agent_kind = CheckKind::Manual;  // of a check that a client agent runs; the kind of `probe` is then Manual
  Duration agent_deregister_after{};         // of such a check; only the agent acts on this time
  std::string origin;
  Source source;
};

struct Settings {
  std::string kv_root = "/consul/";
  Texts curator;
  Texts endpoints;

  friend bool operator==(const Settings&, const Settings&) = default;
};

// The form of a name in a key: lower case and percent-encoded.
std::string segment(std::string_view name);
std::string node_key(std::string_view node);
std::string service_prefix(std::string_view service);
std::string check_key(std::string_view node, std::string_view id);
std::string key_of(const Node& node);
std::string key_of(const Service& service);
std::string key_of(const Check& check);

std::string encode(const Node& node);
std::string encode(const Service& service);
std::string encode(const Check& check);
std::string encode(const Settings& settings);

// The error of each decoder is Invalid, and says why the key is a problem.
Result<Node> decode_node(Source source, std::string_view value);
Result<Service> decode_service(Source source, std::string_view value);
Result<Check> decode_check(Source source, std::string_view value);
Result<Settings> decode_settings(std::string_view value);
// Decode an entry of another registry. `path` is the key without its prefix. Further error: Refused, if the owner has
// disabled the instance.
Result<Service> decode_curator(Source source, std::string_view path, std::string_view value);
Result<Service> decode_endpoint(Source source, std::string_view path, std::string_view value);

// The name of a node that is known only by its address. DNS names have no colons, so they become dashes.
std::string node_of_address(std::string_view address);

// Selects the member that runs a probe, from the values of the keys below kCheckers; empty if there are none. A member
// runs the checks of its own node. Other checks are spread by rendezvous hashing, so that the loss of a member moves
// only the checks of that member.
std::string_view checker_of(const Check& check, std::span<const std::string> members);

}  // namespace witan::registry
