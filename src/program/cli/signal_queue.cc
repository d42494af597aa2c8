#include "program/cli/signal_queue.h"

#include <poll.h>
#include <pthread.h>
#include <sys/signalfd.h>

#include <algorithm>
#include <chrono>
#include <iterator>

#include "client/library/boot_clock.h"
#include "foundation/base/check.h"

namespace witan::cli {
namespace {

constexpr int kReceived[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGCHLD, SIGTSTP, SIGWINCH};

bool is_ignored(int signal) {
  struct sigaction action{};
  ::sigaction(signal, nullptr, &action);
  return action.sa_handler == SIG_IGN;
}

// Blocks the signals of a SignalQueue and returns a descriptor that receives them.
int receive_signals(sigset_t& former_mask) {
  ::signal(SIGCHLD, SIG_DFL);  // If SIGCHLD was ignored, the kernel would forget the exit codes of children.
  sigset_t received;
  sigemptyset(&received);
  for (const int signal : kReceived) {
    if (!is_ignored(signal)) sigaddset(&received, signal);
  }
  sigset_t blocked = received;
  sigaddset(&blocked, SIGTTOU);  // so that this process can change the foreground job of its terminal
  CHECK(::pthread_sigmask(SIG_BLOCK, &blocked, &former_mask) == 0);
  return ::signalfd(-1, &received, SFD_CLOEXEC | SFD_NONBLOCK);
}

}  // namespace

SignalQueue::SignalQueue() : signals_(receive_signals(former_mask_)) { CHECK(signals_.valid()); }

int SignalQueue::wait(Duration limit, int other) {
  constexpr Duration kEchoTime = milliseconds(100);  // less than a person needs for a second command
  // Rounded up, so that a short wait does not become none.
  const auto limit_ms = std::chrono::ceil<milliseconds>(std::min<Duration>(limit, std::chrono::hours(1))).count();
  pollfd ready[] = {{.fd = signals_.get(), .events = POLLIN, .revents = 0},
                    {.fd = other, .events = POLLIN, .revents = 0}};
  ::poll(ready, std::size(ready), static_cast<int>(limit_ms));
  signalfd_siginfo info{};
  if (::read(signals_.get(), &info, sizeof info) != sizeof info) return 0;
  const Instant now = library::boot_now();
  const std::pair signal(info.ssi_signo, info.ssi_pid);
  const bool is_echo = signal == last_ && info.ssi_code == SI_USER && now - last_at_ < kEchoTime;
  if (is_echo && asks_to_end(static_cast<int>(info.ssi_signo))) return wait(limit, other);
  last_ = signal;
  last_at_ = now;
  if (info.ssi_signo == SIGINT && info.ssi_code == SI_KERNEL) interrupted_ = true;
  return static_cast<int>(info.ssi_signo);
}

void SignalQueue::end_by_interrupt() const {
  sigset_t interrupt;
  sigemptyset(&interrupt);
  sigaddset(&interrupt, SIGINT);
  ::kill(job_missed_interrupt_ ? 0 : ::getpid(), SIGINT);
  ::pthread_sigmask(SIG_UNBLOCK, &interrupt, nullptr);
  ::_exit(128 + SIGINT);  // The signal is ignored.
}

void SignalQueue::stop_job() {
  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, SIGTSTP);
  // SIGTSTP, unlike SIGSTOP, has no effect if no shell could continue the job.
  ::pthread_sigmask(SIG_UNBLOCK, &stop, nullptr);
  ::kill(0, SIGTSTP);
  ::pthread_sigmask(SIG_BLOCK, &stop, nullptr);
}

}  // namespace witan::cli
