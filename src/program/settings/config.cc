#include "program/settings/config.h"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "api/consul/server.h"
#include "api/zookeeper/path.h"
#include "foundation/base/digest.h"
#include "program/settings/cluster_settings.h"
#include "program/settings/consul_serving.h"
#include "program/settings/idle_settings.h"
#include "program/settings/tls_settings.h"

namespace witan::config {
namespace {

// Stores the parsed value in `into`, or returns its error.
template <class T, class U>
Parsed<void> store_parsed(Parsed<T>&& parsed, U& into) {
  if (!parsed) return std::unexpected(std::move(parsed.error()));
  into = static_cast<U>(std::move(*parsed));
  return {};
}

Parsed<env::Address> parse_address(std::string_view text) {
  Result<env::Address> address = env::parse_address(text);
  if (!address) return std::unexpected(std::move(address.error().message));
  return *address;
}

std::vector<std::string_view> split(std::string_view text) {
  std::vector<std::string_view> parts;
  while (true) {
    const size_t comma = text.find(',');
    parts.push_back(text.substr(0, comma));
    if (comma == std::string_view::npos) return parts;
    text.remove_prefix(comma + 1);
  }
}

Parsed<void> set_name(Config& config, std::string_view text) {
  if (text.empty() || text.find_first_of(",= ") != std::string_view::npos) {
    return std::unexpected(std::string("expected a name without spaces, commas or equals signs"));
  }
  config.name = text;
  return {};
}

Parsed<void> set_data_dir(Config& config, std::string_view text) {
  if (text.empty()) return std::unexpected(std::string("expected the path of a directory"));
  config.data_dir = text;
  return {};
}

Parsed<void> set_addresses(std::vector<env::Address>& into, std::string_view text) {
  std::vector<env::Address> addresses;
  for (const std::string_view part : split(text)) {
    addresses.push_back(TRY(parse_address(part)));
  }
  into = std::move(addresses);
  return {};
}

Parsed<void> set_replace_after(Config& config, std::string_view text) {
  const Duration span = TRY(parse_duration(text));
  if (span < seconds(1) || span > std::chrono::days(30)) return std::unexpected(std::string("expected 1s to 30d"));
  config.replace_after = span;
  return {};
}

Parsed<void> set_zone(Config& config, std::string_view text) {
  if (text.empty() || text.size() > 128) return std::unexpected(std::string("expected 1 to 128 bytes"));
  config.zone = text;
  return {};
}

Parsed<void> set_initial_cluster(Config& config, std::string_view text) {
  if (std::ranges::count(text, ',') >= 254) return std::unexpected(std::string("the maximum is 254 members"));
  std::vector<NamedAddress> members;
  for (const std::string_view part : split(text)) {
    const size_t equals = part.find('=');
    if (equals == std::string_view::npos || equals == 0) {
      return std::unexpected(fmt::format("'{}' is not of the form name=host:port", part));
    }
    env::Address address = TRY(parse_address(part.substr(equals + 1)));
    const std::string_view name = part.substr(0, equals);
    for (const NamedAddress& member : members) {
      if (member.name == name) return std::unexpected(fmt::format("the name {} is given twice", name));
      if (member.address == address) return std::unexpected(fmt::format("{} is given twice", address.text()));
    }
    members.push_back({.name = std::string(name), .address = std::move(address)});
  }
  config.initial_cluster = std::move(members);
  return {};
}

Parsed<void> set_initial_cluster_state(Config& config, std::string_view text) {
  if (text != "new" && text != "existing") return std::unexpected(std::string("expected new or existing"));
  config.join_existing = text == "existing";
  return {};
}

Parsed<void> set_listen(std::optional<env::Address>& into, std::string_view text) {
  if (text == "off") {
    into.reset();
    return {};
  }
  return store_parsed(parse_address(text), into);
}

Parsed<void> set_metrics_listen(Config& config, std::string_view text) {
  config.etcd.metrics_listen.clear();
  if (text == "off") return {};
  config.etcd.metrics_listen.push_back(TRY(parse_address(text)));
  config.tls.plain_addresses.push_back(config.etcd.metrics_listen.back());
  return {};
}

Parsed<void> set_zookeeper_words(Config& config, std::string_view text) {
  std::vector<std::string> words;
  for (std::string_view word : split(text)) {
    while (word.starts_with(' ')) word.remove_prefix(1);
    while (word.ends_with(' ')) word.remove_suffix(1);
    const bool letters = word.size() == 4 && std::ranges::all_of(word, [](char c) { return c >= 'a' && c <= 'z'; });
    if (word != "*" && !letters) return std::unexpected(fmt::format("'{}' is neither a four-letter word nor *", word));
    words.emplace_back(word);
  }
  config.zookeeper.words = std::move(words);
  return {};
}

Parsed<void> set_zookeeper_root(Config& config, std::string_view text) {
  if (!api::zookeeper::is_legal_path(text))
    return std::unexpected(std::string("expected an absolute path without a slash at its end"));
  config.zookeeper.root = text;
  return {};
}

Parsed<void> set_zookeeper_super_digest(Config& config, std::string_view text) {
  const size_t colon = text.find(':');
  if (colon == 0 || colon == std::string_view::npos || colon + 1 == text.size()) {
    return std::unexpected(std::string("expected user:digest, where digest is base64 of the SHA-1 of user:password"));
  }
  config.zookeeper.super_digest = text;
  return {};
}

Parsed<void> set_zookeeper_sasl_users(Config& config, std::string_view text) {
  if (text.empty()) return std::unexpected(std::string("expected the path of a file"));
  config.zookeeper.sasl_file = text;
  config.zookeeper.sasl_ids = true;
  return {};
}

Parsed<void> set_zookeeper_sasl_super(Config& config, std::string_view text) {
  config.zookeeper.sasl_super.clear();
  for (const std::string_view user : split(text)) {
    if (user.empty()) return std::unexpected(std::string("expected names of users, separated by commas"));
    config.zookeeper.sasl_super.emplace_back(user);
  }
  return {};
}

Parsed<void> set_datacenter(Config& config, std::string_view text) {
  if (text.empty() || text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") != std::string_view::npos) {
    return std::unexpected(std::string("expected lower-case letters, digits, dashes and underscores"));
  }
  config.consul.options.datacenter = text;
  config.consul.options.names_datacenter = true;
  return {};
}

Parsed<void> set_domain(std::string& into, std::string_view text) {
  if (text.ends_with('.')) text.remove_suffix(1);
  if (text.empty()) return std::unexpected(std::string("expected a domain, such as consul"));
  into = text;
  return {};
}

Parsed<void> set_service_ttls(Config& config, std::string_view text) {
  auto& ttls = config.consul.options.dns.service_ttl;
  ttls.clear();
  for (const std::string_view part : split(text)) {
    const size_t equals = part.find('=');
    if (equals == std::string_view::npos || equals == 0) {
      return std::unexpected(fmt::format("'{}' is not of the form name=duration", part));
    }
    ttls[std::string(part.substr(0, equals))] = TRY(parse_duration(part.substr(equals + 1)));
  }
  return {};
}

// People write a path without its last slash, so the slash is added.
std::string as_prefix(std::string_view text) { return fmt::format("{}{}", text, text.ends_with('/') ? "" : "/"); }

Parsed<void> set_consul_definitions(Config& config, std::string_view text) {
  if (text.empty()) return std::unexpected(std::string("expected the path of a file"));
  config.consul.definitions_file = text;
  return {};
}

Parsed<void> set_consul_root(Config& config, std::string_view text) {
  if (text.empty()) return std::unexpected(std::string("expected a path"));
  config.consul.options.kv_root = as_prefix(text);
  return {};
}

Parsed<void> set_prefixes(std::optional<registry::Texts>& into, std::string_view text) {
  if (text.empty()) return std::unexpected(std::string("expected a path"));
  into.emplace();
  if (text != "off") std::ranges::transform(split(text), std::back_inserter(*into), as_prefix);
  return {};
}

Parsed<void> set_token(Config& config, std::string_view text) {
  if (text.empty()) return std::unexpected(std::string("expected some text"));
  config.initial_cluster_token = text;
  return {};
}

Parsed<void> set_milliseconds(Duration& into, std::string_view text) {
  Parsed<uint64_t> ms = parse_number(text, 1, 60'000);
  if (!ms) return std::unexpected(ms.error() + " (milliseconds)");
  into = milliseconds(*ms);
  return {};
}

Parsed<void> set_session(Duration& into, std::string_view text) {
  // ZooKeeper's timeouts are 32-bit numbers of milliseconds.
  Parsed<uint64_t> ms = parse_number(text, 0, 0x7fff'ffff);
  if (!ms) return std::unexpected(ms.error() + " (milliseconds)");
  into = milliseconds(*ms);
  return {};
}

Parsed<void> set_bytes(uint64_t& into, std::string_view text, uint64_t low) {
  Parsed<uint64_t> bytes = parse_bytes(text);
  if (bytes && *bytes < low) return std::unexpected(fmt::format("the minimum is {} bytes", low));
  return store_parsed(std::move(bytes), into);
}

Parsed<void> set_cluster_key_file(Config& config, std::string_view text) {
  if (text.empty()) return std::unexpected(std::string("expected the path of a file"));
  config.cluster_key_file = text;
  return {};
}

Parsed<void> set_max_request_bytes(Config& config, std::string_view text) {
  // A command with its header must fit in one frame between members (16 MiB).
  constexpr uint64_t kMost = 10u << 20;
  uint64_t bytes = 0;
  if (Parsed<void> set = set_bytes(bytes, text, 1); !set) return set;
  if (bytes > kMost) return std::unexpected(fmt::format("the maximum is 10MiB ({} bytes)", kMost));
  config.max_request_bytes = bytes;
  return {};
}

Parsed<void> set_max_packet(uint64_t& into, std::string_view text) {
  constexpr uint64_t kMost = 10u << 20;  // as for max-request-bytes
  uint64_t bytes = 0;
  if (Parsed<void> set = set_bytes(bytes, text, 1024); !set) return set;
  if (bytes > kMost) return std::unexpected(fmt::format("the maximum is 10MiB ({} bytes)", kMost));
  into = bytes;
  return {};
}

Parsed<void> set_api_threads(Config& config, std::string_view text) {
  return store_parsed(parse_number(text, 0, 256), config.api_threads);
}

Parsed<void> set_progress_interval(Config& config, std::string_view text) {
  Parsed<Duration> interval = parse_duration(text);
  if (interval && *interval < milliseconds(100)) return std::unexpected(std::string("the minimum is 100ms"));
  return store_parsed(std::move(interval), config.progress_interval);
}

Parsed<void> set_log_level(Config& config, std::string_view text) {
  const std::optional<LogLevel> level = os::parse_log_level(text);
  if (!level) return std::unexpected(std::string("expected debug, info, warn or error"));
  config.log_level = *level;
  return {};
}

Parsed<void> set_max_feature_level(Config& config, std::string_view text) {
  auto level = parse_number(text, 0, store::kFeatureLevel);
  if (level && *level < store::kMinFeatureLevel) {
    return std::unexpected(
        fmt::format("this release needs level {0}. For a rolling upgrade, first remove the setting from all members "
                    "with 0.6.0, and then set it to {0}. Or stop all members, and start this release without the "
                    "setting",
                    store::kMinFeatureLevel));
  }
  return store_parsed(std::move(level), config.max_feature_level);
}

Parsed<void> set_written_by(Config& config, std::string_view text) {
  if (text != "a93e439" && text != "2e35ca0") return std::unexpected(std::string("expected a93e439 or 2e35ca0"));
  config.written_at = text == "a93e439" ? store::kFeatureOfZnodes : store::kFeatureOfConsul;
  return {};
}

Parsed<void> set_console_hosts(Config& config, std::string_view text) {
  config.console_hosts.clear();
  for (size_t begin = 0; begin <= text.size();) {
    const size_t end = std::min(text.find(',', begin), text.size());
    const std::string_view name = trimmed(text.substr(begin, end - begin));
    begin = end + 1;
    if (name.empty() || name.find_first_of(":/* ") != std::string_view::npos) {
      return std::unexpected(std::string("expected host names without a port, such as witan.example.com,witan"));
    }
    config.console_hosts.emplace_back(name);
  }
  return {};
}

Parsed<void> set_log_format(Config& config, std::string_view text) {
  const std::optional<os::LogFormat> format = os::parse_log_format(text);
  if (!format) return std::unexpected(std::string("expected text or json"));
  config.log_format = *format;
  return {};
}

constexpr uint64_t kMany = uint64_t{1} << 40;

// In the order of the help.
constexpr Setting kSettings[] = {
    {"name", "NAME", "name of this member, unique in its cluster (default n1)", set_name},
    {"data-dir", "PATH", "directory for all data of this member (default ./witan-data)", set_data_dir},
    {"etcd-listen", "ADDRESS|off", "address for etcd clients (default 127.0.0.1:2379)",
     [](Config& c, std::string_view t) { return set_listen(c.etcd_listen, t); }},
    {"etcd-advertise", "ADDRESSES",
     "addresses announced to etcd clients; required when listening on all addresses (default: the listen address)",
     [](Config& c, std::string_view t) { return set_addresses(c.etcd_advertise, t); }},
    {"etcd-gateway", "true|false", "serve etcd's API as JSON below /v3/ (default true)",
     [](Config& c, std::string_view t) { return set_bool(c.etcd.gateway, t); }},
    {"console", "true|false", "serve the web console at /ui/ on the ports of etcd and Consul (default true)",
     [](Config& c, std::string_view t) { return set_bool(c.console, t); }},
    {"console-hosts", "NAMES",
     "further host names under which browsers may open the console without TLS (default: none)", set_console_hosts},
    {"slow-request", "DURATION", "log requests that take longer, with their longest phase; 0: none (default 300ms)",
     [](Config& c, std::string_view t) { return store_parsed(parse_duration(t), c.slow_request); }},
    {"metrics-listen", "ADDRESS|off", "address for only /metrics and the health checks, without TLS (default off)",
     set_metrics_listen},
    {"peer-listen", "ADDRESS|off", "address for the other members; off: a single member (default 127.0.0.1:2380)",
     [](Config& c, std::string_view t) { return set_listen(c.peer_listen, t); }},
    {"peer-advertise", "ADDRESS",
     "address announced to the other members; required when listening on all addresses (default: the listen address)",
     [](Config& c, std::string_view t) { return store_parsed(parse_address(t), c.peer_advertise); }},
    {"cluster-key-file", "FILE",
     "key with which members authenticate each other, made by witan key; the same on all members (default: none)",
     set_cluster_key_file},
    {"insecure-peers", "", "allow a peer address other than loopback without a cluster key (default false)",
     [](Config& c, std::string_view t) { return set_bool(c.insecure_peers, t); }},
    {"insecure-clients", "",
     "serve clients on other machines without access control, so that they can read and change all data (default: "
     "false, but true for the ports that etcd, zookeeper and consul agent share with their originals)",
     [](Config& c, std::string_view t) { return set_bool(c.insecure_clients, t); }},
    {"zookeeper-listen", "ADDRESS|off", "address for ZooKeeper clients (default 127.0.0.1:2181)",
     [](Config& c, std::string_view t) { return set_listen(c.zookeeper.listen, t); }},
    {"zookeeper-advertise", "ADDRESS",
     "address announced to ZooKeeper clients; required when listening on all addresses (default: the listen address)",
     [](Config& c, std::string_view t) { return store_parsed(parse_address(t), c.zookeeper.advertise); }},
    {"zookeeper-root", "PATH", "node that ZooKeeper clients see as / (default /)", set_zookeeper_root},
    {"zookeeper-tick-ms", "MS", "tickTime of ZooKeeper, the unit of session timeouts (default 2000)",
     [](Config& c, std::string_view t) { return set_milliseconds(c.zookeeper.tick, t); }},
    {"zookeeper-min-session-ms", "MS", "minimum session timeout (default: 2 ticks)",
     [](Config& c, std::string_view t) { return set_session(c.zookeeper.min_session, t); }},
    {"zookeeper-max-session-ms", "MS", "maximum session timeout (default: 20 ticks)",
     [](Config& c, std::string_view t) { return set_session(c.zookeeper.max_session, t); }},
    {"zookeeper-super-digest", "USER:DIGEST", "digest identity that has all permissions (default: none)",
     set_zookeeper_super_digest},
    {"zookeeper-sasl-users", "FILE",
     "file with the SASL users (DIGEST-MD5), one user:password per line (default: SASL is off)",
     set_zookeeper_sasl_users},
    {"zookeeper-sasl-super", "USERS", "SASL users that have all permissions, separated by commas (default: none)",
     set_zookeeper_sasl_super},
    {"zookeeper-max-connections", "COUNT", "maximum number of connections per client address; 0: no limit (default 60)",
     [](Config& c, std::string_view t) {
       return store_parsed(parse_number(t, 0, 1'000'000), c.zookeeper.max_connections);
     }},
    {"zookeeper-max-packet", "SIZE",
     "maximum size of a request, jute.maxbuffer; a larger one closes its connection (default 1048575)",
     [](Config& c, std::string_view t) { return set_max_packet(c.zookeeper.max_packet, t); }},
    {"zookeeper-container-check-ms", "MS",
     "interval between searches for empty containers and expired TTL nodes (default 60000)",
     [](Config& c, std::string_view t) { return set_milliseconds(c.zookeeper.container_check, t); }},
    {"zookeeper-read-only", "true|false", "serve read-only clients while there is no leader (default false)",
     [](Config& c, std::string_view t) { return set_bool(c.zookeeper.read_only, t); }},
    {"zookeeper-reconfig", "true|false", "allow reconfig to clients that may write /zookeeper/config (default false)",
     [](Config& c, std::string_view t) { return set_bool(c.zookeeper.reconfig, t); }},
    {"zookeeper-enforce-quota", "true|false", "refuse writes above a hard quota; set it on all members (default false)",
     [](Config& c, std::string_view t) { return set_bool(c.zookeeper.enforce_quota, t); }},
    {"zookeeper-4lw", "WORDS", "enabled four-letter words, or * for all (default srvr)", set_zookeeper_words},
    {"zookeeper-admin-listen", "ADDRESS|off", "address of ZooKeeper's AdminServer, which uses HTTP (default off)",
     [](Config& c, std::string_view t) { return set_listen(c.zookeeper.admin_listen, t); }},
    {"consul-listen", "ADDRESS|off", "address for clients of Consul's HTTP API (default 127.0.0.1:8500, if it is free)",
     [](Config& c, std::string_view t) {
       c.consul.listen_required = true;
       c.consul.more_listen.clear();
       return set_listen(c.consul.listen, t);
     }},
    {"consul-datacenter", "NAME", "name of the datacenter; set it on all members (default dc1)", set_datacenter},
    {"consul-definitions", "FILE",
     "JSON or HCL file with this node's services, checks (also scripts), node_meta and watches (default: none)",
     set_consul_definitions},
    {"consul-root", "PATH", "prefix of Consul's KV entries; stored for the whole cluster (default /consul)",
     set_consul_root},
    {"consul-min-session-ttl", "DURATION", "minimum TTL of a session of Consul (default 10s)",
     [](Config& c, std::string_view t) { return store_parsed(parse_duration(t), c.consul.options.min_session_ttl); }},
    {"curator-prefixes", "PATHS|off",
     "base paths of Curator's service discovery that the registry shows; stored for the whole cluster (default: as "
     "stored, at first off)",
     [](Config& c, std::string_view t) { return set_prefixes(c.consul.options.curator_prefixes, t); }},
    {"endpoint-prefixes", "PREFIXES|off",
     "prefixes of etcd's naming/endpoints that the registry shows; stored for the whole cluster (default: as stored, "
     "at first off)",
     [](Config& c, std::string_view t) { return set_prefixes(c.consul.options.endpoint_prefixes, t); }},
    {"dns-listen", "ADDRESS|off", "address for DNS queries, over UDP and TCP (default 127.0.0.1:8600, if it is free)",
     [](Config& c, std::string_view t) {
       c.consul.dns_required = true;
       c.consul.more_dns_listen.clear();
       return set_listen(c.consul.dns_listen, t);
     }},
    {"dns-domain", "NAME", "domain of the names in DNS (default consul)",
     [](Config& c, std::string_view t) { return set_domain(c.consul.options.dns.domain, t); }},
    {"dns-alt-domain", "NAME", "second domain with the same names (default: none)",
     [](Config& c, std::string_view t) { return set_domain(c.consul.options.dns.alt_domain, t); }},
    {"dns-node-ttl", "DURATION", "TTL of the records of nodes (default 0)",
     [](Config& c, std::string_view t) { return store_parsed(parse_duration(t), c.consul.options.dns.node_ttl); }},
    {"dns-service-ttl", "NAME=TTL,...", "TTL of the records of services, such as web=5s,db*=1s,*=10s (default 0)",
     set_service_ttls},
    {"dns-negative-ttl", "DURATION", "TTL of answers without records (default 0)",
     [](Config& c, std::string_view t) { return store_parsed(parse_duration(t), c.consul.options.dns.negative_ttl); }},
    {"dns-only-passing", "true|false", "also leave out instances with a warning (default false)",
     [](Config& c, std::string_view t) { return set_bool(c.consul.options.dns.only_passing, t); }},
    {"dns-enable-truncate", "true|false", "mark shortened answers, so that clients retry over TCP (default false)",
     [](Config& c, std::string_view t) { return set_bool(c.consul.options.dns.enable_truncate, t); }},
    {"dns-udp-answer-limit", "N", "records in a UDP answer without EDNS, from 1 to 8 (default 3)",
     [](Config& c, std::string_view t) {
       return store_parsed(parse_number(t, 1, 8), c.consul.options.dns.udp_answer_limit);
     }},
    {"dns-a-record-limit", "N", "addresses of a service in one answer (default 0: no limit)",
     [](Config& c, std::string_view t) {
       return store_parsed(parse_number(t, 0, 4096), c.consul.options.dns.a_record_limit);
     }},
    {"dns-recursors", "ADDRESSES", "DNS servers for other domains, as IP or IP:PORT with commas (default: none)",
     [](Config& c, std::string_view t) { return set_recursors(c.consul.options.dns, t); }},
    {"dns-token", "SECRET", "token with which DNS reads while access control is on (default: --consul-default-token)",
     [](Config& c, std::string_view t) { return set_filled_text(c.consul.options.acl.dns_token, t); }},
    {"dns-token-file", "FILE", "file that contains the value of --dns-token (default: none)",
     [](Config& c, std::string_view t) { return set_secret_from_file(c.consul.options.acl.dns_token, t); }},
    {"consul-default-token", "SECRET", "token for requests of Consul's clients that have none (default: none)",
     [](Config& c, std::string_view t) { return set_filled_text(c.consul.options.acl.default_token, t); }},
    {"consul-default-token-file", "FILE", "file that contains the value of --consul-default-token (default: none)",
     [](Config& c, std::string_view t) { return set_secret_from_file(c.consul.options.acl.default_token, t); }},
    {"token-persistence", "", "keep the tokens of /v1/agent/token in the data directory (default false)",
     [](Config& c, std::string_view t) { return set_bool(c.consul.options.acl.token_persistence, t); }},
    {"consul-default-policy", "allow|deny",
     "access to Consul's data where no rule matches; stored for the whole cluster (default: as stored, at first deny)",
     [](Config& c, std::string_view t) { return set_default_policy(c.consul.options.acl.default_allow, t); }},
    {"auth-token", "simple|jwt,...",
     "kind of the tokens that users get for their passwords, as in etcd (default simple)",
     [](Config& c, std::string_view t) { return set_auth_token(c.access, t); }},
    {"auth-token-ttl", "SECONDS", "time after which an unused simple token ends (default 300)",
     [](Config& c, std::string_view t) -> Parsed<void> {
       c.access.token_ttl = seconds(TRY(parse_number(t, 1, 1'000'000'000)));
       return {};
     }},
    {"bcrypt-cost", "COST", "cost of the hashes of new passwords, from 4 to 15 (default 10)",
     [](Config& c, std::string_view t) {
       return store_parsed(parse_number(t, auth::kMinCost, auth::kMaxCost), c.access.hash_cost);
     }},
    {"user-request-rate", "COUNT", "requests per second of one user or token on this member; 0: no limit (default 0)",
     [](Config& c, std::string_view t) { return set_user_limit(c.access.limits.requests_per_second, t); }},
    {"user-watchers", "COUNT",
     "watches and blocked queries of one user or token on this member; 0: no limit (default 0)",
     [](Config& c, std::string_view t) { return set_user_limit(c.access.limits.watchers, t); }},
    {"user-leases", "COUNT", "leases of one user or token in the cluster; 0: no limit (default 0)",
     [](Config& c, std::string_view t) { return set_user_limit(c.access.limits.leases, t); }},
    {"user-sessions", "COUNT", "Consul sessions of one user or token, with or without a TTL; 0: no limit (default 0)",
     [](Config& c, std::string_view t) { return set_user_limit(c.access.limits.sessions, t); }},
    {"audit-log", "FILE", "file that gets a JSON line for each change, login and denied request (default: none)",
     [](Config& c, std::string_view t) { return set_filled_text(c.access.audit_file, t); }},
    {"reset-root-password-file", "FILE", "at the start, give the user root the password in this file (default: none)",
     [](Config& c, std::string_view t) { return set_filled_text(c.access.root_password_file, t); }},
    {"initial-cluster", "N1=ADDRESS,...", "members of a new cluster (default: only this member)", set_initial_cluster},
    {"initial-cluster-state", "new|existing", "create a cluster, or join one that has added this member (default new)",
     set_initial_cluster_state},
    {"initial-cluster-token", "TEXT",
     "distinguishes clusters that were created with the same members (default witan-cluster)", set_token},
    {"join", "ADDRESSES",
     "peer addresses of a running cluster, to which a member without data adds itself (default: none)",
     [](Config& c, std::string_view t) { return set_addresses(c.join, t); }},
    {"spare", "", "stay a learner until a voter has failed, and then take its place (default false)",
     [](Config& c, std::string_view t) { return set_bool(c.spare, t); }},
    {"replace-after", "DURATION",
     "time for which a voter must have failed before this spare replaces it, or before this empty server "
     "of --cluster replaces the member of its name (default: 5m with --spare, otherwise 30s)",
     set_replace_after},
    {"zone", "NAME", "location of this member; a spare of the same zone replaces it first (default: none)", set_zone},
    {"leader-priority", "N", "the healthy voter with the highest priority becomes the leader (default 0)",
     [](Config& c, std::string_view t) { return store_parsed(parse_number(t, 0, 1'000'000), c.leader_priority); }},
    {"slow-leader-handover", "true|false", "a leader that alone is slow hands over to a healthy voter (default true)",
     [](Config& c, std::string_view t) { return set_bool(c.slow_leader_handover, t); }},
    {"heartbeat-ms", "MS", "interval between heartbeats of the leader (default 100)",
     [](Config& c, std::string_view t) { return set_milliseconds(c.heartbeat, t); }},
    {"election-ms", "MS", "time without a heartbeat after which an election starts (default 1000)",
     [](Config& c, std::string_view t) { return set_milliseconds(c.election, t); }},
    {"snapshot-entries", "COUNT", "number of log entries after which a snapshot is written (default 1000000)",
     [](Config& c, std::string_view t) { return store_parsed(parse_number(t, 1, kMany), c.snapshot_entries); }},
    {"snapshot-bytes", "SIZE",
     "log size after which a snapshot is written (default: the largest of 64MiB, the last snapshot and half its data)",
     [](Config& c, std::string_view t) { return set_bytes(c.snapshot_bytes, t, 0); }},
    {"api-threads", "COUNT",
     "threads for client connections; 0: consensus serves them (default: one less than the cores or the CPU limit of "
     "the container, at least 1)",
     set_api_threads},
    {"auto-compaction", "DURATION", "maximum age of history before it is compacted; 0: no limit (default 1h)",
     [](Config& c, std::string_view t) { return store_parsed(parse_duration(t), c.auto_compaction); }},
    {"history-bytes", "SIZE", "maximum size of history before it is compacted (default 1GiB)",
     [](Config& c, std::string_view t) { return set_bytes(c.history_bytes, t, 0); }},
    {"memory-quota", "SIZE",
     "maximum memory for data; writes that add data above it are refused; 0: no limit (default: half of the memory of "
     "the machine, of its control group or of its ulimit)",
     [](Config& c, std::string_view t) { return store_parsed(parse_bytes(t), c.memory_quota); }},
    {"client-memory", "SIZE",
     "memory for the answers, requests and watches of all clients; at least 16MiB (default: an eighth to a half of the "
     "memory, depending on the size of the data)",
     [](Config& c, std::string_view t) { return set_bytes(c.client_memory, t, uint64_t{16} << 20); }},
    {"max-request-bytes", "SIZE", "maximum size of a request (default 1.5MiB)", set_max_request_bytes},
    {"max-txn-ops", "COUNT", "maximum number of compares, or of operations in a branch, of a transaction (default 128)",
     [](Config& c, std::string_view t) {
       return store_parsed(parse_number(t, 1, 1'000'000), c.etcd.max_txn_operations);
     }},
    {"progress-interval", "DURATION",
     "interval between progress notifications of an idle etcd watch (default 10m; Kubernetes sets 5s)",
     set_progress_interval},
    {"max-feature-level", "LEVEL",
     "keeps the cluster's feature level from rising above this one, so that members can go back to the previous "
     "release, whose level is 13 (default: the highest level of this program)",
     set_max_feature_level},
    {"written-by", "RELEASE",
     "a93e439 or 2e35ca0: the release that last ran on the data directory; used only if the directory does not show it "
     "(default: none)",
     set_written_by},
    {"log-level", "LEVEL", "debug, info, warn or error (default info)", set_log_level},
    {"log-format", "text|json", "format of log lines, which go to standard error (default text)", set_log_format},
};

bool is_loopback(const env::Address& address) { return address.is_loopback() || address.host.contains('/'); }

Result<> check_advertisable(const env::Address& listen, std::string_view api) {
  if (listen.is_wildcard()) {
    return fail(Code::Invalid,
                fmt::format("--{0}-listen {1} listens on all addresses, so there is no address to announce: "
                            "add --{0}-advertise HOST:{2}",
                            api, listen.text(), listen.port));
  }
  if (listen.port == 0) {
    return fail(Code::Invalid, fmt::format("--{0}-listen {1} has no fixed port to announce: "
                                           "name a port, or add --{0}-advertise",
                                           api, listen.text()));
  }
  return {};
}

// Sets the advertised address of a port to its listen address, unless it is set.
Result<> check_advertised(const env::Address& listen, std::optional<env::Address>& advertise, std::string_view api,
                          std::string_view who) {
  if (!advertise) {
    TRY(check_advertisable(listen, api));
    advertise = listen;
  }
  if (!advertise->is_wildcard()) return {};
  return fail(Code::Invalid, fmt::format("--{}-advertise: a {} cannot connect to 0.0.0.0; name a host", api, who));
}

Result<> check_etcd(Config& config) {
  if (!config.etcd_listen) {
    config.etcd_advertise.clear();
    return {};
  }
  if (!config.etcd.client_urls.empty()) return {};
  if (config.etcd_advertise.empty()) {
    TRY(check_advertisable(*config.etcd_listen, "etcd"));
    config.etcd_advertise = {*config.etcd_listen};
  }
  if (!std::ranges::any_of(config.etcd_advertise, &env::Address::is_wildcard)) return {};
  return fail(Code::Invalid, "--etcd-advertise: a client cannot connect to 0.0.0.0; name a host");
}

// Runs after check_peers().
Result<> check_join(Config& config) {
  if (config.spare && !config.join_existing && !config.founding && config.cluster.path.empty()) {
    return fail(Code::Invalid, "a spare cannot found a cluster: name a running member with --join");
  }
  if (config.join.empty()) return {};
  if (config.founding)
    return fail(Code::Invalid, "a server of `consul agent` joins with -retry-join: remove WITAN_JOIN");
  if (config.peer_advertise->is_loopback() && !std::ranges::all_of(config.join, &env::Address::is_loopback)) {
    return fail(Code::Invalid, "the cluster of --join cannot reach this member on loopback: set --peer-listen");
  }
  config.initial_cluster.clear();
  for (const env::Address& address : config.join)
    config.initial_cluster.push_back({.name = address.text(), .address = address});
  return {};
}

Result<> check_peers(Config& config) {
  if (!config.join.empty()) config.join_existing = true;
  if (config.peer_listen) return check_advertised(*config.peer_listen, config.peer_advertise, "peer", "member");
  if (config.initial_cluster.size() > 1 || config.join_existing) {
    return fail(
        Code::Invalid,
        "--peer-listen off is only possible for a single member, because other members must be able to connect");
  }
  // Every member needs an address, also a member without a peer port, which nobody connects to.
  if (!config.peer_advertise) config.peer_advertise = env::Address{.host = "localhost", .port = 0};
  return {};
}

Result<> check_ports(const Config& config) {
  struct Port {
    std::string_view name;
    const std::optional<env::Address>& listen;
  };
  const Port ports[] = {{"etcd", config.etcd_listen},           {"peer", config.peer_listen},
                        {"zookeeper", config.zookeeper.listen}, {"zookeeper-admin", config.zookeeper.admin_listen},
                        {"consul", config.consul.listen},       {"dns", config.consul.dns_listen}};
  for (const Port& a : ports) {
    for (const Port& b : ports) {
      if (&a >= &b || !a.listen || a.listen != b.listen || a.listen->port == 0) continue;
      return fail(Code::Invalid, fmt::format("--{}-listen and --{}-listen are both {}: choose different ports", a.name,
                                             b.name, a.listen->text()));
    }
  }
  if (!config.etcd_listen && !config.zookeeper.listen && !config.consul.listen && !config.consul.dns_listen) {
    return fail(
        Code::Invalid,
        "--etcd-listen, --zookeeper-listen, --consul-listen and --dns-listen are all off: no client could connect");
  }
  if (config.zookeeper.admin_listen && !config.zookeeper.listen) {
    return fail(Code::Invalid, "--zookeeper-admin-listen needs --zookeeper-listen, because it reports on that API");
  }
  return {};
}

Result<> check_quorum_sasl(Config& config) {
  const std::string& setting = config.zookeeper.quorum_sasl;
  if (setting.empty() || !config.peer_listen || config.authenticates_peers()) return {};
  return fail(Code::Invalid,
              setting +
                  ": members cannot authenticate each other with SASL: make a key with `witan key FILE` and "
                  "start each with --cluster-key-file FILE, or use sslQuorum");
}

Result<> check_zookeeper(Config& config) {
  if (!config.zookeeper.listen) return {};
  if (auto valid = check_advertised(*config.zookeeper.listen, config.zookeeper.advertise, "zookeeper", "client");
      !valid) {
    return valid;
  }
  const auto or_ticks = [&](Duration given, int ticks) {
    return given > Duration(0) ? given : ticks * config.zookeeper.tick;
  };
  const Duration shortest = or_ticks(config.zookeeper.min_session, 2);
  const Duration longest = or_ticks(config.zookeeper.max_session, 20);
  if (shortest > longest) {
    return fail(Code::Invalid,
                fmt::format("the shortest ZooKeeper session, {} ms, is longer than the longest, {} ms: change "
                            "--zookeeper-min-session-ms or --zookeeper-max-session-ms",
                            shortest / milliseconds(1), longest / milliseconds(1)));
  }
  if (config.zookeeper.sasl_users && !md5("")) {
    return fail(Code::Invalid,
                "SASL uses DIGEST-MD5, but this machine's OpenSSL does not allow MD5: remove the SASL users");
  }
  return {};
}

// Releases have stored these values with their line breaks, so a shorter value would name other data.
bool names_stored_data(const Setting& setting) {
  constexpr std::string_view kNames[] = {"name",        "data-dir",         "initial-cluster-token", "zone",
                                         "consul-root", "curator-prefixes", "endpoint-prefixes"};
  return std::ranges::count(kNames, setting.name) > 0;
}

}  // namespace

std::span<const Setting> settings() {
  static const std::vector<Setting> all = [] {
    std::vector<Setting> out(std::begin(kSettings), std::end(kSettings));
    out.insert(std::ranges::find(out, "etcd-listen", &Setting::name), cluster_settings().begin(),
               cluster_settings().end());
    out.insert(std::ranges::find(out, "zookeeper-listen", &Setting::name), tls_settings().begin(),
               tls_settings().end());
    out.insert(std::ranges::find(out, "dns-listen", &Setting::name), federation_settings().begin(),
               federation_settings().end());
    return out;
  }();
  return all;
}

const Setting* find_setting(std::string_view name) {
  const auto at = std::ranges::find(settings(), name, &Setting::name);
  return at == settings().end() ? nullptr : &*at;
}

std::string environment_name(std::string_view setting) {
  std::string name = "WITAN_";
  for (const char c : setting)
    name.push_back(c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c))));
  return name;
}

Result<> apply_setting(Config& config, const Setting& setting, std::string_view text, std::string_view where) {
  // The system would use a path or a host name only up to this character.
  if (text.contains('\0')) return fail(Code::Invalid, fmt::format("{}: a value cannot contain NUL", where));
  // A value from a file or from a Secret of Kubernetes often ends with a line break.
  const std::string_view line = text.substr(0, text.find_last_not_of("\r\n") + 1);
  if (!line.empty() && !names_stored_data(setting)) text = line;
  if (text != line) {
    config.warnings.push_back(fmt::format("the line break at the end of --{} is part of its value", setting.name));
  }
  config.given.emplace(setting.name);
  const Parsed<void> applied = setting.apply(config, text);
  if (applied) return {};
  return fail(Code::Invalid, fmt::format("{}: {}", where, applied.error()));
}

Result<> check(Config& config) {
  TRY(config.refusals.note(check_etcd(config)));
  TRY(check_peers(config));
  for (const auto check_part :
       {check_cluster_settings, check_join, check_zookeeper, check_quorum_sasl, check_tls, check_federation}) {
    TRY(config.refusals.note(check_part(config)));
  }
  if (!config.consul.dns_required) close_dns_beside_client_certificates(config);
  TRY(config.refusals.note(check_ports(config)));
  TRY(api::consul::check_definitions(config.consul.options));
  // Thesis 9.2. etcd requires the same factor: below it, normal network jitter causes elections.
  if (config.election < 5 * config.heartbeat) {
    return fail(Code::Invalid, fmt::format("{} {} is too short for {} {}: it must be at least five times as long",
                                           config.election_flag, config.election / milliseconds(1),
                                           config.heartbeat_flag, config.heartbeat / milliseconds(1)));
  }
  warn_of_idle_settings(config);
  if (config.initial_cluster.empty())
    config.initial_cluster = {{.name = config.name, .address = *config.peer_advertise}};
  return {};
}

namespace {

// Sorts the client ports that other machines can reach without a certificate. A port of the replaced server stays
// open, because its clients expect that, unless insecure-clients is set to false. Each other port needs access control.
void guard_client_ports(Config& config) {
  config.guarded_ports.clear();
  if (config.insecure_clients) return;
  const auto review = [&](ClientPort port, const std::optional<env::Address>& listen, bool is_of_original,
                          std::string_view name = {}, std::string_view danger = {}) {
    if (!listen || is_loopback(*listen) || config.tls.demands_certificates(port, *listen)) return;
    if (!is_of_original || config.given.contains("insecure-clients")) {
      config.guarded_ports.insert(port);
    } else if (!danger.empty()) {
      config.warnings.push_back(fmt::format(
          "any host that reaches {}'s port {} can {}, unless access control is on: restrict the port to your own hosts",
          name, listen->text(), danger));
    }
  };
  constexpr std::string_view kAtEtcd = "read and change all keys";
  constexpr std::string_view kAtConsul = "change the registry, and make the members probe any address";
  review(ClientPort::Etcd, config.etcd_listen, config.etcd.is_command, "etcd", kAtEtcd);
  for (const env::Address& more : config.etcd.more_listen) review(ClientPort::Etcd, more, true, "etcd", kAtEtcd);
  review(ClientPort::Consul, config.consul.listen, config.consul.is_command, "Consul", kAtConsul);
  for (const env::Address& more : config.consul.more_listen)
    review(ClientPort::Consul, more, true, "Consul", kAtConsul);
  // ZooKeeper's clients protect their znodes with ACLs, so its ports cause no warning.
  review(ClientPort::ZooKeeper, config.zookeeper.listen, config.zookeeper.file.has_value());
  review(ClientPort::AdminServer, config.zookeeper.admin_listen, config.zookeeper.file.has_value());
}

}  // namespace

Result<> check_exposure(Config& config) {
  guard_client_ports(config);
  std::vector<env::Address> ports = config.etcd.more_peer_listen;
  if (config.peer_listen) ports.push_back(*config.peer_listen);
  const auto open = std::ranges::find_if_not(ports, is_loopback);
  if (open == ports.end()) return {};
  if (config.authenticates_peers() || config.insecure_peers) return {};
  if (config.etcd.is_command) {
    config.warnings.push_back(
        fmt::format("any host that reaches the peer port {} can act as a member and change all data: use https:// with "
                    "--peer-cert-file, or name a file of `witan key` in WITAN_CLUSTER_KEY_FILE",
                    open->text()));
    return {};
  }
  const std::string danger = fmt::format(
      "any host that reaches the peer port {} can act as a member and change all data: make a key with `witan key "
      "FILE`, "
      "copy it to all members and start each with --cluster-key-file FILE",
      open->text());
  if (config.zookeeper.file) {
    config.warnings.push_back(danger + ", or use --insecure-peers if the network is trusted");
    return {};
  }
  return fail(Code::Invalid, danger +
                                 "; or use --insecure-peers if the network is trusted, or --peer-listen off for a "
                                 "single member");
}

}  // namespace witan::config
