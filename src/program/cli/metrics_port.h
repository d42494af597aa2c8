// MetricsPort: serves /metrics without TLS, for a command that runs for long.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "core/serving/http_server.h"
#include "foundation/base/function.h"
#include "foundation/env/metrics.h"
#include "foundation/env/network.h"

namespace witan::cli {

// Belongs to `loop`.
class MetricsPort final : private api::HttpHandler {
 public:
  MetricsPort(env::Loop& loop, Function<void(env::MetricPage&)> measure)
      : loop_(loop), measure_(std::move(measure)), http_(loop, *this, {}) {}

  // Errors: those of parse_address() and of listen().
  Result<> open(env::Network& network, const std::string& address);

 private:
  void on_request(api::HttpKey key, const wire::Http1Request& request) override;

  env::Loop& loop_;
  Function<void(env::MetricPage&)> measure_;
  api::HttpServer http_;
  std::unique_ptr<env::Listener> listener_;
};

}  // namespace witan::cli
