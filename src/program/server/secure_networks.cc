#include "program/server/secure_networks.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "api/consul/member_client.h"
#include "core/peer/frame.h"
#include "foundation/os/certificate_network.h"
#include "foundation/os/certified_hosts.h"
#include "foundation/os/plain_port.h"
#include "program/server/process.h"
#include "program/server/several_addresses.h"

namespace witan::server {
namespace {

using config::ClientPort;
using AcceptTargets = std::vector<env::AcceptTarget>;
using ConnectDone = Function<void(Result<std::unique_ptr<env::Connection>>)>;

std::string_view name_of_port(ClientPort port) {
  switch (port) {
    case ClientPort::Etcd: return "etcd";
    case ClientPort::ZooKeeper: return "zookeeper";
    case ClientPort::AdminServer: return "zookeeper-admin";
    case ClientPort::Consul: return "consul";
    case ClientPort::Dns: return "dns";
  }
  return "?";
}

os::TlsPolicy policy_of_port(ClientPort port, const config::TlsConfig& all, const config::ServerTls& tls,
                             const Logger& log) {
  os::TlsPolicy policy{.client_certificates = tls.clients,
                       .allowed_names = tls.allowed_names,
                       .allowed_hosts = tls.allowed_hosts,
                       .only_common_name = true,
                       .names_users = all.client_cert_auth.value_or(tls.names_users),
                       .only_tls13 = tls.only_tls13,
                       .only_tls12 = tls.only_tls12,
                       .ciphers = tls.ciphers,
                       .accepts_plain = tls.accepts_plain,
                       .port_name = fmt::format("the {} port", name_of_port(port)),
                       .log = log};
  policy.has_record_per_packet = port == ClientPort::ZooKeeper;
  if (port == ClientPort::ZooKeeper) return policy;
  if (port == ClientPort::Etcd) policy.protocols.emplace_back("h2");
  policy.protocols.emplace_back("http/1.1");
  policy.answer_to_plain = "HTTP/1.0 400 Bad Request\r\n\r\nThis port needs TLS: use https://, or a context.\n";
  return policy;
}

os::TlsPolicy policy_of_peers(const config::PeerTls& peers, const Logger& log) {
  constexpr std::string_view kRefusal =
      "this member accepts only connections with TLS: start the other one with --peer-cert-file and its companions";
  const bool has_guests = peers.proof == config::PeerProof::OnlyMembers;
  os::TlsPolicy policy{
      .ends = os::TlsPolicy::Ends::Members,
      .client_certificates = has_guests ? os::ClientCertificates::Optional : os::ClientCertificates::Required,
      .allowed_names = peers.allowed_names,
      .allowed_hosts = peers.allowed_hosts,
      .members_are_servers = peers.outgoing_certificate.empty(),
      .server_name = peers.member_name,
      .only_tls13 = peers.only_tls13,
      .ciphers = peers.ciphers,
      .answer_to_plain = peer::make_frame(peer::FrameType::Refuse, kRefusal).flatten(),
      .port_name = "the peer port",
      .log = log.named("peers")};
  if (has_guests || !peers.member_name.empty()) policy.guest_preface = api::consul::kInternalPreface;
  if (peers.proof == config::PeerProof::None) {
    policy.client_certificates = os::ClientCertificates::Ignored;
    policy.verifies_server = false;
  }
  return policy;
}

// See PeerTls::only_common_name.
bool compares_only_common_names(const config::PeerTls& peers, const env::PeerInfo& own, const Logger& log) {
  if (!peers.only_common_name) return false;
  if (std::ranges::count(peers.allowed_names, own.common_name) > 0) return true;
  log.warn("--peer-cert-allowed-cn also accepts alternative names, because it lacks the common name of this member");
  return false;
}

// See PeerTls::compared_hosts.
Result<bool> compares_hosts(const config::Config& config, const env::PeerInfo& own, const Logger& log) {
  const config::PeerTls& peers = config.tls.peers;
  if (!peers.is_required() || peers.compared_hosts == os::ComparedHosts::None || !config.peer_advertise) return false;
  if (os::fits_host(own, config.peer_advertise->host)) return true;
  if (peers.always_compares_hosts) {
    return fail(Code::Invalid,
                fmt::format("the other members would reject {}, because it is not valid for {}: add that host to the "
                            "certificate, or list the names of the members in --peer-cert-allowed-cn",
                            peers.files.certificate, config.peer_advertise->host));
  }
  log.warn(
      "any server with a certificate of the authority can act as a member: hosts are not compared, because the "
      "certificate of this member is not valid for {}",
      config.peer_advertise->host);
  return false;
}

// Listens through one network, and connects through another.
class SplitNetwork final : public env::Network {
 public:
  SplitNetwork(env::Network* listening, env::Network& connecting) : listening_(listening), connecting_(connecting) {}

  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address, AcceptTargets targets) override {
    return listening_->listen(address, std::move(targets));
  }
  void connect(env::Loop& loop, const env::Address& address, Duration timeout, ConnectDone done) override {
    connecting_.connect(loop, address, timeout, std::move(done));
  }

 private:
  env::Network* listening_;
  env::Network& connecting_;
};

}  // namespace

std::optional<std::string> warning_of_open_peer_port(const config::Config& config) {
  if (!config.peer_listen || config.authenticates_peers() || !config.tls.demands_certificates()) return std::nullopt;
  return fmt::format(
      "clients need certificates, but the peer port {} gives access to all data without any: demand certificates "
      "between members, or set WITAN_CLUSTER_KEY_FILE or WITAN_PEER_LISTEN=off",
      config.peer_listen->text());
}

class SecureNetworks::Port final : public env::Network {
 public:
  Port(const SecureNetworks& owner, ClientPort port) : owner_(owner), port_(port) {}

  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address, AcceptTargets targets) override {
    env::Network& plain = *owner_.plain_clients_;
    // The length at the beginning of a DNS query may look like TLS.
    if (port_ == ClientPort::Dns) return plain.listen(address, std::move(targets));
    const config::ServerTls* const tls = owner_.config_.tls.of(port_, address);
    if (tls == nullptr) {
      const std::string name = fmt::format("the {} port", name_of_port(port_));
      return plain.listen(address, os::refusing_tls(std::move(targets), name, owner_.log_));
    }
    const bool is_common = tls == &owner_.config_.tls.clients;
    os::TlsPolicy policy = policy_of_port(port_, owner_.config_.tls, *tls, owner_.log_);
    policy.accepts_plain |= std::ranges::count(owner_.config_.tls.mixed_addresses, address) > 0;
    if (port_ == ClientPort::Etcd && owner_.link_credentials_ != nullptr) {
      policy.linked_servers = owner_.link_credentials_;
      policy.link_preface = api::consul::kInternalPreface;
      policy.client_certificates = std::max(policy.client_certificates, os::ClientCertificates::Optional);
    }
    os::CertificateNetwork secure(plain, is_common ? owner_.common_credentials_ : owner_.port_credentials_.at(port_),
                                  policy);
    auto listener = TRY(secure.listen(address, std::move(targets)));
    owner_.log_.info("the {} port {} uses TLS{}{}", name_of_port(port_), listener->local().text(),
                     tls->clients == os::ClientCertificates::Required ? " with client certificates" : "",
                     policy.accepts_plain ? ", and also serves plain text" : "");
    return listener;
  }
  void connect(env::Loop& loop, const env::Address& address, Duration timeout, ConnectDone done) override {
    owner_.plain_clients_->connect(loop, address, timeout, std::move(done));
  }

 private:
  const SecureNetworks& owner_;
  const ClientPort port_;
};

Result<std::unique_ptr<SecureNetworks>> SecureNetworks::open(const config::Config& config, LogSink& log) {
  auto networks = std::make_unique<SecureNetworks>(config, log);
  for (const os::SelfSigned& wanted : config.tls.self_signed) TRY(os::ensure_self_signed(wanted));
  TRY(networks->load_client_certificates());
  TRY(networks->load_link_certificates());
  TRY(networks->open_members());
  networks->watcher_.emplace(std::move(networks->watched_), networks->log_);
  return networks;
}

SecureNetworks::SecureNetworks(const config::Config& config, LogSink& log)
    : config_(config), log_(&log, "tls"), plain_members_(keep(std::make_unique<os::Network>(network_options(log, 2)))),
      plain_clients_(keep(std::make_unique<os::Network>(network_options(log, 1)))), members_(plain_members_) {
  for (const ClientPort port :
       {ClientPort::Etcd, ClientPort::ZooKeeper, ClientPort::AdminServer, ClientPort::Consul, ClientPort::Dns}) {
    ports_[port] = keep(std::make_unique<Port>(*this, port));
  }
  if (config.tls.second_zookeeper) {
    env::Network*& zookeeper = ports_[ClientPort::ZooKeeper];
    zookeeper = keep(std::make_unique<SeveralAddresses>(*zookeeper, std::vector{*config.tls.second_zookeeper}));
  }
}

SecureNetworks::~SecureNetworks() {
  while (!networks_.empty()) networks_.pop_back();
}

env::Network* SecureNetworks::keep(std::unique_ptr<env::Network> network) {
  return networks_.emplace_back(std::move(network)).get();
}

Result<> SecureNetworks::load_client_certificates() {
  const config::TlsConfig& tls = config_.tls;
  if (!tls.clients.files.certificate.empty()) {
    common_credentials_ = TRY(os::TlsCredentials::load(tls.clients.files, os::TlsUse::Server));
    watched_.push_back({"clients", common_credentials_});
    secure_datacenters_ = keep(
        std::make_unique<os::CertificateNetwork>(*plain_members_, common_credentials_, os::TlsPolicy{.log = log_}));
  }
  for (const config::SecureAddress& secure : tls.addresses) {
    std::shared_ptr<os::TlsCredentials>& credentials = port_credentials_[secure.port];
    if (credentials != nullptr) continue;
    credentials = TRY(os::TlsCredentials::load(secure.tls.files, os::TlsUse::Server));
    watched_.push_back({std::string(name_of_port(secure.port)), credentials});
  }
  return {};
}

// A link presents the certificate of the client ports, but trusts only the authorities of --link-ca-file.
Result<> SecureNetworks::load_link_certificates() {
  if (config_.federation.link_ca_file.empty()) return {};
  os::CertificateFiles files = config_.tls.clients.files;
  files.authorities = config_.federation.link_ca_file;
  files.authorities_text.clear();
  link_credentials_ = TRY(os::TlsCredentials::load(std::move(files), os::TlsUse::Server));
  watched_.push_back({"links", link_credentials_});
  os::TlsPolicy policy{
      .trust_advice =
          "add the authority of this datacenter (`witan cluster trust`) to the --link-ca-file of the other one",
      .log = log_};
  secure_datacenters_ =
      keep(std::make_unique<os::CertificateNetwork>(*plain_members_, link_credentials_, std::move(policy)));
  return {};
}

Result<> SecureNetworks::open_members() {
  const config::PeerTls& peers = config_.tls.peers;
  if (config_.tls.upstream || peers.is_guest()) {
    const auto credentials =
        TRY(os::TlsCredentials::load(config_.tls.upstream.value_or(peers.files), os::TlsUse::Client));
    const os::TlsPolicy policy = config_.tls.upstream ? os::TlsPolicy{.log = log_} : policy_of_peers(peers, log_);
    watched_.push_back({"members", credentials});
    members_ = keep(std::make_unique<os::CertificateNetwork>(*plain_members_, credentials, policy));
    return {};
  }
  if (config_.client_agent ? !config_.client_agent->peer_ports : !config_.peer_listen) return {};
  std::vector<os::ClusterKey> keys;
  if (!config_.cluster_key_file.empty() && config_.tls.peers.is_required()) {
    log_.warn("the cluster key is not used, because members need certificates (--peer-tls-mode)");
  } else if (config_.has_cluster_key()) {
    keys =
        TRY(config_.cluster_key_file.empty() ? os::parse_cluster_keys(config_.cluster_key)
                                             : os::read_cluster_keys(config_.cluster_key_file, log_.named("server")));
    if (config_.cluster.file && !config_.cluster_key_file.empty() && !config_.cluster_key.empty()) {
      const std::vector<os::ClusterKey> more = TRY(os::parse_cluster_keys(config_.cluster_key));
      keys.insert(keys.end(), more.begin(), more.end());
    }
    members_ = keep(secured(*plain_members_, keys, log_.named("peers")));
  }
  if (const auto warning = warning_of_open_peer_port(config_)) log_.warn("{}", *warning);
  // A cluster key encrypts, too, and certificates that prove nothing would bypass it.
  const bool has_only_key = peers.proof == config::PeerProof::None && !keys.empty();
  if (peers.is_on() && !has_only_key) members_ = TRY(secure_peers(std::move(keys), *members_));
  const std::vector<env::Address>& more = config_.etcd.more_peer_listen;
  if (!more.empty()) members_ = keep(std::make_unique<SeveralAddresses>(*members_, more));
  return {};
}

Result<env::Network*> SecureNetworks::secure_peers(std::vector<os::ClusterKey> keys, env::Network& old_way) {
  const config::PeerTls& peers = config_.tls.peers;
  os::TlsPolicy policy = policy_of_peers(peers, log_);
  policy.accepts_plain = peers.mode != config::PeerTlsMode::Require && keys.empty();
  const auto credentials = TRY(os::TlsCredentials::load(peers.files, os::TlsUse::Server, std::move(keys)));
  watched_.push_back({"members", credentials});
  const env::PeerInfo own = os::own_names(*credentials);
  policy.only_common_name = compares_only_common_names(peers, own, log_);
  // As in Consul, the rights of an agent are those of its token.
  if (!peers.member_name.empty()) policy.names_users = config_.tls.client_cert_auth.value_or(false);
  if (!peers.member_name.empty() && peers.mode != config::PeerTlsMode::Allow) {
    os::TlsPolicy foreign = policy;
    foreign.server_name.clear();
    foreign.is_server_name = [domain = '.' + config_.consul.options.dns.domain](std::string_view name) {
      return name.starts_with("server.") && name.ends_with(domain);
    };
    wan_ = keep(std::make_unique<os::CertificateNetwork>(*plain_members_, credentials, std::move(foreign)));
  }
  env::Network* secure = keep(std::make_unique<os::CertificateNetwork>(*plain_members_, credentials, policy));
  if (!peers.outgoing_certificate.empty()) {
    const auto outgoing = TRY(os::TlsCredentials::load(peers.outgoing_files(), os::TlsUse::Client));
    watched_.push_back({"members-outgoing", outgoing});
    env::Network* const connecting = keep(std::make_unique<os::CertificateNetwork>(*plain_members_, outgoing, policy));
    secure = keep(std::make_unique<SplitNetwork>(secure, *connecting));
  }
  const bool needs_hosts = TRY(compares_hosts(config_, own, log_));
  if (needs_hosts) return keep(os::comparing_hosts(*secure, peers.compared_hosts, log_.named("peers")));
  return peers.mode == config::PeerTlsMode::Allow ? keep(std::make_unique<SplitNetwork>(secure, old_way)) : secure;
}

}  // namespace witan::server
