#include "foundation/os/programs/watchdog.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <ctime>

#include "foundation/os/boot_time.h"
#include "foundation/os/programs/descendants.h"
#include "foundation/os/programs/lifeline.h"
#include "foundation/os/programs/messages.h"

namespace witan::os {
namespace {

// `setsid daemon &` leaves the process group only some time after the shell has exited.
constexpr Duration kDetachTime = milliseconds(250);
// A descendant that outlasts SIGKILL for this long belongs to another user, or hangs in the kernel.
constexpr Duration kKillTime = seconds(2);
// Between two looks at the descendants, whose changes cause no event in the watchdog.
constexpr Duration kDescendantsPoll = milliseconds(10);

// The descriptors of the watchdog, from the fork of the program on.
constexpr int kOwnerSocket = 0;
constexpr int kProgramSocket = 1;

// Runs in the watchdog's child. Waits for a byte on `socket`, and answers with errno if the program cannot be executed.
[[noreturn]] void become_program(int socket, const ProgramImage& image, const ProgramRules& rules) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (rules.owner == ProgramOwner::Server) {
    for (int signal = 1; signal < NSIG; ++signal) ::signal(signal, SIG_DFL);
  }
  // Under a raised limit, a program that uses select() can crash, and one that closes all descriptors takes seconds.
  if (rlimit limit{}; rules.open_files != 0 && ::getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    limit.rlim_cur = rules.open_files;
    ::setrlimit(RLIMIT_NOFILE, &limit);
  }
  char permission = 0;
  const ssize_t received = ::recv(socket, &permission, 1, 0);
  if (received != 1) ::_exit(1);  // The watchdog has died.
  ::pthread_sigmask(SIG_SETMASK, &rules.blocked_signals, nullptr);
  if (rules.unknown_format == UnknownFormat::RunsInShell) {
    ::execvpe(image.file, image.words, image.environment);
  } else {
    ::execve(image.file, image.words, image.environment);
  }
  const int error = errno;
  ::send(socket, &error, sizeof error, MSG_NOSIGNAL);
  ::_exit(1);
}

// Reports errno to the owner.
[[noreturn]] void fail_start(int channel) {
  const ProgramStatus status{.phase = ProgramStatus::Phase::Ended, .start_errno = errno};
  ::send(channel, &status, sizeof status, MSG_NOSIGNAL);
  ::_exit(1);
}

// Follows one program from its fork to its end.
//
//   Watching --- a stop, or an end without survivors ---> Stopping --- the notice ---> KillingAll -----> Done
//      |-------- the deadline, or the death of the owner ----------------------------> KillingAll
//      |-------- an exit that daemons survive ----------> Detaching -----------------> KillingGroup ---> Done
//      '-------- an exit that all descendants survive, or the end of the last descendant --------------> Done
class Watchdog {
 public:
  // `signals` is a signalfd for all signals.
  Watchdog(pid_t program, const ProgramRules& rules, int signals)
      : program_(program), rules_(rules), signals_(signals) {}

  // Returns after the report of the phase Ended.
  void run();

 private:
  enum class Stage : uint8_t { Watching, Stopping, KillingAll, Detaching, KillingGroup, Done };

  // Blocks until a message, a signal or the next time at which advance() has work.
  void wait() const;
  // Takes the signals for the watchdog itself, none of which ends the watchdog.
  void read_signals();
  // Collects the ends of the program and of adopted orphans.
  void reap();
  // Learns whether the program was executed.
  void read_start();
  // Takes all waiting orders, so that advance() sees the newest deadline.
  void read_orders();
  void obey(const WatchdogOrder& order);
  // Selects the stage that follows if the program has ended in the stage Watching.
  // Whether the program runs, or the rest of its group is awaited.
  bool has_work() const;
  void on_program_ended();
  // Changes the stage when its time or its work is over.
  void advance();
  void enter(Stage stage, Duration longest);

  // Sends SIGTERM to each process that has not got SIGTERM from the watchdog yet.
  void begin_stop();
  // Sends SIGKILL to all descendants, or in the stage KillingGroup to those in the process group.
  void kill_processes();
  // Has no effect after the program was reaped, because another group may then get the id.
  void signal_group(int signal) const;
  bool in_group(pid_t process) const { return ::getpgid(process) == program_; }
  bool group_is_empty() const;
  // Sends the status. A paused owner can miss any status but the last, because deadlines must not wait for the owner.
  void report(ProgramStatus::Phase phase);

  const pid_t program_;
  const ProgramRules rules_;
  const int signals_;
  const pid_t owner_ = ::getppid();
  Lifeline lifeline_;
  ProgramStatus status_;

  Stage stage_ = Stage::Watching;
  Instant stage_end_ = Instant::never();
  Instant deadline_ = Instant::never();  // of ProcessTree::allow()

  bool owner_connected_ = true;
  bool start_pending_ = true;  // the program's process has neither executed the program nor failed to
  bool program_reaped_ = false;
  bool has_children_ = true;   // false: there is no descendant at all
  bool asked_to_end_ = false;  // the owner has passed on SIGINT or SIGTERM
  bool group_has_sigterm_ = false;
};

void Watchdog::run() {
  lifeline_.tie_to(program_);
  status_.group = program_;
  report(ProgramStatus::Phase::Prepared);
  while (stage_ != Stage::Done) {
    wait();
    read_signals();
    reap();  // before the orders, so that a program which has finished does not count as stopped
    read_start();
    read_orders();
    advance();
  }
  lifeline_.untie();
  report(ProgramStatus::Phase::Ended);
}

void Watchdog::wait() const {
  const Instant now = boot_now();
  Duration limit = std::chrono::hours(1);  // any time that fits into the argument of poll()
  if (stage_ == Stage::Watching || stage_ == Stage::Stopping) {
    limit = std::clamp(std::min(deadline_, stage_end_) - now, Duration::zero(), limit);
  } else if (now < stage_end_ || program_reaped_) {
    limit = kDescendantsPoll;
  }
  std::array ready = {pollfd{.fd = signals_, .events = POLLIN},
                      pollfd{.fd = owner_connected_ ? kOwnerSocket : -1, .events = POLLIN},
                      pollfd{.fd = start_pending_ ? kProgramSocket : -1, .events = POLLIN}};
  ::poll(ready.data(), ready.size(), static_cast<int>(std::chrono::ceil<milliseconds>(limit).count()));
}

void Watchdog::read_signals() {
  for (;;) {
    signalfd_siginfo info{};
    const ssize_t size = ::read(signals_, &info, sizeof info);
    if (size != sizeof info) return;
    if (info.ssi_code != SI_USER) continue;
    const auto signal = static_cast<int>(info.ssi_signo);
    const auto sender = static_cast<pid_t>(info.ssi_pid);
    if (asks_to_end(signal)) status_.watchdog_signalled = true;
    // A script means the owner by `kill $PPID`.
    const bool from_program = sender == program_ || in_group(sender);
    if (from_program && ::getppid() == owner_) ::kill(owner_, signal);
  }
}

void Watchdog::reap() {
  for (;;) {
    int how = 0;
    const pid_t child = ::waitpid(-1, &how, WNOHANG | WUNTRACED);
    has_children_ = child >= 0;
    if (child <= 0) return;
    if (child != program_ || program_reaped_) continue;
    if (WIFSTOPPED(how)) {
      ++status_.suspensions;
      status_.suspended_by = WSTOPSIG(how);
      report(ProgramStatus::Phase::Running);
    } else {
      read_signals();  // The program may have sent a signal as its last action.
      program_reaped_ = true;
      status_.ended_by = WIFSIGNALED(how) ? WTERMSIG(how) : 0;
      status_.exit_code = WIFSIGNALED(how) ? kSignalExitBase + WTERMSIG(how) : WEXITSTATUS(how);
    }
  }
}

// The execution closes the other end of the socket.
void Watchdog::read_start() {
  if (!start_pending_) return;
  const ssize_t size = ::recv(kProgramSocket, &status_.start_errno, sizeof status_.start_errno, MSG_DONTWAIT);
  if (size < 0 && errno == EAGAIN) return;
  start_pending_ = false;
  if (status_.start_errno == 0) report(ProgramStatus::Phase::Running);
}

void Watchdog::read_orders() {
  while (owner_connected_) {
    WatchdogOrder order;
    const ssize_t size = ::recv(kOwnerSocket, &order, sizeof order, MSG_DONTWAIT);
    if (size < 0 && errno == EAGAIN) return;
    owner_connected_ = size == sizeof order;
    if (owner_connected_) obey(order);
  }
}

void Watchdog::obey(const WatchdogOrder& order) {
  switch (order.kind) {
    case WatchdogOrder::Kind::Run:
      if (boot_now() < deadline_) ::send(kProgramSocket, "!", 1, MSG_NOSIGNAL);
      break;
    case WatchdogOrder::Kind::Allow: deadline_ = order.deadline; break;
    case WatchdogOrder::Kind::Signal:
      signal_group(order.signal);
      // SIGHUP and SIGQUIT do not count, because many programs use them for a reload or a dump.
      if (order.signal == SIGINT || order.signal == SIGTERM) asked_to_end_ = true;
      if (order.signal == SIGTERM) group_has_sigterm_ = true;
      break;
    case WatchdogOrder::Kind::Stop:
      if (!has_work()) break;
      status_.stopped = true;
      begin_stop();
      break;
  }
}

bool Watchdog::has_work() const {
  if (stage_ == Stage::Watching && !program_reaped_) return true;
  const bool is_stopping = stage_ != Stage::Watching && stage_ != Stage::Detaching;
  return !is_stopping && rules_.awaits_group && !group_is_empty();
}

void Watchdog::on_program_ended() {
  const bool lacks_success = rules_.survivors == Survivors::DaemonsAfterSuccess && status_.exit_code != 0;
  if (asked_to_end_ || status_.ended_by != 0 || lacks_success) {
    begin_stop();
  } else if (rules_.survivors == Survivors::All) {
    stage_ = Stage::Done;
  } else {
    enter(Stage::Detaching, kDetachTime);
    if (rules_.awaits_group) stage_end_ = Instant::never();
  }
}

void Watchdog::advance() {
  if (!has_children_) stage_ = Stage::Done;
  const Instant now = boot_now();
  const bool time_is_up = !owner_connected_ || now >= std::min(deadline_, stage_end_);
  // 1. The owner dies. 2. The program exits, because its pipes are closed. 3. The watchdog sees both events at once.
  // Test: ProcessTree.ProgramThatExitsAfterTheDeathOfItsOwnerLeavesNoProcess
  if ((stage_ == Stage::Watching || stage_ == Stage::Stopping) && time_is_up) {
    if (!program_reaped_) status_.stopped = true;
    enter(Stage::KillingAll, kKillTime);
  } else if (stage_ == Stage::Watching && program_reaped_) {
    on_program_ended();
  } else if (stage_ == Stage::Detaching && asked_to_end_ && has_work()) {
    status_.stopped = true;
    begin_stop();
  } else if (stage_ == Stage::Detaching && (time_is_up || group_is_empty())) {
    status_.stopped = has_work();
    enter(Stage::KillingGroup, kKillTime);
  }
  if (stage_ != Stage::KillingAll && stage_ != Stage::KillingGroup) return;
  // Repeated in each round, because a process can start another one before the signal arrives.
  kill_processes();
  if (stage_ == Stage::KillingGroup && group_is_empty()) stage_ = Stage::Done;
  // The wait for the program itself has no limit, so that the owner never releases a lock before the program's end.
  if (program_reaped_ && now >= stage_end_) stage_ = Stage::Done;
}

void Watchdog::enter(Stage stage, Duration longest) {
  stage_ = stage;
  stage_end_ = boot_now() + longest;
}

void Watchdog::begin_stop() {
  enter(Stage::Stopping, rules_.notice);
  // The list is made first, because the signals change the parents of processes.
  const Descendants descendants;
  if (!group_has_sigterm_ && !program_reaped_) {
    signal_group(SIGTERM);
    group_has_sigterm_ = true;
  }
  // Parents come first, so that no script continues with its next line. Many programs skip their clean-up after a
  // second SIGTERM.
  for (const pid_t process : descendants.processes()) {
    if (!group_has_sigterm_ || !in_group(process)) ::kill(process, SIGTERM);
  }
}

void Watchdog::kill_processes() {
  // The group dies at once and without /proc.
  signal_group(SIGKILL);
  lifeline_.cut();
  const Descendants descendants;
  for (const pid_t process : descendants.processes()) {
    if (stage_ == Stage::KillingAll || in_group(process)) ::kill(process, SIGKILL);
  }
}

void Watchdog::signal_group(int signal) const {
  if (!program_reaped_) ::kill(-program_, signal);
}

bool Watchdog::group_is_empty() const {
  const Descendants descendants;
  return std::ranges::none_of(descendants.processes(), [this](pid_t process) { return in_group(process); });
}

void Watchdog::report(ProgramStatus::Phase phase) {
  status_.phase = phase;
  const int waiting = phase == ProgramStatus::Phase::Ended ? 0 : MSG_DONTWAIT;
  ::send(kOwnerSocket, &status_, sizeof status_, MSG_NOSIGNAL | waiting);
}

// Separates this process from its owner, so that a signal for the owner's process group spares the watchdog. Returns
// the new descriptor of `channel`.
int leave_owner(int channel, ProgramOwner owner) {
  if (owner == ProgramOwner::Command) {
    ::setpgid(0, 0);
    return channel;
  }
  ::setsid();
  ::dup2(channel, kWatchdogChannel);
  ::fcntl(kWatchdogChannel, F_SETFD, FD_CLOEXEC);
  ::closefrom(kWatchdogChannel + 1);
  return kWatchdogChannel;
}

}  // namespace

void become_watchdog(int channel, const ProgramImage& image) {
  ProgramRules rules;
  const ssize_t size = ::recv(channel, &rules, sizeof rules, 0);
  if (size != sizeof rules) ::_exit(1);
  channel = leave_owner(channel, rules.owner);
  ::prctl(PR_SET_NAME, kWatchdogName.data());
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  ::signal(SIGCHLD, SIG_DFL);  // An inherited SIG_IGN would discard the exit code.

  std::array<int, 2> sockets{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets.data()) != 0) fail_start(channel);
  const pid_t program = ::fork();
  if (program < 0) fail_start(channel);
  if (program == 0) {
    ::close(sockets[0]);
    become_program(sockets[1], image, rules);
  }
  ::setpgid(program, program);

  // A copy of any other descriptor would keep the other end of a pipe or connection waiting.
  ::dup2(channel, kOwnerSocket);
  ::dup2(sockets[0], kProgramSocket);
  ::closefrom(kProgramSocket + 1);
  sigset_t all;
  sigfillset(&all);
  const int signals = ::signalfd(-1, &all, SFD_NONBLOCK);
  if (signals < 0) fail_start(kOwnerSocket);
  Watchdog(program, rules, signals).run();
  ::_exit(0);
}

void run_if_watchdog(int argc, char** argv) {
  if (argc < 3 || argv[0] != kWatchdogName) return;
  become_watchdog(kWatchdogChannel, {.file = argv[1], .words = argv + 2, .environment = environ});
}

}  // namespace witan::os
