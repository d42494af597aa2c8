// ZookeeperClient: a client with one session. When a connection breaks, it continues the session on another member, as
// ZooKeeper's client libraries do. All requests, replies and events are recorded.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/network.h"
#include "simulation/sim/history.h"
#include "simulation/sim/member.h"
#include "simulation/sim/system.h"
#include "simulation/verify/session.h"

namespace witan::sim {

class ZookeeperClient final : private env::ConnectionHandler {
 public:
  // `loop` and `history` must outlive the client.
  ZookeeperClient(Context context, MachineId machine, Loop& loop, History& history, std::string name, Rng rng);
  ~ZookeeperClient() override;
  ZookeeperClient(const ZookeeperClient&) = delete;
  ZookeeperClient& operator=(const ZookeeperClient&) = delete;

  // Sets the members for the next connection.
  void set_endpoints(std::vector<env::Address> endpoints) { endpoints_ = std::move(endpoints); }
  // From now on the client tries the members in turn, each for its share of the session's timeout, as Java's client
  // does. Otherwise it draws a member for each connection.
  void take_turns() { turns_ = 0; }

  // Begins a session. Requires that there is none. `opened` runs when the first handshake is answered.
  void begin(Duration timeout, Function<void()> opened);
  // Sets a callback that runs once when the client learns that its session has ended, whatever the cause. There is no
  // session then.
  void on_over(Function<void()> told) { over_ = std::move(told); }
  void on_event(Function<void(const verify::ZnodeEvent&)> told) { event_ = std::move(told); }
  // True if the session exists and is connected.
  bool connected() const { return stage_ == Stage::Open; }
  bool has_session() const { return session_ != nullptr; }
  int64_t id() const { return session_ == nullptr ? 0 : session_->id; }
  const verify::SessionHistory& session() const { return *session_; }

  // Sends a request. `done` runs once, on the loop, unless the session is abandoned before. `done` gets null if the
  // outcome is unknown; without a connection that happens at once.
  using Done = Function<void(const verify::ZnodeReply*)>;
  void ask(verify::ZnodeRequest request, Done done);
  // Closes the session.
  void close(Task done);
  // Stops using the session without closing it. Callbacks of open requests are not called.
  void abandon();
  // Closes the connection and continues the session on a randomly drawn member.
  void reconnect();
  // Until this instant the session certainly exists, whatever the drift of the members' clocks.
  Instant surely_until() const;
  MachineId server() const { return server_; }
  MachineId machine() const { return machine_; }

 private:
  enum class Stage : uint8_t { Idle, Connecting, Greeting, Open };
  struct Waiting {
    size_t request = 0;  // position in the requests of this connection
    int32_t xid = 0;
    Done done;
  };

  void connect();
  void connected(Result<std::unique_ptr<env::Connection>> connection);
  void greeted(std::string_view packet);
  void set_watches();
  void send(verify::ZnodeRequest request, Done done);
  void on_bytes(std::string_view bytes) override;
  void on_closed(std::string_view reason) override;
  void on_packet(std::string_view packet);
  void on_reply(std::string_view packet);
  void note_watch(const verify::ZnodeRequest& request, const verify::ZnodeReply& reply);
  void note_event(const verify::ZnodeEvent& event);
  // Fails all open requests. Then reconnects or, with `over`, ends the session.
  void break_off(bool over);
  void tick();
  // The time without received data after which the client leaves its member.
  Duration patience() const;
  void write(std::string bytes);
  verify::SessionConnection& here() { return session_->connections.back(); }
  Instant now() const { return context_.scheduler.now(); }

  Context context_;
  Loop& loop_;
  History& history_;
  const MachineId machine_;
  const std::string name_;
  Rng rng_;
  std::unique_ptr<env::Network> network_;
  std::vector<env::Address> endpoints_;
  std::optional<size_t> turns_;  // the connections since take_turns()
  Guard guard_;

  verify::SessionHistory* session_ = nullptr;  // an element of history_.sessions, whose address is stable
  uint64_t sessions_ = 0;
  std::string password_;
  // last_zxid_ is the highest zxid of any reply or event, and is sent in the handshake. last_answer_zxid_ is sent in
  // SetWatches and counts replies only, because an event may be followed by more events with the same zxid.
  int64_t last_zxid_ = 0;
  int64_t last_answer_zxid_ = 0;
  Instant promised_{0};  // when the last request that extended the session was sent
  verify::Rewatch watches_;
  Function<void()> opened_;
  Function<void()> over_;
  Function<void(const verify::ZnodeEvent&)> event_;

  Stage stage_ = Stage::Idle;
  uint64_t attempt_ = 0;  // number of the connection; callbacks of earlier ones are ignored
  MachineId server_ = 0;
  std::unique_ptr<env::Connection> connection_;
  std::string received_;
  std::deque<Waiting> waiting_;
  int32_t last_xid_ = 0;
  Instant last_heard_{0};  // last_heard_ and last_sent_ are in the time of the loop's clock
  Instant last_sent_{0};
};

}  // namespace witan::sim
