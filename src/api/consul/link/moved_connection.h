// move_connection(): serves a connection on another loop than the loop of its socket, by posts in both directions.
#pragma once

#include <memory>
#include <string_view>
#include <utility>

#include "foundation/env/loop.h"
#include "foundation/env/network.h"

namespace witan::api::consul {

// A connection whose handler can be replaced after its start.
struct TappedSocket final : env::ConnectionHandler {
  explicit TappedSocket(std::unique_ptr<env::Connection> socket) : connection(std::move(socket)) {}

  void on_bytes(std::string_view bytes) override { handler->on_bytes(bytes); }
  void on_drained() override { handler->on_drained(); }
  bool on_input_ended() override { return handler->on_input_ended(); }
  void on_closed(std::string_view reason) override { handler->on_closed(reason); }

  const std::unique_ptr<env::Connection> connection;
  env::ConnectionHandler* handler = nullptr;
};

struct Crossing {
  env::Loop* from = nullptr;  // of the socket, and of the call
  env::Loop* to = nullptr;    // of the result; may be the same loop
};

// `socket` is started. The result delivers `received` first. At most 256 KiB and one read wait between the loops. Both
// loops must outlive the result.
std::unique_ptr<env::Connection> move_connection(std::unique_ptr<TappedSocket> socket, Crossing loops,
                                                 env::PeerInfo peer, std::string_view received);

}  // namespace witan::api::consul
