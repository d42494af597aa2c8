// run_exchange(): an Exchange for a thread that may block.
#pragma once

#include <stop_token>

#include "foundation/http/exchange.h"
#include "foundation/os/loop.h"

namespace witan::http {

// Runs `loop` until the exchange ends. `connect` runs on that loop. Errors: those of Exchange; Unknown at a stop.
// If `reused` holds a connection, it replaces `connect`. After an answer, `reused` gets the connection.
inline Result<wire::Http1Answer> run_exchange(os::Loop& loop, ExchangeOptions options, const std::stop_token& stop,
                                              Function<void(env::Dialer::Done)> connect,
                                              std::unique_ptr<Connection>* reused = nullptr) {
  Result<wire::Http1Answer> result = fail(Code::Unknown, "cancelled");
  Exchange exchange(loop, std::move(options), [&](Result<wire::Http1Answer> answer) {
    result = std::move(answer);
    loop.stop();
  });
  const bool is_connected = reused != nullptr && *reused != nullptr;
  loop.post([&] { is_connected ? exchange.send(std::move(*reused)) : connect(exchange.send_when_connected()); });
  const std::stop_callback cancel(stop, [&] { loop.post([&loop] { loop.stop(); }); });
  loop.run();
  if (reused != nullptr && result) *reused = exchange.take_connection();
  return result;
}

}  // namespace witan::http
