#include "services/proxy/tunnel.h"

#include <algorithm>
#include <utility>

namespace witan::proxy {

Tunnel::Tunnel(env::Loop& loop, std::unique_ptr<env::Connection> first, TrafficCounts& counts, Task on_end)
    : counts_(counts), on_end_(std::move(on_end)), timer_(loop) {
  first_.connection = std::move(first);
}

Tunnel::~Tunnel() { second_.connection != nullptr ? --counts_.open : ++counts_.failed_connections; }

void Tunnel::start(std::unique_ptr<env::Connection> second) {
  ++counts_.connections;
  ++counts_.open;
  second_.connection = std::move(second);
  first_.connection->start(first_);
  second_.connection->start(second_);
}

void Tunnel::Side::on_bytes(std::string_view bytes) {
  if (other.closed) return;
  bytes_read += bytes.size();
  other.connection->write(Chain(bytes));
  if (other.connection->unsent() > kHighWater) connection->pause_reading(true);
}

void Tunnel::Side::on_drained() {
  if (!other.closed) other.connection->pause_reading(false);
}

bool Tunnel::Side::on_input_ended() {
  input_ended = true;
  if (other.closed) return true;
  other.input_ended ? other.connection->close_after_flush() : other.connection->close_output();
  return !other.input_ended;
}

void Tunnel::Side::on_closed(std::string_view /*reason*/) {
  closed = true;
  if (other.closed) return std::exchange(tunnel.on_end_, nullptr)();
  input_ended&& other.input_ended ? other.connection->close_after_flush() : tunnel.end_when_sent(other, {});
}

// The bytes that arrived before a break are sent first. A connection does not report that it has sent all bytes.
void Tunnel::end_when_sent(const Side& side, Duration waited) {
  static constexpr Duration kPatience = seconds(60);
  const Duration pause = std::clamp<Duration>(waited, milliseconds(1), milliseconds(250));
  timer_.start(pause, [this, &side, waited = waited + pause] {
    side.connection->unsent() > 0 && waited < kPatience ? end_when_sent(side, waited)
                                                        : std::exchange(on_end_, nullptr)();
  });
}

}  // namespace witan::proxy
