// Detects a TCP socket that has connected to itself. Private to os, because it includes Asio.
#pragma once

#include <boost/asio/ip/tcp.hpp>

namespace witan::os {

// Returns the true outcome of an attempt to connect `socket`, for which the system has reported `result`.
//
// If the target is a free port of this machine, the kernel may choose that same port as the source. The socket then
// answers its own request, and the attempt succeeds although no server listens. A health check would call the dead
// server healthy, and the socket would occupy the port that the server needs for its restart. So such a socket is
// closed, and the attempt counts as refused.
inline boost::system::error_code refuse_self_connection(boost::asio::ip::tcp::socket& socket,
                                                        const boost::system::error_code& result) {
  if (result) return result;
  boost::system::error_code error;
  const auto remote = socket.remote_endpoint(error);
  if (error || remote != socket.local_endpoint(error)) return result;
  // A reset frees the port at once. After an orderly end, TIME_WAIT would occupy it for a minute.
  const boost::asio::socket_base::linger reset(true, 0);
  socket.set_option(reset, error);
  socket.close(error);
  return boost::asio::error::connection_refused;
}

}  // namespace witan::os
