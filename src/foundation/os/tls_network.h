// TlsNetwork: an env::Network whose connections are encrypted, and authenticated with a cluster key.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "foundation/base/log.h"
#include "foundation/env/network.h"
#include "foundation/os/cluster_key.h"

namespace witan::os {

class TlsContext;

struct TlsOptions {
  Duration handshake = seconds(3);  // of accepted connections; connect() has a timeout of its own
  size_t max_handshakes = 64;       // accepted connections that have not yet proven that they know a key
  std::string answer_to_plain;      // sent to a client that connects without TLS
  Logger log;
};

// Wraps the connections of `below` in TLS (tls_stream.h). Callers get a connection only after its other end has proven
// that it knows one of the keys. connect() offers the first key, and the next one if the other end does not know it, so
// that keys can be changed one member at a time.
//
// A TlsNetwork must outlive its listeners, connections and connection attempts, and `below` must outlive the
// TlsNetwork. A listener serves one loop, and is destroyed on that loop's thread or after that thread has ended.
class TlsNetwork final : public env::Network {
 public:
  // Requires: at least one key.
  TlsNetwork(env::Network& below, std::vector<ClusterKey> keys, TlsOptions options);
  ~TlsNetwork() override;
  TlsNetwork(const TlsNetwork&) = delete;
  TlsNetwork& operator=(const TlsNetwork&) = delete;

  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                std::vector<env::AcceptTarget> targets) override;
  void connect(env::Loop& loop, const env::Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<env::Connection>>)> done) override;

 private:
  env::Network& below_;
  const TlsOptions options_;
  const std::unique_ptr<const TlsContext> context_;
};

}  // namespace witan::os
