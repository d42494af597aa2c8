// Answers plain HTTP requests on the port of the etcd API, over HTTP/1 and HTTP/2: health checks for probes, the
// version, and metrics for Prometheus. Paths, statuses and texts are etcd's.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/etcd/call.h"
#include "foundation/wire/grpc_server.h"

namespace witan::api::etcd {

class Service;

// A request target such as "/health?exclude=NOSPACE&serializable=true", split and decoded.
struct HttpTarget {
  std::string path;
  std::vector<std::pair<std::string, std::string>> query;

  bool has(std::string_view name) const;
  // Whether one of the values of `name` is `value`.
  bool has(std::string_view name, std::string_view value) const;
};
HttpTarget parse_target(std::string_view target);

// Answers the request after this call has returned, through Transport::answer().
void serve_http(Service& service, CallKey call, const wire::PlainRequest& request);

}  // namespace witan::api::etcd
