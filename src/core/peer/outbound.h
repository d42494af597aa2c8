// Outbound: keeps one connection to one member open and reconnects after it breaks.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "core/peer/attempt.h"
#include "core/peer/codec.h"
#include "core/peer/context.h"
#include "core/peer/link.h"

namespace witan::peer {

class Outbound final : public Disposable, private Link::Owner {
 public:
  // Starts to connect. Requires that `to` is in context.members until stop() is called.
  Outbound(Context& context, MemberId to, Priority priority);
  ~Outbound() override;

  // Disconnects and fails open calls. The handler is not called. The object must then be passed to DeferredDelete.
  void stop();
  // The member's record has changed. Reconnects if the record has another directory UUID, but not for another address.
  void record_changed();
  // The member has reported a new address. Without a connection, this address is tried at once.
  void try_new_address();
  // The member has just connected, so the next attempt is made soon.
  void connect_soon();
  void check(Instant now);

  // Drops the message without a connection or if the queue is full.
  void send(const raft::Message& message);
  void call(Call call, Duration timeout, Function<void(CallResult)> done);

  // When the present connection was established; nullopt without one.
  std::optional<Instant> connected_since() const;
  // True if the connection was lost, and no process listens at the member's last address any more.
  bool is_port_closed() const { return port_closed_; }

 private:
  struct OpenCall {
    Function<void(CallResult)> done;
    env::TimerId timeout = 0;
  };

  void connect();
  void reconnect(size_t first_address);  // an index in Context::addresses_of()
  void warn_about_address(const Hello& hello) const;
  void on_attempted(AttemptResult outcome);
  void on_frame(const Frame& frame) override;
  void on_reply(std::string_view payload);
  void on_message(std::string_view payload);
  void on_no_reply(std::string_view payload);
  void on_lost(std::string_view why) override;
  void retry_later();
  void disconnect();
  void fail_calls(std::string_view why);
  void count_dropped();
  void finish_call(uint64_t id, CallResult result);
  // Calls `done` with the error in a later turn.
  void fail_later(Function<void(CallResult)> done, CallError error);
  bool full(size_t more) const;
  std::string name() const;

  Context& context_;
  const MemberId to_;
  const Priority priority_;
  std::unique_ptr<Attempt> attempt_;  // at most one of attempt_, link_ and retry_ is set
  std::unique_ptr<Link> link_;
  env::TimerId retry_ = 0;
  Duration delay_;
  size_t next_address_ = 0;
  env::Address address_;                    // the address used last
  std::optional<env::Address> reached_at_;  // the address of the last established connection
  bool port_closed_ = false;    // no process listened at reached_at_ in the last attempt since link_ was lost
  std::string directory_uuid_;  // the member's directory UUID from the handshake of link_
  Instant connected_at_;        // when link_ was established
  bool refused_ = false;        // the member refused the last attempt
  uint64_t dropped_ = 0;        // messages dropped since the queue became full
  uint64_t last_call_ = 0;
  std::map<uint64_t, OpenCall> calls_;
  LogThrottle throttle_;
};

}  // namespace witan::peer
