// The flags of etcd for TLS.
#pragma once

#include "program/settings/etcd/flags.h"

namespace witan::config {

// As in etcd, the scheme of a URL selects TLS, and certificates alone do not.
struct EtcdSchemes {
  bool secure_clients = false;
  bool plain_clients = false;
  bool secure_peers = false;
};

// Requires that the data directory and the ports of `config` are set. Errors name the flag.
Result<> apply_etcd_tls(Config& config, const EtcdFlags& flags, EtcdSchemes schemes);

}  // namespace witan::config
