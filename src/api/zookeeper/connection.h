// Connection: one ZooKeeper client connection. Owns the socket, opens the session, and starts the requests in order.
// Requests runs them, and ReplyStream orders the replies and events.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "api/zookeeper/authentication.h"
#include "api/zookeeper/handshake.h"
#include "api/zookeeper/reply_stream.h"
#include "api/zookeeper/requests.h"
#include "api/zookeeper/server_context.h"
#include "api/zookeeper/statistics.h"
#include "api/zookeeper/watches.h"
#include "core/serving/input_reservation.h"
#include "foundation/base/guard.h"
#include "foundation/env/network.h"
#include "foundation/env/timer.h"
#include "foundation/wire/zookeeper_frames.h"

namespace witan::api::zookeeper {

class Connection final : private env::ConnectionHandler, private MemoryHolder {
 public:
  Connection(ServerContext& context, uint32_t id, std::unique_ptr<env::Connection> socket);
  // Removes the connection's watches. The session continues.
  ~Connection() override;
  void start();

  // Writes the encoded output to the socket, and starts requests that had to wait.
  void flush();
  // Closes the connection after the encoded output is sent. Requests without an answer get none. `reason` is a literal.
  void close(std::string_view reason);

  // ---- notifications
  // `packet` is an encoded notification.
  void on_event(const WatchEvent& event, std::string_view packet);
  void on_ping_confirmed(uint64_t request) { replies_.reply_stateless(request, {}); }
  // The session has ended, or was attached to another connection.
  void on_session(uint64_t generation);
  void on_gap();
  void on_access();
  // During a trial of access control, notes the rights that the client lacks for its watches and ephemeral znodes.
  void try_out();

  const std::string& address() const { return authentication_.identities().address(); }
  store::LeaseId session() const { return session_.id; }
  bool is_read_only() const { return session_.read_only; }
  // True if the connection has a session that is not read-only, or is opening one.
  bool needs_cluster() const { return stage_ == Stage::Opening || (stage_ == Stage::Open && !session_.read_only); }
  // Returns false if `silence` is more than half of the session timeout, because the client needs the other half to
  // find another member.
  bool can_wait(Duration silence) const { return 2 * silence <= milliseconds(session_.timeout_ms); }
  // Bytes of replies and events that the client has not received yet.
  size_t unsent() const { return replies_.unsent(); }
  ConnectionStatistics statistics() const;
  void reset_statistics();

 private:
  // Like close(), with a line in the log.
  void refuse_packet(std::string_view reason);

  enum class Stage : uint8_t {
    Fresh,    // before the connect request
    Word,     // after a four-letter word; further input is ignored
    Opening,  // the session is being opened or attached
    Open,
    Closing,
  };

  // env::ConnectionHandler
  void on_bytes(std::string_view bytes) override;
  void on_drained() override { flush(); }
  bool on_input_ended() override;
  void on_closed(std::string_view reason) override;
  // MemoryHolder
  Buffers buffers() const override;
  void evict(std::string_view reason) override { on_closed(reason); }

  // ---- the handshake
  void on_word(std::string_view word);
  void on_connect(std::string_view packet);
  void on_session_outcome(const node::Outcome& outcome);
  // Ends a session that was just attached, and then tells its client.
  void expire(const Session& session);
  void open(const Session& session);
  void refuse_session();
  void announce_login();

  // ---- requests in order
  void on_packet(std::string_view packet);
  bool may_begin() const { return stage_ == Stage::Open && replies_.has_room(); }
  void begin_waiting();
  bool is_idle() const;
  void update_reading();
  // Asks for the memory of an incomplete large packet.
  void reserve_packet();
  // Renews the session as long as the member keeps the connection from reading the pings of the client.
  void renew_while_paused();

  void arm_timer(Instant when);
  void on_timer();

  ServerContext& context_;
  const uint32_t id_;
  const std::unique_ptr<env::Connection> socket_;
  wire::ZookeeperFramer framer_;
  ConnectionStatistics statistics_;
  Authentication authentication_;
  MemoryAccount account_{context_.accounts, *this, *socket_};
  InputReservation packet_memory_;
  ReplyStream replies_;
  Session session_;
  std::unique_ptr<Requests> requests_;  // set while stage_ is Open
  std::vector<std::string> waiting_;    // requests that cannot start yet, oldest first

  size_t waiting_bytes_ = 0;
  env::Timer renewal_{context_.loop};
  bool is_renewal_due_ = false;  // renewal_ runs
  Stage stage_ = Stage::Fresh;
  bool gone_ = false;            // the socket is closed
  bool flushed_ = false;         // close_after_flush() was called on the socket
  bool input_ended_ = false;     // the client has shut down its sending side
  bool paused_ = false;          // reading is paused
  bool with_read_only_ = false;  // the client's connect request had the read-only byte
  bool is_new_session_ = false;
  bool saw_lost_state_ = false;  // the zxid of the connect request is a skipped revision (core B5)
  std::string announced_subject_;
  bool has_secret_password_ = false;  // see has_secret_password()
  env::TimerId timer_ = 0;
  Guard guard_;
};

}  // namespace witan::api::zookeeper
