#include "foundation/os/network.h"

#include <utility>
#include <vector>

#include <fmt/format.h>
#include <boost/asio/connect.hpp>
#include <boost/asio/ip/tcp.hpp>

#include "foundation/base/check.h"
#include "foundation/os/descriptor.h"
#include "foundation/os/listener.h"
#include "foundation/os/loop_impl.h"
#include "foundation/os/names.h"
#include "foundation/os/stream.h"

namespace witan::os {
namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

namespace {

using Done = Function<void(Result<std::unique_ptr<env::Connection>>)>;

Loop& os_loop_of(env::Loop& loop) {
  auto* ours = dynamic_cast<Loop*>(&loop);
  CHECK(ours != nullptr, "os::Network needs an os::Loop");
  return *ours;
}

// State of one call of connect(), owned by its timer and by the pending operation of its socket.
struct Attempt {
  Attempt(Loop& loop_of_attempt, const env::Address& to, const NetworkOptions& network_options, Done callback)
      : loop(loop_of_attempt), address(to), options(network_options), done(std::move(callback)),
        socket(loop.impl().context) {}

  void finish(Result<std::unique_ptr<env::Connection>> result) {
    if (!done) return;
    loop.cancel(std::exchange(timer, 0));
    std::exchange(done, nullptr)(std::move(result));
  }

  Loop& loop;
  const env::Address address;
  const NetworkOptions& options;
  Done done;  // null once called
  tcp::socket socket;
  bool found = false;  // the host's addresses are known, and connecting has begun
  env::TimerId timer = 0;
};
using AttemptRef = std::shared_ptr<Attempt>;

void connect_to(const AttemptRef& attempt, const Addresses& addresses) {
  if (std::exchange(attempt->found, true)) return;
  std::vector<tcp::endpoint> endpoints;
  for (const std::string& text : addresses) {
    error_code wrong;
    const auto address = asio::ip::make_address(text, wrong);
    if (!wrong) endpoints.emplace_back(address, attempt->address.port);
  }
  asio::async_connect(attempt->socket, endpoints, [attempt](const error_code& error, const tcp::endpoint&) {
    const Loop::Impl::Turn turn(attempt->loop.impl());
    if (!attempt->done) return;  // timed out meanwhile
    if (error) {
      const Code code = error == asio::error::connection_refused ? Code::Refused : Code::Unavailable;
      return attempt->finish(
          fail(code, fmt::format("cannot connect to {}: {}", attempt->address.text(), error.message())));
    }
    close_on_exec(attempt->socket.native_handle());  // Asio opens a new socket for each further endpoint
    attempt->finish(std::make_unique<Stream>(attempt->loop, std::move(attempt->socket), attempt->options));
  });
  close_on_exec(attempt->socket.native_handle());
}

void resolve(const AttemptRef& attempt, Names& names) {
  const Addresses before = names.last_known(attempt->address.host);
  // The look-up must not own the attempt, because the look-up may outlive the loop to which the attempt's socket
  // belongs.
  const std::weak_ptr<Attempt> weak = attempt;
  if (!before.empty()) {
    attempt->loop.call_at(attempt->loop.now() + attempt->options.stale_names_after, [weak, before] {
      const AttemptRef waiting = weak.lock();
      if (waiting != nullptr && waiting->done) connect_to(waiting, before);
    });
  }
  names.find(attempt->loop, attempt->address.host, [weak, before](Result<Addresses> found) {
    const AttemptRef waiting = weak.lock();
    if (waiting == nullptr || !waiting->done) return;  // timed out meanwhile
    if (found) return connect_to(waiting, *found);
    if (!before.empty()) return connect_to(waiting, before);
    waiting->finish(fail(
        Code::NotFound, fmt::format("cannot find the host of {}: {}", waiting->address.text(), found.error().message)));
  });
}

}  // namespace

Network::Network(NetworkOptions options)
    : options_(std::make_unique<const NetworkOptions>(std::move(options))),
      names_(std::make_unique<Names>(options_->look_up)) {}
Network::~Network() = default;

Result<std::unique_ptr<env::Listener>> Network::listen(const env::Address& address,
                                                       std::vector<env::AcceptTarget> targets) {
  CHECK(!targets.empty(), "a listener needs a loop");
  for (const env::AcceptTarget& target : targets) os_loop_of(*target.loop);
  return make_listener(address, std::move(targets), *options_);
}

void Network::connect(env::Loop& loop, const env::Address& address, Duration timeout, Done done) {
  Loop& ours = os_loop_of(loop);
  const auto attempt = std::make_shared<Attempt>(ours, address, *options_, std::move(done));
  attempt->timer = ours.call_at(ours.now() + timeout, [attempt, timeout] {
    attempt->timer = 0;
    error_code ignored;
    attempt->socket.close(ignored);
    attempt->finish(fail(Code::Timeout, fmt::format("cannot connect to {}: no answer within {} ms",
                                                    attempt->address.text(), timeout / milliseconds(1))));
  });
  error_code not_literal;
  asio::ip::make_address(address.host, not_literal);
  if (not_literal) {
    resolve(attempt, *names_);
  } else {
    connect_to(attempt, {address.host});
  }
}

}  // namespace witan::os
