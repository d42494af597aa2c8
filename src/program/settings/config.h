// Config: the settings of a server. They come from a TOML file, the environment and flags, with the same names:
// `snapshot-bytes` in the file, WITAN_SNAPSHOT_BYTES, --snapshot-bytes. Later sources override earlier ones.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/zookeeper/kerberos/acceptor.h"
#include "core/store/feature_level.h"
#include "foundation/base/log.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/os/log.h"
#include "program/settings/access_config.h"
#include "program/settings/cluster_config.h"
#include "program/settings/federation_config.h"
#include "program/settings/own_address.h"
#include "program/settings/refusals.h"
#include "program/settings/sasl_users.h"
#include "program/settings/tls_config.h"
#include "program/settings/values.h"
#include "services/discovery/options.h"
#include "services/registry/guard.h"

namespace witan::config {

struct NamedAddress {
  std::string name;
  env::Address address;
  uint32_t number = 0;   // 0: assigned in the order of the names
  bool learner = false;  // starts as a learner
  // Client address and election port in /zookeeper/config, from a ZooKeeper configuration file.
  std::string zookeeper = {};
  uint16_t election_port = 0;
  friend bool operator==(const NamedAddress&, const NamedAddress&) = default;
};

// Settings that only a ZooKeeper configuration file has (zoo_file.h).
struct ZooKeeperFile {
  int64_t server_id = 0;   // myid; 0: a single server
  int64_t init_limit = 0;  // in ticks; this and the next three are 0 for a single server
  int64_t sync_limit = 0;
  uint16_t quorum_port = 0;
  uint16_t election_port = 0;
  std::string servers;                                          // the lines server.N of the file
  std::vector<std::pair<std::string, std::string>> properties;  // -Dname=value
};

// Settings of the API for ZooKeeper clients, `zookeeper-...`.
struct ZooKeeperConfig {
  std::optional<env::Address> listen = env::Address{.host = "127.0.0.1", .port = 2181};  // none: off
  std::optional<env::Address> advertise;  // none: check() sets it to `listen`
  std::string root = "/";
  Duration tick = milliseconds(2000);
  Duration min_session{};  // 0: two ticks
  Duration max_session{};  // 0: twenty ticks
  std::string super_digest;
  bool digest_logins = true;
  std::string sasl_file;                                     // file of sasl_users; empty: not set
  std::optional<Passwords> sasl_users;                       // none: SASL is off
  std::vector<std::string> sasl_super;                       // SASL users with all permissions
  bool sasl_ids = false;                                     // ACLs may have the scheme sasl
  std::optional<api::zookeeper::KerberosSettings> kerberos;  // replaces `sasl_users`
  std::string krb5_file;                                     // empty: that of the system
  std::string x509_super;
  std::vector<std::string> required_schemes;
  std::string quorum_sasl;                     // the setting that asks for SASL between the members; empty: none
  std::optional<env::Address> metrics_listen;  // metricsProvider.httpPort
  uint64_t max_connections = 60;               // per client address
  uint64_t max_packet = 0xfffff;
  Duration container_check = seconds(60);
  bool read_only = false;
  bool reconfig = false;
  bool enforce_quota = false;
  std::vector<std::string> words = {"srvr"};  // enabled four-letter words; "*": all
  std::optional<env::Address> admin_listen;   // none: off
  std::string admin_url = "/commands";
  Duration admin_idle = seconds(30);
  std::optional<ZooKeeperFile> file;  // only for `witan zookeeper`
};

// Settings of the registry, which runs if one of its two ports is on.
struct ConsulConfig {
  std::optional<env::Address> listen = env::Address{.host = "127.0.0.1", .port = 8500};      // none: off
  std::optional<env::Address> dns_listen = env::Address{.host = "127.0.0.1", .port = 8600};  // none: off
  // Further addresses with the same service; only while `listen` or `dns_listen` is on.
  std::vector<env::Address> more_listen;
  std::vector<env::Address> more_dns_listen;
  // False for a default address. Another member or a real Consul may have that port, which must not prevent the start.
  bool listen_required = false;
  bool dns_required = false;
  discovery::Options options;        // serve() sets the name, the address and the seed
  std::string definitions_file;      // its services and checks are added to `options`; empty: none
  std::string definitions_dir;       // has further files of that kind; empty: none
  std::vector<std::string> watches;  // the JSON objects of Consul's `watches`
  bool is_command = false;           // `consul agent`
};

// Further settings of the API for etcd clients.
struct EtcdConfig {
  bool gateway = true;
  uint64_t max_txn_operations = 128;
  std::vector<env::Address> metrics_listen;
  // The remaining fields are set only by the command `etcd` (etcd_config.h).
  bool is_command = false;
  std::vector<env::Address> more_listen;
  std::vector<env::Address> more_peer_listen;
  std::vector<std::string> client_urls;  // announced in place of Config::etcd_advertise
};

// Settings that only a client agent has. It also uses the name, the data directory, the cluster key and the log of
// Config, and all of ConsulConfig.
struct ClientAgentConfig {
  std::vector<env::Address> endpoints;  // of members; not empty
  bool peer_ports = false;              // the endpoints are peer ports; false: ports for etcd clients
  std::string address;                  // of this machine in the catalog; empty until it is chosen
  // The signal also removes the node from the catalog, as `consul leave` does.
  bool leave_on_terminate = false;
  bool leave_on_interrupt = false;
  bool auto_encrypt = false;  // the members sign TlsConfig::self_signed
  std::string context{};      // of --context
  std::vector<std::string> guarded_services{};
  registry::GuardRule guard{};
  bool learns_datacenter = false;  // see agent::AgentOptions
  // The settings that have the token of the context, and a function that reads that token again.
  std::vector<std::string discovery::AclOptions::*> context_tokens{};
  std::function<Result<std::string>()> read_context_token{};
};

// How a server of `consul agent` finds its cluster.
struct Founding {
  std::vector<env::Address> seeds;  // the peer ports in retry_join and start_join; may be empty or include this server
  size_t expect = 0;                // bootstrap_expect; 0: only join a running cluster
  uint16_t server_port = 0;         // ports.server
};

struct Config {
  bool has_cluster_key() const { return !cluster_key_file.empty() || !cluster_key.empty(); }
  bool authenticates_peers() const { return has_cluster_key() || tls.peers.is_required(); }

  // Reads all files and directories again, with the same flags. It blocks, has no side effects, and may run on any
  // thread. Null: the command has no such files.
  std::function<Result<Config>()> reread;
  Refusals refusals;  // of ConfigSources
  // Set for `consul agent -server`, unless WITAN_ variables name the members or the peer port of a single server. If
  // the seeds are all expected servers, `initial_cluster` has them; otherwise `initial_cluster` has only this member.
  std::optional<Founding> founding;
  std::optional<ClientAgentConfig> client_agent;  // none: the process is a member
  std::optional<OwnAddress> own_address;          // none: the settings name the advertised address
  std::set<std::string> given;                    // the names of the settings that apply_setting() has stored
  std::string name = "n1";
  std::string data_dir = "witan-data";
  // The data directories that the configuration of ZooKeeper or Consul names.
  std::vector<std::string> replaced_dirs;
  std::optional<env::Address> etcd_listen = env::Address{.host = "127.0.0.1", .port = 2379};  // none: off
  std::vector<env::Address> etcd_advertise;  // empty: check() sets it to etcd_listen
  // None: no peer port, so the member can only be a cluster of one.
  std::optional<env::Address> peer_listen = env::Address{.host = "127.0.0.1", .port = 2380};
  std::optional<env::Address> peer_advertise;  // none: check() sets it to peer_listen
  std::string cluster_key_file;                // empty: none
  std::string cluster_key;      // lines of such a file, from a cluster file, or from Consul's `encrypt` if it has none
  bool insecure_peers = false;  // allows a peer port without a key that other machines can reach
  bool insecure_clients = false;       // serves other machines also without access control
  std::set<ClientPort> guarded_ports;  // serve other machines only with access control; see check_exposure()
  TlsConfig tls;
  ClusterConfig cluster;
  EtcdConfig etcd;
  ZooKeeperConfig zookeeper;
  ConsulConfig consul;
  FederationConfig federation;
  AccessConfig access;
  std::vector<std::string> warnings;          // complete sentences for the log
  std::vector<NamedAddress> initial_cluster;  // empty: check() sets it to this member
  bool join_existing = false;
  std::vector<env::Address> join;  // peer addresses of the cluster to which this member adds itself
  bool spare = false;
  Duration replace_after = seconds(300);
  std::string zone;
  uint32_t leader_priority = 0;
  bool slow_leader_handover = true;
  std::optional<std::string> initial_cluster_token;  // none: a new cluster uses witan-cluster
  Duration heartbeat = milliseconds(100);
  Duration election = milliseconds(1000);
  std::string_view heartbeat_flag = "--heartbeat-ms";  // these two: the names in the dialect of the settings
  std::string_view election_flag = "--election-ms";
  uint64_t snapshot_entries = 1'000'000;
  uint64_t snapshot_bytes = 0;               // 0: 64 MiB, or more for a large state
  std::optional<unsigned> api_threads;       // none: depends on the machine; 0: use the node's thread
  Duration auto_compaction = seconds(3600);  // 0: history has no age limit
  uint64_t history_bytes = uint64_t{1} << 30;
  uint32_t max_feature_level = store::kFeatureLevel;
  uint32_t written_at = 0;               // the feature level of the release that --written-by names
  std::optional<uint64_t> memory_quota;  // none: half of the memory available to this process; 0: no quota
  uint64_t client_memory = 0;            // 0: depends on the available memory and on the size of the data
  uint64_t max_request_bytes = 1536 * 1024;
  Duration slow_request = milliseconds(300);  // 0: none is logged
  bool console = true;
  std::vector<std::string> console_hosts;
  Duration progress_interval = seconds(600);  // for idle watches of etcd clients
  LogLevel log_level = LogLevel::Info;
  os::LogFormat log_format = os::LogFormat::Text;
};

// A setting with its name, help text and parser.
struct Setting {
  std::string_view name;   // "etcd-listen"
  std::string_view value;  // name of the value in the help; empty: a flag, which means true without a value
  std::string_view help;
  Parsed<void> (*apply)(Config&, std::string_view text);
};
std::span<const Setting> settings();
const Setting* find_setting(std::string_view name);
// "WITAN_ETCD_LISTEN"
std::string environment_name(std::string_view setting);

// Parses `text` and stores it in `config`. `where` names the source for errors: "--heartbeat-ms abc". Errors: Invalid,
// one complete sentence.
Result<> apply_setting(Config& config, const Setting& setting, std::string_view text, std::string_view where);

// Applies all keys of the TOML text `contents`, which has passed os::normalize_text(). Errors name file and line.
Result<> apply_file(Config& config, std::string_view path, std::string_view contents,
                    std::span<const Setting> known = settings());

// Checks combinations of settings, and sets defaults that depend on other settings.
Result<> check(Config& config);

// Additional checks before a member serves: other machines must not reach its peer port without a cluster key. With a
// configuration of ZooKeeper or etcd this is only a warning, because the replaced server had no such protection. Also
// sets `guarded_ports`: the client ports that other machines can reach without a certificate. The ports that the
// commands `etcd`, `zookeeper` and `consul agent` share with their originals stay as open as the originals' ports.
Result<> check_exposure(Config& config);

}  // namespace witan::config
