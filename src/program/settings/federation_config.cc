#include "program/settings/federation_config.h"

#include <algorithm>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "api/consul/federation/greeting.h"
#include "program/settings/config.h"

namespace witan::config {
namespace {

Parsed<void> set_datacenter_name(std::string& into, std::string_view text) {
  const Result<> valid = api::consul::check_datacenter_name(text);
  if (!valid) return std::unexpected(valid.error().message);
  into = text;
  return {};
}

// "NAME=" begins the endpoints of the next datacenter. Repeated flags are joined by line feeds.
Parsed<void> set_federate(Config& config, std::string_view text) {
  const auto malformed = [] {
    return std::unexpected(std::string("expected NAME=ENDPOINTS, such as dc2=https://a:2379,https://b:2379"));
  };
  std::vector<FederationConfig::Endpoint> endpoints;
  std::string datacenter;
  for (const absl::string_view piece :
       absl::StrSplit(absl::string_view(text.data(), text.size()), absl::ByAnyChar(",\n"))) {
    std::string_view word = trimmed({piece.data(), piece.size()});
    if (const size_t equals = word.find('='); equals != std::string_view::npos) {
      TRY(set_datacenter_name(datacenter, word.substr(0, equals)));
      word.remove_prefix(equals + 1);
    }
    const bool uses_tls = word.starts_with("https://");
    const Result<env::Address> address = env::parse_address(word.substr(uses_tls ? 8 : 0));
    if (datacenter.empty() || word.empty()) return malformed();
    if (!address) return std::unexpected(address.error().message);
    endpoints.push_back({datacenter, *address, uses_tls});
  }
  if (endpoints.size() > api::consul::kMaxLinkedServers) {
    return std::unexpected(fmt::format("at most {} endpoints are allowed", api::consul::kMaxLinkedServers));
  }
  config.federation.endpoints = std::move(endpoints);
  return {};
}

const Setting kFederationSettings[] = {
    {"federate", "NAME=ENDPOINTS",
     "etcd endpoints of another datacenter, with https:// beyond loopback; may be repeated (default: none)",
     set_federate},
    {"link-ca-file", "FILE",
     "authorities of the other datacenters, from witan cluster trust; trusted only for links (default: "
     "--trusted-ca-file)",
     [](Config& c, std::string_view t) { return set_filled_text(c.federation.link_ca_file, t); }},
    {"primary-datacenter", "NAME",
     "datacenter whose tokens, policies, intentions and roots replace those of this one (default: this one)",
     [](Config& c, std::string_view t) { return set_datacenter_name(c.consul.options.primary_datacenter, t); }},
    {"replication-token", "SECRET",
     "token with the right acl:write in the primary datacenter, as from witan grant --admin (default: none)",
     [](Config& c, std::string_view t) { return set_filled_text(c.consul.options.acl.replication_token, t); }},
    {"replication-token-file", "FILE", "file that contains the value of --replication-token (default: none)",
     [](Config& c, std::string_view t) { return set_secret_from_file(c.consul.options.acl.replication_token, t); }},
    {"ca-key-file", "FILE",
     "key that encrypts the key of the mesh's authority, made by witan key; the same on all members (default: none)",
     [](Config& c, std::string_view t) { return set_filled_text(c.federation.ca_key_file, t); }},
};

Result<> check_endpoints(Config& config) {
  const os::CertificateFiles& files = config.tls.clients.files;
  const bool has_link_ca = !config.federation.link_ca_file.empty();
  if (has_link_ca && files.certificate.empty())
    return fail(Code::Invalid, "--link-ca-file needs TLS for clients: use --cluster, or --cert-file and --key-file");
  // One list may serve all datacenters.
  std::erase_if(config.federation.endpoints,
                [&](const auto& one) { return one.datacenter == config.consul.options.datacenter; });
  for (const FederationConfig::Endpoint& one : config.federation.endpoints) {
    if (one.uses_tls && !has_link_ca && (files.certificate.empty() || files.authorities.empty())) {
      return fail(Code::Invalid,
                  "--federate with https:// needs --link-ca-file, with which both datacenters authenticate each other; "
                  "without --cluster, it also needs --cert-file and --key-file");
    }
    if (one.uses_tls || one.address.is_loopback() || config.insecure_peers) continue;
    return fail(Code::Invalid, fmt::format("--federate {}={} would send tokens to another machine without TLS: use "
                                           "https://, or --insecure-peers if the network is trusted",
                                           one.datacenter, one.address.text()));
  }
  if (config.cluster.file && !has_link_ca && !files.authorities.empty() && !config.federation.endpoints.empty()) {
    config.warnings.emplace_back(
        "--trusted-ca-file demands a certificate from every client, and lets its authorities name any user: put the "
        "authorities of other datacenters into --link-ca-file instead");
  }
  if (config.federation.endpoints.empty() || config.consul.listen || config.consul.dns_listen) return {};
  return fail(Code::Invalid, "--federate needs the registry, which runs only with --consul-listen or --dns-listen");
}

void check_wan(Config& config) {
  FederationConfig& federation = config.federation;
  const bool is_protected = config.authenticates_peers() || config.insecure_peers;
  const bool is_near = federation.wan_listen && federation.wan_listen->is_loopback() &&
                       std::ranges::all_of(federation.wan_seeds, &env::Address::is_loopback);
  if (config.peer_listen && federation.wan_listen && (is_protected || is_near)) return;
  if (federation.expects_wan) {
    config.warnings.emplace_back(
        "the WAN port is closed and retry_join_wan has no effect, because the servers do not authenticate each other: "
        "give "
        "all servers of all datacenters the same WITAN_CLUSTER_KEY_FILE, or certificates with verify_incoming");
  }
  federation.wan_seeds.clear();
  federation.wan_listen.reset();
}

}  // namespace

std::span<const Setting> federation_settings() { return kFederationSettings; }

Result<> check_federation(Config& config) {
  TRY(check_endpoints(config));
  check_wan(config);
  discovery::Options& options = config.consul.options;
  if (!options.is_secondary()) return {};
  const FederationConfig& federation = config.federation;
  if (federation.wan_listen ||
      std::ranges::count(federation.endpoints, options.primary(), &FederationConfig::Endpoint::datacenter) > 0) {
    options.acl.initial_management.clear();  // the primary datacenter creates this token
    return {};
  }
  const std::string problem = fmt::format("no link leads to the primary datacenter {}", options.primary());
  if (!options.own_node) return fail(Code::Invalid, problem + ": name its endpoints with --federate");
  config.warnings.push_back(problem + ", so this datacenter has tokens and a certificate authority of its own");
  options.primary_datacenter.clear();
  return {};
}

}  // namespace witan::config
