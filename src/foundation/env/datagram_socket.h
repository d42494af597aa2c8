// DatagramSocket: a bound UDP socket that answers requests. After start(), the socket belongs to one loop.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "foundation/base/function.h"

namespace witan::env {

class DatagramSocket {
 public:
  static constexpr size_t kMaxRequest = 4096;  // longer requests are dropped

  // Returns the reply; an empty reply is not sent. Must not destroy the socket.
  using Handler = Function<std::string(std::string_view request)>;

  // Closes the socket. No callback follows.
  virtual ~DatagramSocket() = default;
  // Starts reading. The source of a reply is the address that its request was sent to. A reply is dropped if the system
  // cannot send the reply at once. Called once, on the loop.
  virtual void start(Handler handler) = 0;
  // For a handler that returns no reply now: returns the function that sends the reply to the present request later.
  // The function has no effect after the end of the socket.
  virtual Function<void(std::string_view reply)> defer() = 0;
};

}  // namespace witan::env
