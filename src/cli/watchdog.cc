#include "cli/watchdog.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <limits>
#include <utility>

#include <fmt/format.h>

namespace witan::cli {
namespace {

struct Order {
  pid_t group = 0;    // 0: kill nothing
  int limit_ms = -1;  // negative: no limit
};

// The watchdog's process. Other threads may have held locks during the fork, so this calls only system functions.
[[noreturn]] void obey_orders(int orders, const Descendants* others) {
  ::setpgid(0, 0);  // The keys of the terminal send signals to other groups.
  sigset_t all;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, nullptr);
  // A copy of a descriptor would keep the other end of a pipe or connection waiting.
  ::dup2(orders, 0);
  ::close_range(1, std::numeric_limits<unsigned>::max(), 0);
  Order order;
  for (;;) {
    pollfd ready{.fd = 0, .events = POLLIN, .revents = 0};
    const bool late = ::poll(&ready, 1, order.limit_ms) == 0;
    if (!late && ::recv(0, &order, sizeof order, 0) == sizeof order) continue;
    if (order.group > 0) ::kill(-order.group, SIGKILL);
    if (order.group > 0 && others != nullptr) others->kill();
    ::_exit(0);
  }
}

}  // namespace

Result<std::unique_ptr<Watchdog>> Watchdog::start(const Descendants* others) {
  int sockets[2] = {-1, -1};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets) != 0) {
    return fail(Code::Io, fmt::format("no socket can be created: {}", std::strerror(errno)));
  }
  os::Descriptor ours(sockets[0]);
  const os::Descriptor theirs(sockets[1]);
  const pid_t process = ::fork();
  if (process < 0) return fail(Code::Io, fmt::format("no process can be started: {}", std::strerror(errno)));
  if (process == 0) obey_orders(theirs.get(), others);
  return std::unique_ptr<Watchdog>(new Watchdog(std::move(ours), process));
}

Watchdog::~Watchdog() {
  ::kill(process_, SIGKILL);
  ::waitpid(process_, nullptr, 0);
}

void Watchdog::allow(pid_t group, Duration limit) {
  constexpr Duration kLongest = std::chrono::hours(24);
  // Rounded up, so that the owner never sees a killed program before its own deadline.
  const auto limit_ms = std::chrono::ceil<milliseconds>(std::min(limit, kLongest)).count();
  const Order order{.group = group, .limit_ms = static_cast<int>(limit_ms)};
  // Fails only if the watchdog was killed or stopped.
  ::send(orders_.get(), &order, sizeof order, MSG_NOSIGNAL | MSG_DONTWAIT);
}

}  // namespace witan::cli
