// WatchRunner: runs the `watches` of a member or of a client agent.
#pragma once

#include <memory>
#include <vector>

#include "foundation/base/log.h"
#include "foundation/env/address.h"
#include "foundation/os/tls_client.h"
#include "services/watches/watch.h"

namespace witan::watches {

// Each watch has a thread. Its handler runs once at the start and then after each change, one call at a time. A query
// that fails is repeated; a handler that fails is logged. An event watch skips the events from before its start.
class WatchRunner {
 public:
  // `http` is an address of Consul's HTTP API of this process. It need not be open yet.
  WatchRunner(env::Address http, Logger log, os::TlsClient tls = {});
  // Ends all handlers: SIGTERM, and SIGKILL after half a second.
  ~WatchRunner();
  WatchRunner(const WatchRunner&) = delete;
  WatchRunner& operator=(const WatchRunner&) = delete;

  // Replaces the watches. An unchanged watch continues without a call of its handler. Does not wait for the handlers
  // that it ends. Only one thread may call it.
  void set(std::vector<Watch> watches);

 private:
  struct Running;

  const env::Address http_;
  const Logger log_;
  const os::TlsClient tls_;
  std::vector<std::unique_ptr<Running>> running_;
  std::vector<std::unique_ptr<Running>> ending_;  // were asked to stop
};

}  // namespace witan::watches
