#include "config/tls_config.h"

#include <algorithm>

namespace witan::config {

const ServerTls* TlsConfig::of(ClientPort port, const env::Address& address) const {
  for (const SecureAddress& secure : addresses) {
    if (secure.port == port && secure.address == address) return &secure.tls;
  }
  if (port == ClientPort::Etcd && std::ranges::count(plain_addresses, address) > 0) return nullptr;
  const bool is_plain = port == ClientPort::Dns || plain_ports.contains(port) || clients.files.certificate.empty();
  return is_plain ? nullptr : &clients;
}

bool TlsConfig::demands_certificates(ClientPort port, const env::Address& address) const {
  const ServerTls* const tls = of(port, address);
  return tls != nullptr && tls->demands_certificates();
}

bool TlsConfig::demands_certificates() const {
  const auto demands = [](const SecureAddress& secure) { return secure.tls.demands_certificates(); };
  return clients.demands_certificates() || std::ranges::any_of(addresses, demands);
}

bool TlsConfig::is_used() const {
  return !clients.files.certificate.empty() || !addresses.empty() || peers.is_on() || upstream.has_value();
}

}  // namespace witan::config
