// ConsulTls: the settings for TLS in Consul's configuration.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "foundation/wire/json.h"
#include "program/settings/config.h"

namespace witan::config {

struct AgentSettings;

// One block of `tls`. An empty or missing value falls back to `defaults`.
struct ConsulTlsBlock {
  std::string ca_file;
  std::string ca_path;
  std::string cert_file;
  std::string key_file;
  std::string min_version;
  std::string cipher_suites;
  std::optional<bool> verify_incoming;
  std::optional<bool> verify_outgoing;
  std::optional<bool> verify_server_hostname;
};

struct ConsulTls {
  ConsulTlsBlock defaults;  // also the older keys of the top level
  ConsulTlsBlock https;
  ConsulTlsBlock internal_rpc;
  std::string https_addr;            // empty: client_addr
  uint16_t https_port = 0;           // 0: off
  bool auto_encrypt = false;         // of a client agent
  bool allows_auto_encrypt = false;  // of a server
  std::vector<std::string> auto_hosts = {"localhost", "127.0.0.1", "::1"};

  // Merges the keys of a file or flag.
  void merge(const wire::Json& root);
};

// Adds the addresses of HTTPS and the certificates of members to `config`, whose other ports are set. If HTTPS demands
// client certificates, the ports for HTTP and DNS stay open only if the operator has named them. Errors: Invalid.
Result<> apply_consul_tls(Config& config, AgentSettings& agent, const std::vector<env::Address>& https,
                          const std::function<std::optional<std::string>(const std::string&)>& environment);

}  // namespace witan::config
