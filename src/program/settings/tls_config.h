// TlsConfig: the certificates of a process, and the ports that use them.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/env/address.h"
#include "foundation/os/certificate_files.h"
#include "foundation/os/self_signed.h"
#include "foundation/os/tls_policy.h"

namespace witan::config {

enum class ClientPort : uint8_t { Etcd, ZooKeeper, AdminServer, Consul, Dns };

struct ServerTls {
  os::CertificateFiles files{};
  os::ClientCertificates clients = os::ClientCertificates::Ignored;
  bool accepts_plain = false;
  bool only_tls13 = false;
  std::string ciphers{};    // as in os::TlsPolicy
  bool names_users = true;  // the common name of a client is its user, unless TlsConfig::client_cert_auth is set
  bool only_tls12 = false;  // these three as in os::TlsPolicy
  std::vector<std::string> allowed_names{};
  std::vector<std::string> allowed_hosts{};

  bool demands_certificates() const { return clients == os::ClientCertificates::Required && !accepts_plain; }
};

// Returns a value for `ciphers` that allows only the suites in `names`, which are separated by commas. A name that
// OpenSSL does not know allows nothing.
std::string known_ciphers_of(std::string_view names);

// An address with the certificates that a file of ZooKeeper or Consul names.
struct SecureAddress {
  ClientPort port = ClientPort::Consul;
  env::Address address;
  ServerTls tls;
};

// The steps by which a running cluster moves to certificates. "The old way" is the cluster key, or else plain text.
enum class PeerTlsMode : uint8_t {
  Allow,    // accepts certificates and the old way; connects the old way
  Prefer,   // accepts both; connects with its certificate
  Require,  // uses only certificates
};

// The ends of a connection to the peer port that must show a certificate of the authorities.
enum class PeerProof : uint8_t {
  Both,
  OnlyMembers,  // a client agent needs none (api/consul/link/guests.h)
  None,         // --peer-auto-tls
};

struct PeerTls {
  os::CertificateFiles files{};
  PeerTlsMode mode = PeerTlsMode::Require;
  std::vector<std::string> allowed_names{};  // empty: any name
  std::string member_name{};                 // a certificate without this name is an agent's; empty: no such rule
  bool only_tls13 = false;
  std::string ciphers{};
  // Rules of etcd and ZooKeeper. Each applies only if the member's own certificate passes it, because a cluster with
  // other certificates would fall apart.
  bool only_common_name = false;  // for `allowed_names`
  os::ComparedHosts compared_hosts = os::ComparedHosts::None;
  bool always_compares_hosts = false;        // `witan serve` does not start with a certificate that fails that rule
  std::vector<std::string> allowed_hosts{};  // as in os::TlsPolicy
  // For the connections that this member opens; empty: those of `files`.
  std::string outgoing_certificate{};
  std::string outgoing_key{};
  PeerProof proof = PeerProof::Both;

  // True for a client agent that has only the authorities.
  bool is_guest() const { return !is_on() && proof == PeerProof::OnlyMembers; }
  os::CertificateFiles outgoing_files() const;

  bool is_on() const { return !files.certificate.empty(); }
  bool is_required() const { return is_on() && mode == PeerTlsMode::Require && proof != PeerProof::None; }
};

struct TlsConfig {
  ServerTls clients;  // --cert-file and its companions; check_tls() sets `clients.clients`
  std::optional<bool> client_cert_auth;
  // The settings of ZooKeeper that ask for revocations, and so need a file with them; empty: none.
  std::string needs_client_crl;
  std::string needs_peer_crl;
  std::set<ClientPort> plain_ports;
  std::vector<env::Address> plain_addresses;     // of the etcd API; they have no TLS in spite of `clients`
  std::vector<env::Address> mixed_addresses;     // of the etcd API; they serve plain text beside TLS
  std::vector<os::SelfSigned> self_signed;       // files that the process creates at its start
  std::vector<SecureAddress> addresses;          // override `clients`
  std::optional<env::Address> second_zookeeper;  // secureClientPort beside clientPort; also in `addresses`
  PeerTls peers;
  std::optional<os::CertificateFiles> upstream;  // of `witan agent`, for the members' etcd ports; none: plain text

  // Returns null if the address has no TLS.
  const ServerTls* of(ClientPort port, const env::Address& address) const;
  bool demands_certificates(ClientPort port, const env::Address& address) const;
  bool demands_certificates() const;  // on any port for clients
  bool is_used() const;
};

}  // namespace witan::config
