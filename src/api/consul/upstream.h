// Upstream: the members, as the registry of a client agent sees them.
#pragma once

#include "api/consul/acl/remote_access.h"
#include "api/consul/connect/leaf_source.h"
#include "api/consul/router.h"
#include "core/serving/http_server.h"

namespace witan::api::consul {

class Upstream {
 public:
  virtual ~Upstream() = default;
  virtual RemoteAccess& access() = 0;
  virtual LeafSource& leaf_source() = 0;
  // Answers a request whose route is not local. `server` outlives the work.
  virtual void forward(HttpServer& server, HttpKey key, const wire::Http1Request& http, const Routed& routed) = 0;
  // As in Queries. Unknown keys are ignored. A write is withdrawn if its client may have left.
  virtual void end_wait(HttpKey key) = 0;
  virtual void end_all_waits() = 0;
  virtual void cancel(HttpKey key) = 0;
  // Calls `done` when the local changes so far are saved and published, or when that takes too long. The error means
  // that they were not saved. `done` may run within this call.
  virtual void after_change(Function<void(Result<>)> done) = 0;
};

}  // namespace witan::api::consul
