// Dialer: makes the connections of one upstream, on trunks where the other proxy has them.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "services/proxy/context.h"
#include "services/proxy/trunk.h"

namespace witan::proxy {

class Dialer {
 public:
  // `context` must outlive the dialer. `timeout` applies to a handshake, and again to the opening of a stream.
  Dialer(Context& context, Duration timeout) : context_(context), timeout_(timeout) {}

  // `done` runs later, unless the dialer has ended, and must start or destroy the connection. The caller checks the
  // identity of the other end.
  void connect(const env::Address& address, Trunk::Connected done);
  // Applies to later connections.
  void set_timeout(Duration timeout) { timeout_ = timeout; }

 private:
  struct Peer {
    std::map<uint64_t, Trunk> trunks;
    std::vector<Trunk::Connected> waiting;  // not empty while a handshake is in progress
    uint64_t fresh_trunk = 0;  // set while the connections that have waited for this trunk open their streams
    Instant lacks_trunks_until;
  };

  void on_connected(const env::Address& address, Result<std::unique_ptr<env::Connection>> made);
  void forget_idle_peers();

  Context& context_;
  Duration timeout_;
  std::map<std::string, Peer> peers_;  // by address
  uint64_t last_trunk_ = 0;
  std::string trust_domain_;         // at the last connect()
  uint64_t last_foreign_trunk_ = 0;  // this trunk and all earlier ones belong to another trust domain
  Guard guard_;
};

}  // namespace witan::proxy
