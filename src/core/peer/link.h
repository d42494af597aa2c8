// Link: sends and receives frames on a connection, and detects a dead connection by pings.
#pragma once

#include <memory>
#include <string_view>

#include "core/peer/context.h"
#include "core/peer/frame.h"
#include "foundation/base/chain.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"

namespace witan::peer {

class Link final : public Disposable, private env::ConnectionHandler {
 public:
  class Owner {
   public:
    // Called for each frame except Ping and Pong.
    virtual void on_frame(const Frame& frame) = 0;
    // The connection has closed or received invalid data. There are no further calls. Not called after detach().
    virtual void on_lost(std::string_view why) = 0;

   protected:
    ~Owner() = default;
  };

  // The Caller has opened the connection and sends the pings.
  enum class Side : uint8_t { Caller, Callee };

  // Accepts frames of at most kMaxGreetingBytes until welcome() is called.
  Link(Context& context, std::unique_ptr<env::Connection> connection, Side side, Owner& owner);

  void start();
  void set_owner(Owner& owner) { owner_ = &owner; }
  // Called after the handshake. `peer` is the member at the other end.
  void welcome(MemberId peer) {
    peer_ = peer;
    reader_.set_max(context_.options.max_frame_bytes);
  }
  // Measures round trips by pings from now on. Requires: Side::Caller.
  void measure_round_trips() { measures_round_trips_ = true; }

  void send(Chain&& frame);
  size_t unsent() const { return connection_->unsent(); }
  // Must be called regularly: sends pings, and closes the connection after the idle timeout.
  void check(Instant now);
  void detach() override { state_ = State::Closed; }
  // Closes the connection after sending all unsent data. The owner gets no more frames, but on_lost().
  void close_after_flush();
  bool open() const { return state_ == State::Open; }

  const std::string& remote() const { return connection_->peer().remote; }

 private:
  void on_bytes(std::string_view bytes) override;
  void on_closed(std::string_view reason) override;
  void on_pong(std::string_view payload);
  void report_lost(std::string_view why);

  Context& context_;
  std::unique_ptr<env::Connection> connection_;
  Owner* owner_;
  const Side side_;
  MemberId peer_;  // kNoMember before welcome(), and if the caller is a joining member
  bool measures_round_trips_ = false;
  FrameReader reader_{kMaxGreetingBytes};
  enum class State : uint8_t { Open, Closing, Closed } state_ = State::Open;
  Instant last_received_;  // when data was last received or acknowledged
  Instant last_ping_;
  uint64_t written_ = 0;          // total bytes written to the connection
  uint64_t sent_at_check_ = 0;    // of them, bytes that were sent at the last check
  bool buffer_was_full_ = false;  // at the last check the system's send buffer was full
};

}  // namespace witan::peer
