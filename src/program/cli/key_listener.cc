#include "program/cli/key_listener.h"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <limits>
#include <utility>

#include "client/library/signals_blocked.h"

namespace witan::cli {
namespace {

// Runs in the forked child, with all signals blocked. Exits with 1 after Ctrl-C, and with 0 on request.
[[noreturn]] void listen_for_key(pid_t parent) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  ::close_range(0, std::numeric_limits<unsigned>::max(), 0);
  sigset_t awaited;
  sigemptyset(&awaited);
  sigaddset(&awaited, SIGINT);
  sigaddset(&awaited, SIGRTMIN);  // The kernel delivers a pending SIGINT first.
  while (::getppid() == parent) {
    siginfo_t info{};
    const int signal = ::sigwaitinfo(&awaited, &info);
    if (signal == SIGINT && info.si_code == SI_KERNEL) ::_exit(1);
    if (signal == SIGRTMIN) break;
  }
  ::_exit(0);
}

}  // namespace

KeyListener::KeyListener(pid_t group) {
  const library::SignalsBlocked blocked;
  const pid_t parent = ::getpid();
  process_ = ::fork();
  if (process_ == 0) listen_for_key(parent);
  if (process_ > 0) ::setpgid(process_, group);
}

bool KeyListener::finish() {
  const pid_t process = std::exchange(process_, -1);
  if (process < 0) return false;
  ::kill(process, SIGRTMIN);
  ::kill(process, SIGCONT);
  int status = 0;
  return ::waitpid(process, &status, 0) == process && WIFEXITED(status) && WEXITSTATUS(status) == 1;
}

}  // namespace witan::cli
