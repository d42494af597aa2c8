#include "proxy/tunnel.h"

#include <utility>

namespace witan::proxy {

Tunnel::Tunnel(std::unique_ptr<env::Connection> first, Task on_end) : on_end_(std::move(on_end)) {
  first_.connection = std::move(first);
}

void Tunnel::start(std::unique_ptr<env::Connection> second) {
  second_.connection = std::move(second);
  first_.connection->start(first_);
  second_.connection->start(second_);
}

void Tunnel::Side::on_bytes(std::string_view bytes) {
  if (other.closed) return;
  Chain chain;
  chain.append(bytes);
  other.connection->write(std::move(chain));
  if (other.connection->unsent() > kHighWater) connection->pause_reading(true);
}

void Tunnel::Side::on_drained() {
  if (!other.closed) other.connection->pause_reading(false);
}

bool Tunnel::Side::on_input_ended() {
  input_ended = true;
  if (other.closed) return false;
  other.input_ended ? other.connection->close_after_flush() : other.connection->close_output();
  return !other.input_ended;
}

// A broken connection aborts the other one, so that its peer can tell the break from an end. Bytes that have already
// arrived are sent first.
void Tunnel::Side::on_closed(std::string_view /*reason*/) {
  closed = true;
  const bool is_broken = !input_ended || !other.input_ended;
  if (other.closed || (is_broken && other.connection->unsent() == 0)) return std::exchange(tunnel.on_end_, nullptr)();
  other.connection->pause_reading(false);
  other.connection->close_after_flush();
}

}  // namespace witan::proxy
