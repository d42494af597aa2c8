#include "foundation/os/names.h"

#include <netdb.h>
#include <resolv.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>

#include "foundation/os/boot_time.h"
#include "foundation/os/fork_delay.h"
#include "foundation/os/loop_impl.h"
#include "foundation/os/network.h"
#include "foundation/os/resources.h"

namespace witan::os {
namespace asio = boost::asio;

namespace {

// Returns the error of a socket that is bound to the address.
boost::system::error_code try_to_bind(const std::string& address) {
  asio::io_context context;
  boost::system::error_code error;
  asio::ip::tcp::socket socket(context);
  const asio::ip::tcp::endpoint endpoint(asio::ip::make_address(address, error), 0);
  if (!error) socket.open(endpoint.protocol(), error);
  if (!error) socket.bind(endpoint, error);
  return error;
}

bool is_ours(const std::string& address) { return !try_to_bind(address); }

Result<Addresses> ask_resolver(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(host.c_str(), nullptr, &hints, &found);
  const bool shortage = error == EAI_MEMORY || (error == EAI_SYSTEM && is_shortage(errno));
  if (error != 0) return fail(shortage ? Code::Exhausted : Code::NotFound, ::gai_strerror(error));
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, ::freeaddrinfo);
  Addresses out;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    char text[NI_MAXHOST];
    if (::getnameinfo(one->ai_addr, one->ai_addrlen, text, sizeof text, nullptr, 0, NI_NUMERICHOST) != 0) continue;
    if (std::ranges::find(out, text) == out.end()) out.emplace_back(text);
  }
  if (out.empty()) return fail(Code::NotFound, "the name has no address");
  return out;
}

}  // namespace

// By default, the resolver waits 5 s for a silent nameserver before it asks the next one, which is the whole timeout of
// a client's request. So the first round gives each nameserver only a second. If that round fails after such a wait,
// a second round has the system's settings, because a nameserver may only be slow. `_res` belongs to this thread.
Result<Addresses> look_up_host(const std::string& host) {
  constexpr int kQuickTimeoutS = 1;
  const ForkDelay delay;
  if (::res_init() != 0 || _res.retrans <= kQuickTimeoutS) return ask_resolver(host);
  const int timeout_s = std::exchange(_res.retrans, kQuickTimeoutS);
  const int rounds = std::exchange(_res.retry, 1);
  const Instant begun = boot_now();
  Result<Addresses> found = ask_resolver(host);
  _res.retrans = timeout_s;
  _res.retry = rounds;
  const bool may_be_early =
      !found && (boot_now() - begun >= milliseconds(900) || found.error().message == ::gai_strerror(EAI_AGAIN));
  return may_be_early ? ask_resolver(host) : found;
}

struct Names::State {
  struct Waiter {
    std::shared_ptr<Loop::Handle> handle;
    Done done;
  };

  LookUp look_up;
  NamesOptions options;
  mutable std::mutex mutex;
  std::map<std::string, std::vector<Waiter>> pending;  // guarded by mutex, like the members below
  std::map<std::string, Addresses> known;
  bool closed = false;

  void finish(const std::string& host, const Result<Addresses>& result) {
    std::vector<Waiter> waiters;
    {
      const std::lock_guard lock(mutex);
      if (closed) return;
      if (result && options.remember) known[host] = *result;
      waiters = std::move(pending.extract(host).mapped());
    }
    for (Waiter& waiter : waiters) {
      waiter.handle->post([done = std::move(waiter.done), result]() mutable { done(std::move(result)); });
    }
  }
};

Names::Names(LookUp look_up, NamesOptions options) : state_(std::make_shared<State>()) {
  state_->options = options;
  state_->look_up = look_up ? std::move(look_up) : look_up_host;
}

Names::~Names() {
  const std::lock_guard lock(state_->mutex);
  state_->closed = true;
  state_->pending.clear();
}

void Names::find(Loop& loop, const std::string& host, Done done) {
  {
    const std::lock_guard lock(state_->mutex);
    const auto [at, is_first] = state_->pending.try_emplace(host);
    at->second.push_back({.handle = loop.impl().handle, .done = std::move(done)});
    if (!is_first) return;
    if (state_->pending.size() <= state_->options.max_look_ups) {
      try {
        // A look-up that hangs cannot be cancelled, so its thread is detached.
        std::thread([state = state_, host] { state->finish(host, state->look_up(host)); }).detach();
        return;
      } catch (const std::system_error&) {  // no more threads: reported below
      }
    }
  }
  state_->finish(host, fail(Code::Exhausted, "too many other names are being looked up"));
}

Addresses Names::last_known(const std::string& host) const {
  const std::lock_guard lock(state_->mutex);
  const auto at = state_->known.find(host);
  return at == state_->known.end() ? Addresses() : at->second;
}

std::string obstacle_to_listen(const env::Address& listen, const Logger& log) {
  boost::system::error_code not_literal;
  asio::ip::make_address(listen.host, not_literal);
  if (!not_literal) {
    // The listener reports the errors that do not pass, such as ::1 on a machine without IPv6.
    if (listen.is_loopback() || try_to_bind(listen.host).value() != EADDRNOTAVAIL) return {};
    return fmt::format("cannot listen on {} yet; waiting until a network interface of this machine has that address",
                       listen.text());
  }
  const Result<Addresses> found = look_up_host(listen.host);
  const auto is_loopback = [](const std::string& address) { return env::Address{address}.is_loopback(); };
  if (found && !listen.is_localhost() && std::ranges::all_of(*found, is_loopback)) {
    log.warn(
        "other machines cannot reach {}, because the name resolves to the loopback address {} here: correct "
        "/etc/hosts, or listen on 0.0.0.0 and advertise the name",
        listen.text(), found->front());
  }
  if (found && std::ranges::any_of(*found, is_ours)) return {};
  return fmt::format("cannot listen on {} yet: {}; waiting until the name resolves to this machine", listen.text(),
                     found ? fmt::format("the name resolves to {}, which is another machine", found->front())
                           : fmt::format("the name has no address ({})", found.error().message));
}

}  // namespace witan::os
