// Consul's operators name a server by the address of its `ports.server`. No member of Witan listens on that port.
#pragma once

#include <cstdint>
#include <string_view>

#include "api/consul/context.h"
#include "foundation/env/timer.h"

namespace witan::api::consul {

// The port of `ports.server` that this member has announced, or else Consul's default.
uint16_t server_port_of(const View& view, std::string_view member);

// Stores the port of this member, so that the other members know the port also after the death of this member.
class ServerPort final : private discovery::ViewObserver {
 public:
  // `context` must outlive the object.
  explicit ServerPort(Context& context) : context_(context), pause_(context.loop) { context.live.add(*this); }

 private:
  void on_membership() override { announce(); }
  void on_replaced() override { announce(); }
  void announce();

  Context& context_;
  bool busy_ = false;  // a write or the pause after it is under way
  env::Timer pause_;
  Guard guard_;
};

}  // namespace witan::api::consul
