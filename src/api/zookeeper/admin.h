// AdminServer: ZooKeeper's HTTP interface for operators. It serves the data of the four-letter words as JSON.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "api/zookeeper/operators.h"
#include "core/serving/http_server.h"
#include "foundation/base/guard.h"
#include "foundation/env/network.h"

namespace witan::api::zookeeper {

struct AdminOptions {
  std::string command_url = "/commands";  // admin.commandURL
  Duration idle = seconds(30);            // a connection without a request is closed after this (admin.idleTimeout)
  size_t max_connections = 100;           // further ones are closed at once
};

// Serves GET and HEAD of /commands and /commands/<name>. All calls are made on the thread of `loop`; `loop` and
// `operators` outlive the server.
class AdminServer final : private HttpHandler {
 public:
  AdminServer(env::Loop& loop, Operators& operators, const AdminOptions& options, const Logger& log = {});

  void accept(std::unique_ptr<env::Connection> connection) { http_.accept(std::move(connection)); }
  // Closes all connections and refuses new ones.
  void stop() { http_.close_all(); }
  size_t connections() const { return http_.connections(); }

 private:
  void on_request(HttpKey key, const wire::Http1Request& request) override;
  HttpResponse on_malformed(unsigned status) override;
  void run(HttpKey key, std::string_view name);

  Operators& operators_;
  const AdminOptions options_;
  HttpServer http_;
  Guard guard_;
};

}  // namespace witan::api::zookeeper
