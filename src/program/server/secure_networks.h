// SecureNetworks: the networks of a process, with the cluster key and the certificates of its configuration.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "foundation/base/log.h"
#include "foundation/env/network.h"
#include "program/server/certificate_watcher.h"
#include "program/settings/config.h"

namespace witan::server {

// Returns a warning if clients need certificates, but the peer port needs neither one nor a key.
std::optional<std::string> warning_of_open_peer_port(const config::Config& config);

// Must outlive all loops that use its networks.
class SecureNetworks {
 public:
  // Reads the key and the certificates. `config` and `log` must outlive the result. Errors name the file.
  static Result<std::unique_ptr<SecureNetworks>> open(const config::Config& config, LogSink& log);
  SecureNetworks(const config::Config& config, LogSink& log);
  ~SecureNetworks();
  SecureNetworks(const SecureNetworks&) = delete;
  SecureNetworks& operator=(const SecureNetworks&) = delete;

  // Listens with the TLS that the configuration gives to the address. The network of ZooKeeper also listens on
  // TlsConfig::second_zookeeper.
  env::Network& clients(config::ClientPort port) { return *ports_.at(port); }
  // For the peer port, and for all connections to members.
  env::Network& members() { return *members_; }
  // For connections to the WAN ports of other datacenters, whose servers have other names.
  env::Network& wan() { return wan_ != nullptr ? *wan_ : *members_; }
  // For connections to the etcd ports of other datacenters. With TLS, requires TlsConfig::clients.
  env::Network& datacenters(bool with_tls) { return with_tls ? *secure_datacenters_ : *plain_members_; }
  CertificateWatcher& certificates() { return *watcher_; }

 private:
  class Port;

  Result<> load_client_certificates();
  Result<> load_link_certificates();
  Result<> open_members();
  Result<env::Network*> secure_peers(std::vector<os::ClusterKey> keys, env::Network& old_way);
  env::Network* keep(std::unique_ptr<env::Network> network);

  const config::Config& config_;
  const Logger log_;
  std::vector<std::unique_ptr<env::Network>> networks_;  // each may use the earlier networks
  env::Network* plain_members_;
  env::Network* plain_clients_;
  env::Network* members_;
  env::Network* wan_ = nullptr;
  env::Network* secure_datacenters_ = nullptr;
  std::map<config::ClientPort, env::Network*> ports_;
  std::shared_ptr<os::TlsCredentials> common_credentials_;  // of TlsConfig::clients
  std::shared_ptr<os::TlsCredentials> link_credentials_;    // null without --link-ca-file
  // For TlsConfig::addresses. The addresses of one API have the same files.
  std::map<config::ClientPort, std::shared_ptr<os::TlsCredentials>> port_credentials_;
  std::vector<CertificateWatcher::Watched> watched_;  // until the watcher exists
  std::optional<CertificateWatcher> watcher_;
};

}  // namespace witan::server
