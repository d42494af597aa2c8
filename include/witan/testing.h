// Server: a server of its own for tests of programs that use this library.
//
//   witan::testing::Server server;
//   witan::Client client(server.endpoint());
//   server.cut_off();  // what does the program do now?
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "witan/export.h"

namespace witan {

namespace library {
class ServerProcess;
}

namespace testing {

struct ServerOptions {
  bool secured = false;  // TLS and access control, as after `witan init`; clients connect with a context
};

// All functions may be called from any thread.
class WITAN_API Server {
 public:
  // Runs `witan serve` on free ports of 127.0.0.1, with a temporary directory, and waits until it serves clients. The
  // program is the file that the environment variable WITAN_BIN names; without it, `witan` in PATH, or else the
  // `witan` that was installed with this library. Throws std::runtime_error, with the end of the server's log, if the
  // server does not start.
  Server();
  explicit Server(const ServerOptions& options);
  // Kills the server and deletes its directory. If the server has ended by itself, prints the end of its log to stderr.
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // The address for Client. It stays the same after restart().
  std::string endpoint() const;

  // The next two functions return the path of a context, for connect_with_context(). They throw std::runtime_error
  // unless the server is secured.
  std::string admin_context() const;
  // Runs `witan grant NAME FLAGS`, such as grant("shop", {"--write", "/shop/"}). A further call adds rights, or renews
  // or revokes the grant. Also throws if the command fails.
  std::string grant(const std::string& name, const std::vector<std::string>& flags) const;

  // Ends the process without any preparation, as a crash does. Connections are closed, and new ones are refused.
  void kill();
  // Starts the server again with its data, after kill() or instead of it. Throws as the constructor does.
  void restart();

  // Stops the process until resume(), as a very slow machine does. Its connections neither work nor close, and no lease
  // ends meanwhile.
  void pause();
  void resume();

  // Separates the server from its clients until reconnect(), as a broken network does: connections neither work nor
  // close, and new ones get no answer. The server runs, so the leases of the clients end.
  void cut_off();
  void reconnect();

 private:
  std::unique_ptr<library::ServerProcess> process_;
};

}  // namespace testing
}  // namespace witan
