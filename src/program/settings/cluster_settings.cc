#include "program/settings/cluster_settings.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "foundation/base/text.h"
#include "foundation/env/shared_name.h"

namespace witan::config {
namespace {

// A server with an empty disk replaces the member of the same name after that member was silent for this long. An
// ordinary restart of a pod or a service takes less time.
constexpr Duration kReplaceSameNameAfter = seconds(30);
// Serves health probes and metrics without TLS.
constexpr uint16_t kProbePort = 2381;

template <std::string ClusterConfig::* kText>
Parsed<void> set_cluster_text(Config& config, std::string_view text) {
  return set_filled_text(config.cluster.*kText, text);
}

Parsed<void> set_certificate_hosts(Config& config, std::string_view text) {
  config.cluster.certificate_hosts = absl::StrSplit(std::string(text), absl::ByAnyChar(", "), absl::SkipEmpty());
  if (config.cluster.certificate_hosts.empty()) return std::unexpected("expected hosts, separated by commas");
  return {};
}

// The certificate is renewed after a third of its lifetime, and the renewal is checked once a second. The minimum makes
// that third two checks long.
Parsed<void> set_certificate_lifetime(Config& config, std::string_view text) {
  config.cluster.certificate_lifetime = TRY(parse_duration(text));
  if (config.cluster.certificate_lifetime < seconds(6)) return std::unexpected("the minimum is 6s");
  return {};
}

// Parses NAME:CLUSTER, the name of the surviving member and the hexadecimal id of the cluster that has lost its
// majority.
Parsed<void> set_recovery(Config& config, std::string_view text) {
  const size_t colon = text.rfind(':');
  config.cluster.survivor = text.substr(0, colon);
  config.cluster.abandoned_cluster = whole_text_as<uint64_t>(text.substr(colon + 1), 16).value_or(0);
  if (colon != 0 && colon != std::string_view::npos && config.cluster.abandoned_cluster != 0) return {};
  return std::unexpected(
      "expected the survivor's name, a colon, and the id of the cluster as `witan status` prints it");
}

template <uint64_t ClusterConfig::* kId>
Parsed<void> set_logged_id(Config& config, std::string_view text) {
  config.cluster.*kId = whole_text_as<uint64_t>(text, 16).value_or(0);
  if (config.cluster.*kId == 0)
    return std::unexpected("expected the hexadecimal id that the log of the waiting server names");
  return {};
}

Parsed<void> set_hold_at_start(Config& config, std::string_view text) {
  const Duration hold = TRY(parse_duration(text));
  if (hold < milliseconds(1) || hold > seconds(3600)) return std::unexpected("expected 1ms to 1h");
  config.cluster.hold_writes = hold;
  return {};
}

Parsed<void> set_revision_bump(Config& config, std::string_view text) {
  config.cluster.revision_bump = static_cast<int64_t>(TRY(parse_number(text, 1, uint64_t{1} << 60)));
  return {};
}

Parsed<void> set_restore_founders(Config& config, std::string_view text) {
  config.cluster.restore_founders = parse_member_names(text).value_or(std::set<std::string>());
  if (config.cluster.restore_founders.empty()) return std::unexpected("expected names of servers, separated by commas");
  return {};
}

constexpr Setting kClusterSettings[] = {
    {"cluster", "FILE",
     "cluster file from witan init; enables TLS and access control, and listens on all addresses (default: none)",
     set_cluster_text<&ClusterConfig::path>},
    {"cluster-bind", "HOST", "with --cluster: the address of all ports but DNS (default: all addresses)",
     [](Config& c, std::string_view t) { return set_own_host(c.cluster.bind, t); }},
    {"cluster-advertise", "HOST",
     "with --cluster: the host that is announced (default: the address of the route to the seeds)",
     [](Config& c, std::string_view t) { return set_own_host(c.cluster.advertise, t); }},
    {"cluster-tls", "true|false",
     "with --cluster: the file's authority secures the ports for clients (default true, but false for a file of init "
     "--adopt)",
     [](Config& c, std::string_view t) { return set_bool(c.cluster.tls.emplace(), t); }},
    {"cert-hosts", "NAMES", "with --cluster: further names and addresses in the member's certificate (default: none)",
     set_certificate_hosts},
    {"cert-lifetime", "DURATION",
     "with --cluster: validity of that certificate, which is renewed after a third of it (default 90d)",
     set_certificate_lifetime},
    {"may-found", "true|false",
     "with --cluster: true lets empty servers bootstrap an empty cluster at any time, and false also forbids a restore "
     "(default: only within a day after witan init)",
     [](Config& c, std::string_view t) { return set_bool(c.cluster.may_found.emplace(), t); }},
    {"members-file", "FILE", "with --cluster: only the servers that the file lists may be members (default: none)",
     set_cluster_text<&ClusterConfig::members_file>},
    {"recover", "NAME:CLUSTER",
     "with --cluster, after the loss of a majority: create a new cluster from the survivor NAME; CLUSTER is the id of "
     "the lost cluster (default: none)",
     set_recovery},
    {"ignore-successor", "CLUSTER",
     "with --cluster: serve although a recovery or restore has replaced this cluster by the one with this id (default: "
     "none)",
     set_logged_id<&ClusterConfig::ignored_successor>},
    {"clear-copy-mark", "MARK",
     "run a data directory that was marked as the copy of a member; the log names the mark (default: none)",
     set_logged_id<&ClusterConfig::cleared_copy_mark>},
    {"restore-from", "PATH",
     "with --cluster: a founding starts from this backup or archive (also s3://), snapshot of etcd, or dataDir of "
     "ZooKeeper (default: none)",
     set_cluster_text<&ClusterConfig::restore_from>},
    {"restore-to", "REVISION|TIME", "the moment in that archive (default: the newest one)",
     set_cluster_text<&ClusterConfig::restore_to>},
    {"restore-old-credentials", "true|false",
     "also take back the changes of users and tokens after --restore-to, such as a revocation (default false)",
     [](Config& c, std::string_view t) { return set_bool(c.cluster.restore_old_credentials, t); }},
    {"restore-history", "ID", "which cluster to restore, if the archive holds several (default: none)",
     set_cluster_text<&ClusterConfig::restore_history>},
    {"restore-key-file", "FILE", "the key of that archive (default: none)",
     set_cluster_text<&ClusterConfig::restore_key_file>},
    {"restore-log-dir", "PATH", "dataLogDir, if --restore-from is a dataDir of ZooKeeper (default: none)",
     set_cluster_text<&ClusterConfig::restore_log_dir>},
    {"restore-founders", "NAMES", "the servers that restore (default: the founders in the cluster file)",
     set_restore_founders},
    {"hold-writes", "DURATION",
     "how long --recover, --restore-from and a late bootstrap hold writes before they end all sessions (default: 1m to "
     "5m, by the TTLs)",
     set_hold_at_start},
    {"end-sessions", "true|false",
     "false is for a planned move that loses no write: leases and revisions continue, and no write is held (default "
     "true)",
     [](Config& c, std::string_view t) { return set_bool(c.cluster.end_sessions, t); }},
    {"bump-revision", "N",
     "for clients that cannot store 16 digits: a bootstrap, restore or recovery raises the revision by N (default: to "
     "the microseconds since 1970)",
     set_revision_bump},
};

// Returns `host` with the port of `listen`. Returns nothing if the port is off. Also returns nothing if the port
// listens on one address and `host` is not from --cluster-advertise, because the listen address is then advertised by
// default.
std::optional<env::Address> advertised_address(const std::optional<env::Address>& listen, const std::string& host,
                                               bool is_explicit) {
  if (!listen || (!listen->is_wildcard() && !is_explicit)) return std::nullopt;
  return env::Address{host, listen->port};
}

// An IP address may end with a restart of its member, but the names among the seeds last. A port keeps an address that
// the operator has advertised for it. Requires that the advertised addresses and the certificate have no defaults yet.
void prefer_lasting_addresses(Config& config) {
  ClusterConfig& cluster = config.cluster;
  std::set<std::string> names;
  for (const env::Address& seed : cluster.file->seeds) {
    if (env::may_name_several(seed)) names.insert(seed.host);
  }
  cluster.hides_zookeeper_ips = !names.empty() && !config.zookeeper.advertise;
  // The seeds lead to the host of the peer port, and the certificate of an adopted cluster may lack their names.
  const env::Address etcd = config.etcd_listen.value_or(env::Address());
  const bool is_at_seeds = etcd.is_wildcard() || etcd.host == config.peer_listen->host;
  const bool is_certified = cluster.file->founders != 0 || config.tls.clients.files.certificate.empty();
  if (is_at_seeds && is_certified && config.etcd_advertise.empty()) {
    cluster.names_for_etcd_clients.assign(names.begin(), names.end());
  }
}

// Replaces the chosen host of a member that has passed check(), and keeps the addresses that settings have named.
Result<> replace_chosen_host(Config& config, const std::string& host) {
  const env::Address former = *config.peer_advertise;
  config.peer_advertise->host = host;
  for (NamedAddress& member : config.initial_cluster) {
    if (member.address == former) member.address = *config.peer_advertise;
  }
  const auto for_zookeeper = advertised_address(config.zookeeper.listen, host, false);
  if (for_zookeeper && !config.given.contains("zookeeper-advertise")) config.zookeeper.advertise = for_zookeeper;
  const auto for_etcd = advertised_address(config.etcd_listen, host, false);
  if (for_etcd && !config.given.contains("etcd-advertise")) config.etcd_advertise = {*for_etcd};
  return {};
}

OwnAddress own_address_of_member(const std::vector<env::Address>& seeds, const ConfigSources& sources) {
  Result<std::string> host = choose_own_address(seeds, sources);
  if (!host) host.error().message += ": set --cluster-advertise if this lasts";
  const auto choose = [seeds, sources](const std::string& routed) {
    return choose_own_address(seeds, sources, routed);
  };
  return {.host = host, .others = seeds, .choose = choose, .apply = replace_chosen_host};
}

// Chooses one host for all ports that have no advertised address yet: --cluster-advertise, or else the host of the peer
// port, or else, if that host is a wildcard, this machine's address towards the seeds.
Result<> set_advertised_addresses(Config& config, const ConfigSources& sources) {
  const bool is_explicit = !config.cluster.advertise.empty();
  std::string host = is_explicit ? config.cluster.advertise : config.peer_advertise.value_or(*config.peer_listen).host;
  if (env::Address{host}.is_wildcard()) {
    config.own_address = own_address_of_member(config.cluster.file->seeds, sources);
    host = config.own_address->host.value_or(kUnchosenHost);
  }
  if (!config.peer_advertise) config.peer_advertise = advertised_address(config.peer_listen, host, is_explicit);
  if (!config.zookeeper.advertise)
    config.zookeeper.advertise = advertised_address(config.zookeeper.listen, host, is_explicit);
  const std::optional<env::Address> etcd = advertised_address(config.etcd_listen, host, is_explicit);
  if (config.etcd_advertise.empty() && etcd) config.etcd_advertise = {*etcd};
  const bool seeds_are_local = std::ranges::all_of(config.cluster.file->seeds, &env::Address::is_loopback);
  if (!env::Address{host}.is_loopback() || seeds_are_local) return {};
  if (config.own_address) {  // the seeds are names of this machine, which has no other address yet
    config.own_address->host =
        fail(Code::Invalid,
             "the seeds resolve only to loopback: set --cluster-advertise if this lasts, or use the seed 127.0.0.1 "
             "for a cluster on one machine");
    return {};
  }
  return fail(
      Code::Invalid,
      fmt::format("the seeds cannot reach this member at the loopback address {}: listen on another address", host));
}

// Switches TLS on for the client ports, and collects every host by which a client may reach this member, for the
// member's certificate. Requires that the advertised addresses are set.
void secure_client_ports(Config& config, const ConfigSources& sources) {
  ClusterConfig& cluster = config.cluster;
  os::CertificateFiles& files = config.tls.clients.files;
  // The file's authorities are trusted even if the operator supplies the server's certificate, so that the
  // administrator's client certificate from `witan init` works.
  files.authorities_text = absl::StrJoin(cluster.file->trusted_certificates(), "");
  // The path of the cluster file selects a certificate that the member issues itself with the file's authority.
  if (files.certificate.empty() && files.key.empty()) files.certificate = files.key = cluster.path;
  std::vector<std::string>& hosts = cluster.certificate_hosts;
  hosts.insert(hosts.end(),
               {"localhost", "127.0.0.1", "::1", config.peer_advertise.value_or(*config.peer_listen).host});
  for (const std::string& name : {sources.host_name, config.name}) {
    // A name that is no valid host is left out, because it would make the signing fail.
    if (parse_member_names(name) == std::set{name}) hosts.push_back(name);
  }
  for (const env::Address& seed : cluster.file->seeds) hosts.push_back(seed.host);
  for (const env::Address& address : config.etcd_advertise) hosts.push_back(address.host);
  for (const auto& address :
       {config.etcd_listen, config.zookeeper.listen, config.zookeeper.advertise, config.consul.listen}) {
    if (address && !address->is_wildcard()) hosts.push_back(address->host);
  }
  // Each certificate also gets the addresses that the machine has when the certificate is issued.
  std::erase(hosts, kUnchosenHost);
  std::ranges::sort(hosts);
  hosts.erase(std::ranges::unique(hosts).begin(), hosts.end());
}

}  // namespace

std::span<const Setting> cluster_settings() { return kClusterSettings; }

Parsed<void> set_own_host(std::string& into, std::string_view text) {
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  const env::Address address{std::string(text)};
  const bool is_url_list_or_template = text.find_first_of("/, {") != std::string_view::npos;
  const bool has_port = std::ranges::count(text, ':') == 1;  // an IPv6 address has at least two colons
  if (text.empty() || address.is_wildcard() || is_url_list_or_template || has_port) {
    return std::unexpected("expected one IP address or host name of this machine, without a port");
  }
  into = text;
  return {};
}

Result<std::string> choose_own_address(const std::vector<env::Address>& others, const ConfigSources& sources) {
  if (std::ranges::all_of(others, &env::Address::is_loopback)) return "127.0.0.1";
  for (const env::Address& other : others) {
    std::string routed = sources.own_address_towards ? sources.own_address_towards(other.host) : "";
    if (!routed.empty()) return routed;
  }
  std::vector<std::string> of_v4;
  std::vector<std::string> of_v6;
  for (const os::InterfaceAddress& one : sources.interfaces()) {
    if (os::is_external_ipv4(one.address) && one.has_default_route) return one.address;
    if (os::is_external_ipv4(one.address)) of_v4.push_back(one.address);
    const bool is_external_ipv6 =
        one.address.contains(':') && one.address != "::1" && !one.address.starts_with("fe80:");
    if (is_external_ipv6) of_v6.push_back(one.address);
  }
  const std::vector<std::string>& all = of_v4.empty() ? of_v6 : of_v4;
  if (all.size() == 1) return all.front();
  // `others` may name this machine by a host name that resolves to loopback; Debian uses 127.0.1.1 for that name.
  const auto is_local = [&](const env::Address& other) {
    return sources.is_same_host(other.host, "127.0.0.1") || sources.is_same_host(other.host, "127.0.1.1");
  };
  if (sources.is_same_host && std::ranges::all_of(others, is_local)) return "127.0.0.1";
  return fail(Code::Invalid,
              fmt::format("this machine has {} addresses for other machines, and no route to {} shows the right one",
                          all.size(), others.front().host));
}

Result<std::string> choose_own_address(const std::vector<env::Address>& others, ConfigSources sources,
                                       const std::string& routed) {
  sources.own_address_towards = [&routed](const std::string&) { return routed; };
  sources.is_same_host = nullptr;
  return choose_own_address(others, sources);
}

Result<Config> defaults_with_cluster_file(const Config& given, const ConfigSources& sources) {
  Config config;
  config.cluster.file = TRY(read_cluster_file(given.cluster.path));
  config.cluster.has_name = !given.name.empty();
  config.name = sources.host_name.substr(0, sources.host_name.find('.'));
  if (!given.spare) config.replace_after = kReplaceSameNameAfter;
  if (config.cluster.file->founders == 0) return config;  // an adopted cluster keeps its ports
  const auto is_v6 = [](const os::InterfaceAddress& one) { return one.address.contains(':'); };
  const std::string all_addresses = std::ranges::any_of(sources.interfaces(), is_v6) ? "::" : "0.0.0.0";
  const std::string& host = given.cluster.bind.empty() ? all_addresses : given.cluster.bind;
  config.etcd_listen->host = config.zookeeper.listen->host = config.consul.listen->host = host;
  config.consul.listen_required = true;
  config.peer_listen = {host, config.cluster.file->seeds.front().port};
  // If a setting has moved the etcd clients to kProbePort, no plain port is opened, because the clients would lose TLS.
  if (given.etcd_listen.value_or(env::Address()).port != kProbePort)
    config.etcd.metrics_listen = config.tls.plain_addresses = {{host, kProbePort}};
  return config;
}

Result<> complete_from_cluster_file(Config& config, const ConfigSources& sources) {
  const ClusterFile& file = *config.cluster.file;
  if (!config.peer_listen) return fail(Code::Invalid, "--cluster needs a peer port: remove --peer-listen off");
  if (!config.initial_cluster.empty() || !config.join.empty()) {
    config.warnings.emplace_back("--initial-cluster and --join only add seeds beside --cluster, and can be removed");
  }
  if (!config.cluster_key_file.empty() && !file.keys.empty()) {
    config.warnings.emplace_back(
        "the keys of --cluster-key-file stay valid after a change of the cluster file: remove that setting");
  }
  config.cluster_key = absl::StrJoin(file.keys, "\n");
  prefer_lasting_addresses(config);
  TRY(set_advertised_addresses(config, sources));
  if (config.cluster.tls.value_or(file.founders != 0)) secure_client_ports(config, sources);
  return {};
}

// Settings stay in files and units. So a setting that would weaken a later restore must go when its own step is over.
Result<> check_leftover_settings(const ClusterConfig& cluster) {
  constexpr int64_t kLeastBumpOfRestore = 1'000'000;
  const bool restores = !cluster.restore_from.empty() || !cluster.survivor.empty();
  if (!cluster.end_sessions && !restores && cluster.may_found != true) {
    return fail(Code::Invalid,
                "--end-sessions=false is only for a start with --restore-from, --recover or --may-found true: remove "
                "it, or a later restore would give one lock to two holders");
  }
  if (restores && cluster.revision_bump != 0 && cluster.revision_bump < kLeastBumpOfRestore) {
    return fail(Code::Invalid, fmt::format("--bump-revision {} would repeat the fencing tokens of the lost writes: "
                                           "remove it, or use 1000000000",
                                           cluster.revision_bump));
  }
  return {};
}

Result<> check_cluster_settings(Config& config) {
  const ClusterConfig& cluster = config.cluster;
  if (!cluster.file && !cluster.path.empty())
    config.warnings.emplace_back("the setting cluster has no effect, because only `witan serve` reads a cluster file");
  if (cluster.restore_from.empty() &&
      !(cluster.restore_to + cluster.restore_history + cluster.restore_key_file).empty()) {
    return fail(Code::Invalid, "--restore-to, --restore-history and --restore-key-file need --restore-from");
  }
  if (cluster.restore_from.empty() && (!cluster.restore_log_dir.empty() || !cluster.restore_founders.empty())) {
    return fail(Code::Invalid, "--restore-log-dir and --restore-founders need --restore-from");
  }
  if (cluster.file) TRY(check_leftover_settings(cluster));
  const bool changes_members = !cluster.members_file.empty() || !cluster.survivor.empty() ||
                               !cluster.restore_from.empty() || cluster.may_found == false;
  const bool changes_ports =
      !cluster.bind.empty() || !cluster.advertise.empty() || cluster.tls || !cluster.certificate_hosts.empty();
  if (cluster.path.empty() && (changes_members || changes_ports)) {
    return fail(Code::Invalid,
                "--members-file, --recover, --restore-from, --may-found, --cert-hosts, and --cluster-bind, -advertise "
                "and -tls need --cluster FILE");
  }
  return {};
}

}  // namespace witan::config
