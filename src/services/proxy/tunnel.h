// Tunnel: passes the bytes of two connections to each other.
#pragma once

#include <cstddef>
#include <memory>

#include "foundation/base/function.h"
#include "foundation/env/network.h"
#include "foundation/env/timer.h"
#include "services/proxy/traffic.h"

namespace witan::proxy {

// The end of one connection's input closes only the output of the other one. A break of one, and the
// destructor, abort the other one.
class Tunnel {
 public:
  // A connection is not read while the other one has more unsent bytes. Must exceed the network's low-water mark.
  static constexpr size_t kHighWater = size_t{128} << 10;

  // Holds `first`, without reading it. `on_end` runs when both connections have ended, and should destroy the tunnel.
  // `counts` must outlive the tunnel, and takes `first` for the client.
  Tunnel(env::Loop& loop, std::unique_ptr<env::Connection> first, TrafficCounts& counts, Task on_end);
  ~Tunnel();
  Tunnel(const Tunnel&) = delete;
  Tunnel& operator=(const Tunnel&) = delete;

  void start(std::unique_ptr<env::Connection> second);

 private:
  struct Side final : env::ConnectionHandler {
    Side(Tunnel& owner, Side& opposite, uint64_t& counter) : tunnel(owner), other(opposite), bytes_read(counter) {}

    void on_bytes(std::string_view bytes) override;
    void on_drained() override;
    bool on_input_ended() override;
    void on_closed(std::string_view reason) override;

    Tunnel& tunnel;
    Side& other;
    uint64_t& bytes_read;
    std::unique_ptr<env::Connection> connection;
    bool input_ended = false;
    bool closed = false;
  };

  void end_when_sent(const Side& side, Duration waited);

  TrafficCounts& counts_;
  Side first_{*this, second_, counts_.bytes_from_client};
  Side second_{*this, first_, counts_.bytes_to_client};
  Task on_end_;
  env::Timer timer_;
};

}  // namespace witan::proxy
