#include "foundation/os/listener.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <climits>
#include <cstring>
#include <utility>

#include <fmt/format.h>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/v6_only.hpp>

#include "foundation/os/descriptor.h"
#include "foundation/os/fork_closing.h"
#include "foundation/os/fork_delay.h"
#include "foundation/os/loop_impl.h"
#include "foundation/os/operator_reserve.h"
#include "foundation/os/resources.h"
#include "foundation/os/stream.h"
#include "foundation/os/unix_socket.h"

namespace witan::os {
namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

namespace {

constexpr int kAcceptsPerTurn = 64;
constexpr Duration kFirstBackOff = milliseconds(20);
constexpr Duration kMaxBackOff = seconds(1);
constexpr Duration kRefusalWarningInterval = seconds(10);
constexpr Duration kReservePoll = milliseconds(20);
// With the usual 256 spare descriptors, a listener's reserve has 8 places, and all reserves leave 64 to files.
constexpr size_t kSpareForOnePlace = 32;
constexpr size_t kShareOfFiles = 4;

// State shared by the Listener, the acceptor's loop and the posts that carry new connections to their loops.
struct Accepting {
  Accepting(std::vector<env::AcceptTarget> accept_targets, const NetworkOptions& network_options)
      : targets(std::move(accept_targets)), options(network_options), home(static_cast<Loop&>(*targets[0].loop)),
        acceptor(home.impl().context), descriptors(descriptor_limit(options.spare_descriptors)),
        descriptors_with_reserve(
            options.keeps_operator_reserve ? descriptor_limit(options.spare_descriptors / kShareOfFiles) : descriptors),
        reserve(std::max<size_t>(2, options.spare_descriptors / kSpareForOnePlace)) {}

  std::vector<env::AcceptTarget> targets;
  const NetworkOptions& options;
  Loop& home;  // runs the acceptor
  tcp::acceptor acceptor;
  tcp protocol = tcp::v4();
  std::atomic<bool> stopped = false;
  size_t turn = 0;  // selects the next target
  Duration back_off{};
  const int descriptors;
  const int descriptors_with_reserve;
  OperatorReserve reserve;
  bool polls_reserve = false;   // a timer is set
  size_t refused_unlogged = 0;  // refused since the last log line, for lack of descriptors
  Instant next_warning{};
};
using AcceptingRef = std::shared_ptr<Accepting>;

void accept_more(const AcceptingRef& state);

void pass_to_target(const AcceptingRef& state, size_t chosen, Descriptor descriptor) {
  // The socket object is created on its own loop, because a socket of one context that waits in another would tie their
  // lifetimes together.
  auto task = [state, chosen, descriptor = std::move(descriptor)]() mutable {
    if (state->stopped.load()) return;
    env::AcceptTarget& target = state->targets[chosen];
    auto& loop = static_cast<Loop&>(*target.loop);
    tcp::socket socket(loop.impl().context);
    error_code error;
    const int fd = descriptor.release();
    socket.assign(state->protocol, fd, error);
    if (error) {
      ::close(fd);
      return state->options.log.warn("dropped an accepted connection: {}", error.message());
    }
    target.on_accept(std::make_unique<Stream>(loop, std::move(socket), state->options));
  };
  state->targets[chosen].loop->post(std::move(task));
}

bool out_of_resources(int error) { return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM; }

// Stops accepting for a while. New connections queue in the kernel until descriptors are free again.
void back_off(const AcceptingRef& state, int error) {
  state->back_off = std::min(kMaxBackOff, std::max(kFirstBackOff, 2 * state->back_off));
  state->options.log.warn(
      "cannot accept connections: {}; trying again in {} ms (raise the limit of open files, ulimit -n)",
      std::strerror(error), state->back_off / milliseconds(1));
  state->home.call_at(state->home.now() + state->back_off, [state] {
    if (!state->stopped.load()) accept_more(state);
  });
}

// Counts and logs a connection that is refused for lack of descriptors. The client can connect to another member,
// whereas existing connections and the log need the remaining descriptors.
void refuse(Accepting& state) {
  ++state.refused_unlogged;
  if (state.home.now() < state.next_warning) return;
  state.next_warning = state.home.now() + kRefusalWarningInterval;
  state.options.log.warn(
      "refused {} connections: {} files and connections are open, and the last {} that this process may open are "
      "reserved for the log, snapshots, members and probes (raise the limit of open files: ulimit -n, LimitNOFILE= of "
      "systemd)",
      std::exchange(state.refused_unlogged, 0), state.descriptors, state.options.spare_descriptors);
}

// The first target gets the connections of the reserve, because its loop is that of the reserve.
void poll_reserve(const AcceptingRef& state) {
  OperatorReserve::Decisions decisions = state->reserve.poll(state->home.now());
  for (Descriptor& admitted : decisions.admitted) pass_to_target(state, 0, std::move(admitted));
  for (size_t i = 0; i < decisions.refused; ++i) refuse(*state);
  if (!state->reserve.is_used() || state->polls_reserve) return;
  state->polls_reserve = true;
  state->home.call_at(state->home.now() + kReservePoll, [state] {
    state->polls_reserve = false;
    if (!state->stopped.load()) poll_reserve(state);
  });
}

// As accept(2).
int accept_one(Accepting& state) {
  const ForkClosing closing(state.options.closes_in_children);
  const int fd = ::accept4(state.acceptor.native_handle(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
  closing.add(fd);
  return fd;
}

void accept_some(const AcceptingRef& state) {
  for (int i = 0; i < kAcceptsPerTurn; ++i) {
    const int fd = accept_one(*state);
    if (fd >= 0) {
      state->back_off = {};
      Descriptor accepted(fd);
      if (fd < state->descriptors) {
        pass_to_target(state, state->turn++ % state->targets.size(), std::move(accepted));
      } else if (fd < state->descriptors_with_reserve) {
        state->reserve.add(std::move(accepted), state->home.now());
        poll_reserve(state);
      } else {
        refuse(*state);
      }
      continue;
    }
    const int error = errno;
    if (state->stopped.load()) return;
    if (error == EAGAIN || error == EWOULDBLOCK) break;
    if (out_of_resources(error)) return back_off(state, error);
    // All other errors concern a single connection (ECONNABORTED, a pending network error: accept(2)).
  }
  accept_more(state);
}

void accept_more(const AcceptingRef& state) {
  state->acceptor.async_wait(asio::socket_base::wait_read, [state](const error_code& error) {
    if (error || state->stopped.load()) return;
    const Loop::Impl::Turn turn(state->home.impl());
    accept_some(state);
  });
}

class TcpListener final : public env::Listener {
 public:
  TcpListener(AcceptingRef state, env::Address local) : state_(std::move(state)), local_(std::move(local)) {}

  ~TcpListener() override {
    state_->stopped.store(true);
    // shutdown() makes the kernel stop listening at once, on any thread. The descriptor is closed on its loop.
    ::shutdown(state_->acceptor.native_handle(), SHUT_RDWR);
    if (local_.host.contains('/')) ::unlink(local_.host.c_str());
    env::Loop& home = state_->home;
    home.post([state = std::move(state_)] {
      error_code ignored;
      state->acceptor.close(ignored);
    });
  }

  env::Address local() const override { return local_; }

 private:
  AcceptingRef state_;
  const env::Address local_;
};

std::unexpected<Error> cannot_listen(const env::Address& address, const error_code& error) {
  std::string_view hint = "choose another address";
  if (error == asio::error::address_in_use) {
    hint = "another program listens there; stop it or choose another port";
  } else if (error == asio::error::access_denied) {
    hint = "ports below 1024 need a privilege; choose a higher port";
  } else if (error.value() == EADDRNOTAVAIL) {
    hint = "no network interface of this machine has that address; use one that it has, or 0.0.0.0 for all";
  }
  return fail(Code::Io, fmt::format("cannot listen on {}: {} ({})", address.text(), error.message(), hint));
}

// Resolves the host to listen on. An IPv4 address is preferred, because most scripts expect "localhost" to be
// 127.0.0.1.
Result<tcp::endpoint> endpoint_of(const env::Address& address, asio::io_context& context) {
  error_code error;
  const auto literal = asio::ip::make_address(address.host, error);
  if (!error) return tcp::endpoint(literal, address.port);
  const ForkDelay delay;
  const auto results =
      tcp::resolver(context).resolve(address.host, std::to_string(address.port), tcp::resolver::numeric_service, error);
  if (error || results.empty()) {
    return fail(Code::NotFound, fmt::format("cannot listen on {}: the host has no address ({}); use an address of this "
                                            "machine",
                                            address.text(), error.message()));
  }
  for (const auto& result : results) {
    if (result.endpoint().address().is_v4()) return result.endpoint();
  }
  return results.begin()->endpoint();
}

// These two functions return the local address.
Result<env::Address> listen_on_tcp(const AcceptingRef& state, const env::Address& address) {
  const auto endpoint = TRY(endpoint_of(address, state->home.impl().context));
  error_code error;
  state->protocol = endpoint.protocol();
  const ForkClosing closing(state->options.closes_in_children);
  state->acceptor.open(state->protocol, error);
  closing.add(state->acceptor.native_handle());
  if (!error) close_on_exec(state->acceptor.native_handle());
  if (!error) state->acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error && endpoint.address().is_v6()) {
    error_code ignored;
    state->acceptor.set_option(asio::ip::v6_only(false), ignored);
  }
  if (!error) state->acceptor.bind(endpoint, error);
  if (!error) state->acceptor.listen(asio::socket_base::max_listen_connections, error);
  if (!error) state->acceptor.non_blocking(true, error);
  if (error) return cannot_listen(address, error);
  const tcp::endpoint bound = state->acceptor.local_endpoint(error);
  if (error) return cannot_listen(address, error);
  return env::Address{.host = bound.address().to_string(), .port = bound.port()};
}

// Asio's classes for TCP also serve these sockets, because they only wait, read and write.
Result<env::Address> listen_on_unix(const AcceptingRef& state, const env::Address& address) {
  Descriptor socket = TRY(bind_unix_socket(address.host));
  error_code error;
  state->acceptor.assign(state->protocol, socket.release(), error);
  if (!error) state->acceptor.listen(asio::socket_base::max_listen_connections, error);
  if (error) return cannot_listen(address, error);
  return address;
}

}  // namespace

Result<std::unique_ptr<env::Listener>> make_listener(const env::Address& address,
                                                     std::vector<env::AcceptTarget> targets,
                                                     const NetworkOptions& options) {
  auto state = std::make_shared<Accepting>(std::move(targets), options);
  env::Address local = TRY(address.host.contains('/') ? listen_on_unix(state, address) : listen_on_tcp(state, address));
  state->home.post([state] {
    if (!state->stopped.load()) accept_more(state);
  });
  return std::make_unique<TcpListener>(std::move(state), std::move(local));
}

}  // namespace witan::os
