// WaitingProbes: answers probes while a starting server waits. /livez passes, and all others fail with the reason.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/serving/http_server.h"
#include "foundation/base/guard.h"
#include "foundation/env/network.h"

namespace witan::server::founding {

// Kubernetes would otherwise kill a pod that waits for the other pods or for its network.
class WaitingProbes final : private api::HttpHandler {
 public:
  WaitingProbes(env::Loop& loop, Function<std::string()> reason)
      : loop_(loop), reason_(std::move(reason)), http_(loop, *this, {.max_connections = 64, .max_body = 1024}) {}
  ~WaitingProbes() override { http_.close_all(); }

  Result<> listen(env::Network& network, const env::Address& address) {
    std::vector<env::AcceptTarget> targets;
    targets.push_back(
        {&loop_, guard_.wrap([this](std::unique_ptr<env::Connection> one) { http_.accept(std::move(one)); })});
    listeners_.push_back(TRY(network.listen(address, std::move(targets))));
    return {};
  }

 private:
  void on_request(api::HttpKey key, const wire::Http1Request& request) override {
    const bool is_alive = request.target.starts_with("/livez");
    http_.answer(key, {.status = is_alive ? 200U : 503U,
                       .content_type = "text/plain; charset=utf-8",
                       .body = is_alive ? "ok\n" : "waiting: " + reason_() + '\n'});
  }

  env::Loop& loop_;
  Function<std::string()> reason_;
  api::HttpServer http_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
  Guard guard_;
};

}  // namespace witan::server::founding
