// Network: env::Network over TCP, through Asio.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "foundation/base/log.h"
#include "foundation/env/network.h"

namespace witan::os {

struct NetworkOptions {
  size_t low_water = size_t{64} << 10;  // unsent() at which on_drained() is called
  // After close_after_flush(): how long the connection waits while the peer takes no bytes, and afterwards for the
  // peer's own close.
  Duration linger = seconds(2);
  // After close_after_flush(): how many bytes of the peer are read and discarded. Closing with unread bytes would reset
  // the connection, and the peer would lose the last bytes sent. HTTP/2's windows let a client have less than this in
  // flight.
  size_t max_discarded = size_t{16} << 20;
  // A connection that ends before its output was closed and flushed is reset, also if the process dies. So its peer
  // cannot take a part of the bytes for all of them.
  bool resets_unfinished = false;
  // A connection that is destroyed without close_after_flush() drops the bytes that its peer has not acknowledged.
  // Otherwise the kernel keeps sending these bytes, so that a request could arrive long after its caller has given up.
  // Every network that sends writes needs this option.
  bool drops_undelivered = false;
  // The children of fork() get no TCP socket of this network.
  bool closes_in_children = false;
  // A connection ends if the machine of its peer acknowledges neither bytes nor probes for this time, plus at most a
  // quarter. A peer that only does not read stays connected. 0: the system's limits, which are up to hours.
  Duration max_silence{};
  // Descriptors that listeners leave free. A new connection that would need one of them is closed at once, because a
  // member that cannot open the next file of its log stops. 0: listeners may use all descriptors.
  size_t spare_descriptors = 0;
  // Listeners still use a few of the spare descriptors for probes, scrapes and `witan status` (operator_reserve.h).
  bool keeps_operator_reserve = false;
  // If a look-up takes longer, the addresses of the last successful look-up are used.
  Duration stale_names_after = milliseconds(250);
  // Resolves a host name to addresses as text. May block, and is called on many threads. Default: the system's
  // resolver.
  std::function<Result<std::vector<std::string>>(const std::string& host)> look_up;
  Logger log;
};

class Names;

// All loops that are passed to a Network must be os::Loop (checked). A Network must outlive its listeners, connections
// and connection attempts. Attempts that are pending when their loop is destroyed end without a callback.
//
// Connections use TCP_NODELAY and keep-alive. Everything written in one turn of the loop is sent with one system call,
// but large output is sent in slices (bulk_turns.h).
// A paused connection holds at most 64 KiB that it has already read. After close_after_flush() on_bytes is not called
// any more. Destroy a connection on its loop's thread, or after that thread has ended, but before the Loop object.
//
// Listeners accept connections on the first target's loop. Destroying a Listener stops accepting at once and frees the
// port. on_accept may still be running on another loop's thread then, so whatever it refers to must live until the
// targets' loops have stopped, or until a task posted to them afterwards has run.
//
// connect() fails with Timeout after `timeout`, name resolution included; with Refused if no process listens at the
// address; with Unavailable if the address cannot be reached; with NotFound if the name has no address. Each message
// names the address. If a name cannot be resolved within `stale_names_after`, its last known addresses are used.
// All addresses of a name are tried, in the order of address_order.h, and the first connection wins.
class Network final : public env::Network {
 public:
  explicit Network(NetworkOptions options = {});
  ~Network() override;
  Network(const Network&) = delete;
  Network& operator=(const Network&) = delete;

  // May be called on any thread, and resolves a host name there. Port 0 lets the system choose: see Listener::local().
  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                std::vector<env::AcceptTarget> targets) override;
  void connect(env::Loop& loop, const env::Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<env::Connection>>)> done) override;

 private:
  const std::unique_ptr<const NetworkOptions> options_;
  const std::unique_ptr<Names> names_;
};

// Returns why the host of `listen` is no address of this machine yet, or an empty text. DHCP may answer late, and a
// container's own name may be resolvable only after its programs have started. Blocks for DNS, and warns of a name
// that resolves to loopback.
std::string obstacle_to_listen(const env::Address& listen, const Logger& log);

}  // namespace witan::os
