// Dialer: short connections to addresses that clients choose, with or without TLS. Unlike an attempt of
// Network::connect(), a dial can be cancelled, and takes no descriptor that is reserved for the log.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "foundation/env/network.h"
#include "foundation/env/operation.h"

namespace witan::env {

struct DialTls {
  std::string server_name;       // a host name or an IP address
  bool verify = true;            // the certificate must contain server_name, and the system must trust its issuer
  std::string protocol;          // offered by ALPN, such as "h2"; empty: none
  std::string authorities{};     // in PEM, in place of those of the system; empty: none
  std::string tunnel_request{};  // an encoded CONNECT, if the dialed address is that of an HTTP proxy
};

// A Dialer belongs to one loop, and must outlive its operations and connections.
class Dialer {
 public:
  using Done = Function<void(Result<std::unique_ptr<Connection>>)>;

  virtual ~Dialer() = default;
  // A dial has no timeout. The error Exhausted means that this process lacks a resource; all other errors are caused by
  // the target or the network.
  virtual std::unique_ptr<Operation> dial(Address address, std::optional<DialTls> tls, Done done) = 0;
  // Sends one datagram from a new port to an IP address. `on_reply` gets each datagram of that address, or one error.
  // It never runs within this call, and may destroy the operation.
  virtual std::unique_ptr<Operation> send_datagram(const Address& address, std::string_view bytes,
                                                   std::function<void(Result<std::string>)> on_reply) = 0;
  // The number of dials and connections that the caller may have at once.
  virtual size_t capacity() const = 0;
};

}  // namespace witan::env
