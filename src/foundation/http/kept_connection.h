// KeptConnection: the connection of a ConsulClient between two requests. Only one thread may use it at a time.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "foundation/http/exchange.h"
#include "foundation/os/loop.h"
#include "foundation/os/network.h"

namespace witan::http {

class KeptConnection {
 public:
  // Returns null unless the last answer came from `server`, and the server has not closed the connection since.
  std::unique_ptr<Connection> take(const std::string& server) {
    if (connection_ == nullptr) return nullptr;
    loop.stop();
    loop.run();  // reads what has arrived
    std::unique_ptr<Connection> taken = std::move(connection_);
    return server == server_ && taken->is_reusable() ? std::move(taken) : nullptr;
  }
  void keep(std::string server, std::unique_ptr<Connection> connection) {
    server_ = std::move(server);
    connection_ = std::move(connection);
  }

  os::Network network{{.drops_undelivered = true}};
  os::Loop loop{"consul"};

 private:
  std::string server_;
  std::unique_ptr<Connection> connection_;
};

}  // namespace witan::http
