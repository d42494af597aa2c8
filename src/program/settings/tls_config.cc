#include "program/settings/tls_config.h"

#include <algorithm>

#include <absl/strings/str_split.h>

#include "foundation/os/cipher_suites.h"
#include "program/settings/values.h"

namespace witan::config {

std::string known_ciphers_of(std::string_view names) {
  if (names.empty()) return {};
  std::string list;
  for (const std::string& name : std::vector<std::string>(absl::StrSplit(std::string(names), ','))) {
    const std::string known = os::cipher_list_of({std::string(trimmed(name))}).value_or("");
    if (!known.empty()) list.append(list.empty() ? "" : ":").append(known);
  }
  return list.empty() ? "!ALL" : list;  // no suite of TLS 1.2
}

os::CertificateFiles PeerTls::outgoing_files() const {
  os::CertificateFiles out = files;
  out.certificate = outgoing_certificate;
  out.key = outgoing_key;
  return out;
}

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
  return tls != nullptr && tls->demands_certificates() && std::ranges::count(mixed_addresses, address) == 0;
}

bool TlsConfig::demands_certificates() const {
  const auto demands = [](const SecureAddress& secure) { return secure.tls.demands_certificates(); };
  return clients.demands_certificates() || std::ranges::any_of(addresses, demands);
}

bool TlsConfig::is_used() const {
  return !clients.files.certificate.empty() || !addresses.empty() || peers.is_on() || peers.is_guest() ||
         upstream.has_value();
}

}  // namespace witan::config
