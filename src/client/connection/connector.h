// Connector: makes the connections of a Channel, and chooses their endpoints.
//
// A connection counts only after the server's first bytes, its greeting. So no request goes to a frozen process, whose
// kernel still accepts connections, or to a member that closes new connections. An attempt that hangs is not ended, but
// raced by an attempt at the next endpoint, because all members may be slow.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/rejections.h"
#include "foundation/base/rng.h"
#include "foundation/env/failed_addresses.h"
#include "foundation/env/network.h"
#include "foundation/wire/grpc_client.h"

namespace witan::client {

// All calls and callbacks run on the loop.
class Connector {
 public:
  enum class Choice : uint8_t {
    Random,  // one attempt at any endpoint
    InTurn,  // round robin, with failed endpoints last; the attempts race
  };

  // Gets one result for each start(), unless drop() comes first. No callback runs inside a call to the connector.
  class Owner : public env::ConnectionHandler {
   public:
    // on_bytes() follows at once, with the greeting. The connection must be destroyed before the next drop().
    virtual void on_connected(std::unique_ptr<env::Connection> connection,
                              std::unique_ptr<wire::GrpcClientConnection> grpc) = 0;
    // `is_final`: TLS fails until a file or a setting changes (Rejections).
    virtual void on_not_connected(const std::string& reason, bool is_final) = 0;
  };

  // `loop`, `network` and `owner` must outlive the connector.
  Connector(env::Loop& loop, env::Network& network, Rng rng, Owner& owner);
  ~Connector();
  Connector(const Connector&) = delete;
  Connector& operator=(const Connector&) = delete;

  void set_endpoints(std::vector<env::Address> endpoints, Choice choice);
  // Replaces the connector's own record of failures. `failures` must outlive the connector.
  void share_failures(env::FailedAddresses& failures) { failures_ = &failures; }
  // Whether the endpoints can lead to another member.
  bool has_choice() const;

  // Begins to connect. Requires: an endpoint, and !is_active().
  void start();
  // True from start() until the failure or drop().
  bool is_active() const { return !attempts_.empty(); }
  // Ends the attempts, or forgets the connection. The member of that connection counts as failed.
  void drop();
  // The member of the connection has served a request, so its earlier failure no longer counts.
  void on_served();

  // The address of the connection, or of the last attempt. Its host is empty before the first one.
  const env::Address& endpoint() const { return endpoint_; }
  // Why the last attempt has failed; empty after a greeting.
  const std::string& problem() const { return problem_; }

 private:
  class Attempt;

  std::deque<size_t> order_of_endpoints();
  void try_next();
  // Starts the next attempt unless `attempt` ends within its head start.
  void give_head_start(Attempt& attempt);
  void on_reached(Attempt& attempt, Result<std::unique_ptr<env::Connection>> connection);
  void on_greeting(Attempt& attempt, std::string_view bytes);
  void on_closed_early(Attempt& attempt, std::string reason);
  // Destroys `attempt`. Notifies the owner if no other attempt is pending.
  void on_failed(Attempt& attempt, std::string reason);
  void note_failure(const Attempt& attempt);

  env::Loop& loop_;
  env::Network& network_;
  Rng rng_;
  Owner& owner_;
  env::FailedAddresses own_failures_;
  env::FailedAddresses* failures_ = &own_failures_;
  std::vector<env::Address> endpoints_;
  Choice choice_ = Choice::Random;
  size_t next_endpoint_ = 0;    // the turn begins at this index, modulo the number of endpoints
  std::deque<size_t> untried_;  // indexes into endpoints_, for the present start()
  std::map<uint64_t, std::unique_ptr<Attempt>> attempts_;  // after a greeting, only the winner
  uint64_t last_attempt_ = 0;
  Attempt* winner_ = nullptr;
  bool has_served_ = false;  // on_served() was called for winner_
  env::Address endpoint_;
  std::string problem_;
  std::string rejection_;  // the last failure of TLS since start()
  Rejections rejections_;
};

}  // namespace witan::client
