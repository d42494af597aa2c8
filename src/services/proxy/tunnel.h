// Tunnel: passes the bytes of two connections to each other.
#pragma once

#include <cstddef>
#include <memory>

#include "foundation/base/function.h"
#include "foundation/env/network.h"
#include "foundation/env/timer.h"

namespace witan::proxy {

// The end of one connection's input closes only the output of the other one. A break of one, and the
// destructor, abort the other one.
class Tunnel {
 public:
  // A connection is not read while the other one has more unsent bytes. Must exceed the network's low-water mark.
  static constexpr size_t kHighWater = size_t{128} << 10;

  // Holds `first`, without reading it. `on_end` runs when both connections have ended, and should destroy the tunnel.
  Tunnel(env::Loop& loop, std::unique_ptr<env::Connection> first, Task on_end);
  void start(std::unique_ptr<env::Connection> second);

 private:
  struct Side final : env::ConnectionHandler {
    Side(Tunnel& owner, Side& opposite) : tunnel(owner), other(opposite) {}

    void on_bytes(std::string_view bytes) override;
    void on_drained() override;
    bool on_input_ended() override;
    void on_closed(std::string_view reason) override;

    Tunnel& tunnel;
    Side& other;
    std::unique_ptr<env::Connection> connection;
    bool input_ended = false;
    bool closed = false;
  };

  void end_when_sent(const Side& side, Duration waited);

  Side first_{*this, second_};
  Side second_{*this, first_};
  Task on_end_;
  env::Timer timer_;
};

}  // namespace witan::proxy
