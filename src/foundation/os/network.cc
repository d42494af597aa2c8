#include "foundation/os/network.h"

#include <algorithm>
#include <list>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <boost/asio/ip/tcp.hpp>

#include "foundation/base/check.h"
#include "foundation/os/address_order.h"
#include "foundation/os/descriptor.h"
#include "foundation/os/fork_closing.h"
#include "foundation/os/listener.h"
#include "foundation/os/loop_impl.h"
#include "foundation/os/names.h"
#include "foundation/os/self_connection.h"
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

// RFC 8305, 5: the head start of one address over the next, so that a dead machine does not use up the timeout.
constexpr Duration kAddressHeadStart = milliseconds(250);
// Longer than a round trip to a distant datacenter, and than the repetition of one lost packet.
constexpr Duration kPreferredHeadStart = milliseconds(1200);

// State of one call of connect(), owned by its timers and by the pending operations of its sockets.
struct Attempt {
  Attempt(Loop& loop_of_attempt, const env::Address& to, const NetworkOptions& network_options, Done callback)
      : loop(loop_of_attempt), address(to), options(network_options), done(std::move(callback)) {}

  void finish(Result<std::unique_ptr<env::Connection>> result) {
    if (!done) return;
    loop.cancel(std::exchange(timer, 0));
    loop.cancel(std::exchange(head_start, 0));
    sockets.clear();
    std::exchange(done, nullptr)(std::move(result));
  }

  Loop& loop;
  const env::Address address;
  const NetworkOptions& options;
  Done done;  // null once called
  std::list<tcp::endpoint> untried;
  std::list<tcp::socket> sockets;  // that are connecting
  bool found = false;              // the host's addresses are known, and connecting has begun
  bool has_choice = false;         // the host has several addresses
  env::TimerId timer = 0;
  env::TimerId head_start = 0;
  Duration next_head_start = kAddressHeadStart;
};
using AttemptRef = std::shared_ptr<Attempt>;

// Requires an untried address.
void try_next_address(const AttemptRef& attempt) {
  Loop& loop = attempt->loop;
  const auto socket = attempt->sockets.emplace(attempt->sockets.end(), loop.impl().context);
  const std::string host = attempt->untried.front().address().to_string();
  const std::string address = env::Address{host, attempt->address.port}.text();
  // A connection to the preferred address takes no turn, because the only useless address would then always be next.
  if (attempt->has_choice && host != attempt->address.preferred) note_attempt(address);
  const ForkClosing closing(attempt->options.closes_in_children);
  socket->async_connect(attempt->untried.front(), [attempt, socket](const error_code& result) {
    const Loop::Impl::Turn turn(attempt->loop.impl());
    if (!attempt->done) return;  // timed out meanwhile, or another address was quicker
    const error_code error = refuse_self_connection(*socket, result);
    if (!error) return attempt->finish(std::make_unique<Stream>(attempt->loop, std::move(*socket), attempt->options));
    attempt->sockets.erase(socket);
    if (!attempt->untried.empty()) return try_next_address(attempt);
    if (!attempt->sockets.empty()) return;
    const Code code = error == asio::error::connection_refused ? Code::Refused : Code::Unavailable;
    attempt->finish(fail(code, fmt::format("cannot connect to {}: {}", attempt->address.text(), error.message())));
  });
  close_on_exec(socket->native_handle());
  closing.add(socket->native_handle());
  attempt->untried.pop_front();
  loop.cancel(std::exchange(attempt->head_start, 0));
  if (attempt->untried.empty()) return;
  const Duration head_start = std::exchange(attempt->next_head_start, kAddressHeadStart);
  attempt->head_start = loop.call_at(loop.now() + head_start, [attempt, address] {
    attempt->head_start = 0;
    failed_addresses().add(address);  // a refusal is not recorded, because it costs the next client no time
    try_next_address(attempt);
  });
}

void connect_to(const AttemptRef& attempt, Addresses addresses) {
  if (std::exchange(attempt->found, true)) return;
  attempt->has_choice = addresses.size() > 1;
  sort_for_connecting(addresses, attempt->address.port);
  if (const auto preferred = std::ranges::find(addresses, attempt->address.preferred); preferred != addresses.end()) {
    std::rotate(addresses.begin(), preferred, preferred + 1);
    attempt->next_head_start = kPreferredHeadStart;
  }
  for (const std::string& text : addresses) {
    error_code wrong;
    const auto address = asio::ip::make_address(text, wrong);
    if (!wrong) attempt->untried.emplace_back(address, attempt->address.port);
  }
  if (!attempt->untried.empty()) return try_next_address(attempt);
  attempt->finish(fail(Code::NotFound, fmt::format("cannot find the host of {}: no address", attempt->address.text())));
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
    attempt->finish(
        fail(Code::Timeout, fmt::format("cannot connect to {}: no answer {}within {} ms", attempt->address.text(),
                                        attempt->found ? "" : "of DNS ", timeout / milliseconds(1))));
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
