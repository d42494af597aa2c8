// EarlyDns: forwards DNS queries to the recursors while a process waits for its network or its cluster.
//
// The process may be the DNS server of its own machine, and could then not resolve the names of its seeds. Names of the
// catalog get SERVFAIL.
#pragma once

#include <memory>

#include "foundation/base/log.h"
#include "program/settings/config.h"

namespace witan::server {

// Has a thread of its own, because the start of a process blocks for DNS. Does nothing without recursors.
class EarlyDns {
 public:
  // Skips an address that cannot be bound, because the process reports that error when it opens its ports.
  EarlyDns(const config::ConsulConfig& consul, const Logger& log);
  // Frees the ports.
  ~EarlyDns();

 private:
  class Relay;

  std::unique_ptr<Relay> relay_;
};

}  // namespace witan::server
