#include "program/settings/tls_settings.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

namespace witan::config {
namespace {

using Files = os::CertificateFiles;

Parsed<void> set_tls_path(std::string& into, std::string_view text) {
  if (text.empty()) return std::unexpected("expected the path of a file");
  into = text;
  return {};
}

template <std::string Files::* kFile>
Parsed<void> set_server_file(Config& config, std::string_view text) {
  return set_tls_path(config.tls.clients.files.*kFile, text);
}

template <std::string Files::* kFile>
Parsed<void> set_peer_file(Config& config, std::string_view text) {
  return set_tls_path(config.tls.peers.files.*kFile, text);
}

template <std::string Files::* kFile>
Parsed<void> set_upstream_file(Config& config, std::string_view text) {
  if (!config.tls.upstream) config.tls.upstream.emplace();
  return set_tls_path(*config.tls.upstream.*kFile, text);
}

Parsed<void> set_plain_ports(Config& config, std::string_view text) {
  const std::map<std::string, ClientPort> ports = {{"etcd", ClientPort::Etcd},
                                                   {"zookeeper", ClientPort::ZooKeeper},
                                                   {"zookeeper-admin", ClientPort::AdminServer},
                                                   {"consul", ClientPort::Consul}};
  config.tls.plain_ports.clear();
  for (const std::string& name : std::vector<std::string>(absl::StrSplit(std::string(text), ','))) {
    const auto port = ports.find(name);
    if (port == ports.end()) return std::unexpected("expected some of etcd,zookeeper,zookeeper-admin,consul");
    config.tls.plain_ports.insert(port->second);
  }
  return {};
}

Parsed<void> set_allowed_names(Config& config, std::string_view text) {
  std::vector<std::string>& names = config.tls.peers.allowed_names;
  names = absl::StrSplit(std::string(text), ',');
  if (std::ranges::count(names, "") > 0) return std::unexpected("expected names, separated by commas");
  return {};
}

Parsed<void> set_peer_tls_mode(Config& config, std::string_view text) {
  if (text != "allow" && text != "prefer" && text != "require") {
    return std::unexpected("expected allow, prefer or require");
  }
  config.tls.peers.mode = text == "allow"    ? PeerTlsMode::Allow
                          : text == "prefer" ? PeerTlsMode::Prefer
                                             : PeerTlsMode::Require;
  return {};
}

constexpr Setting kTlsSettings[] = {
    {"cert-file", "FILE", "certificate of the ports for clients, which then use TLS, except for DNS (default: none)",
     set_server_file<&Files::certificate>},
    {"key-file", "FILE", "private key of --cert-file (default: none)", set_server_file<&Files::key>},
    {"trusted-ca-file", "FILE", "authorities of the certificates that clients must then have (default: none)",
     set_server_file<&Files::authorities>},
    {"client-cert-auth", "",
     "the common name of a certificate is the user of its client; false: clients also need a login "
     "(default: true with --trusted-ca-file)",
     [](Config& c, std::string_view t) { return set_bool(c.tls.client_cert_auth.emplace(), t); }},
    {"client-crl-file", "FILE", "revocation lists for the certificates of clients (default: none)",
     set_server_file<&Files::revocations>},
    {"allow-plain-clients", "",
     "ports with --cert-file also serve plain text, while clients move to TLS (default false)",
     [](Config& c, std::string_view t) { return set_bool(c.tls.clients.accepts_plain, t); }},
    {"plain-ports", "NAMES",
     "ports without TLS in spite of --cert-file: etcd, zookeeper, zookeeper-admin, consul (default: none)",
     set_plain_ports},
    {"peer-cert-file", "FILE", "certificate for the other members, in place of a cluster key (default: none)",
     set_peer_file<&Files::certificate>},
    {"peer-key-file", "FILE", "private key of --peer-cert-file (default: none)", set_peer_file<&Files::key>},
    {"peer-trusted-ca-file", "FILE", "authorities of the certificates of members (default: none)",
     set_peer_file<&Files::authorities>},
    {"peer-crl-file", "FILE", "revocation lists for the certificates of members (default: none)",
     set_peer_file<&Files::revocations>},
    {"peer-cert-allowed-cn", "NAMES",
     "common or alternative names of which the certificate of a member must have one (default: any name)",
     set_allowed_names},
    {"peer-tls-mode", "MODE",
     "allow, prefer or require: the three steps by which members move to certificates (default require)",
     set_peer_tls_mode},
};

constexpr Setting kUpstreamSettings[] = {
    {"cacert", "FILE", "authorities of the members' certificates; --endpoints then use TLS (default: none)",
     set_upstream_file<&Files::authorities>},
    {"cert", "FILE", "certificate of this agent for the members (default: none)",
     set_upstream_file<&Files::certificate>},
    {"key", "FILE", "private key of --cert (default: none)", set_upstream_file<&Files::key>},
};

std::vector<Setting> make_agent_tls_settings() {
  std::vector<Setting> out(std::begin(kUpstreamSettings), std::end(kUpstreamSettings));
  std::ranges::copy_if(kTlsSettings, std::back_inserter(out), [](const Setting& setting) {
    return !setting.name.starts_with("peer-") && setting.name != "plain-ports";
  });
  return out;
}

// A rule of the form "the first setting needs the second".
struct TlsNeed {
  bool is_set;
  std::string_view name;
  bool is_met;
  std::string_view needed;
};

// The ports of ZooKeeper's and Consul's files have no revocation lists of their own.
Result<> share_revocations(TlsConfig& tls) {
  const std::string& revocations = tls.clients.files.revocations;
  for (SecureAddress& secure : tls.addresses) {
    if (secure.tls.files.has_authorities()) secure.tls.files.revocations = revocations;
  }
  const auto missing = [](std::string_view setting, std::string_view variable) {
    return fail(Code::Invalid,
                fmt::format("{}: Witan fetches no revocations, so revoked certificates would be accepted: "
                            "set {} to a file with the revocation lists",
                            setting, variable));
  };
  if (!tls.needs_client_crl.empty() && revocations.empty())
    return missing(tls.needs_client_crl, "WITAN_CLIENT_CRL_FILE");
  if (!tls.needs_peer_crl.empty() && tls.peers.files.revocations.empty())
    return missing(tls.needs_peer_crl, "WITAN_PEER_CRL_FILE");
  return {};
}

}  // namespace

std::span<const Setting> tls_settings() { return kTlsSettings; }

std::span<const Setting> agent_tls_settings() {
  static const std::vector<Setting> all = make_agent_tls_settings();
  return all;
}

Result<> check_tls(Config& config) {
  TlsConfig& tls = config.tls;
  const Files& own = tls.clients.files;
  const Files& peer = tls.peers.files;
  const Files upstream = tls.upstream.value_or(Files());
  const bool has_own = !own.certificate.empty();
  const bool has_peer = tls.peers.is_on();
  const auto has_authorities = [](const SecureAddress& secure) { return secure.tls.files.has_authorities(); };
  const bool verifies_clients = own.has_authorities() || std::ranges::any_of(tls.addresses, has_authorities);
  const TlsNeed needs[] = {
      {has_own, "cert-file", !own.key.empty(), "key-file"},
      {!own.key.empty(), "key-file", has_own, "cert-file"},
      {!own.authorities.empty(), "trusted-ca-file", has_own, "cert-file"},
      {tls.client_cert_auth.value_or(false), "client-cert-auth", verifies_clients || !tls.peers.member_name.empty(),
       "trusted-ca-file"},
      {!own.revocations.empty(), "client-crl-file", verifies_clients, "trusted-ca-file"},
      {tls.clients.accepts_plain, "allow-plain-clients", has_own, "cert-file"},
      {has_peer, "peer-cert-file", !peer.key.empty(), "peer-key-file"},
      {has_peer, "peer-cert-file", peer.has_authorities() || tls.peers.proof == PeerProof::None,
       "peer-trusted-ca-file"},
      {!peer.key.empty(), "peer-key-file", has_peer, "peer-cert-file"},
      {!peer.authorities.empty(), "peer-trusted-ca-file", has_peer || tls.peers.is_guest(), "peer-cert-file"},
      {!peer.revocations.empty(), "peer-crl-file", has_peer || tls.peers.is_guest(), "peer-cert-file"},
      {!tls.peers.allowed_names.empty(), "peer-cert-allowed-cn", has_peer, "peer-cert-file"},
      {tls.peers.mode != PeerTlsMode::Require, "peer-tls-mode", has_peer, "peer-cert-file"},
      {!upstream.certificate.empty(), "cert", !upstream.key.empty(), "key"},
      {!upstream.key.empty(), "key", !upstream.certificate.empty(), "cert"},
  };
  for (const TlsNeed& need : needs) {
    if (!need.is_set || need.is_met) continue;
    TRY(config.refusals.note(fail(Code::Invalid, fmt::format("--{} needs --{}", need.name, need.needed))));
  }
  if (!own.authorities_text.empty()) tls.clients.clients = os::ClientCertificates::Optional;
  if (!own.authorities.empty() || own.trusts_system) tls.clients.clients = os::ClientCertificates::Required;
  return share_revocations(tls);
}

void close_dns_beside_client_certificates(Config& config) {
  if (!config.consul.dns_listen || !config.tls.demands_certificates()) return;
  config.consul.dns_listen.reset();
  config.consul.more_dns_listen.clear();
  config.warnings.emplace_back(
      "DNS is off, because clients need certificates and DNS has none: name the port to open it (--dns-listen, or "
      "ports.dns in Consul's files)");
}

}  // namespace witan::config
