#include "cli/program.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string_view>

#include <fmt/format.h>

namespace witan::cli {
namespace {

bool wants_terminal(int signal) { return signal == SIGTTIN || signal == SIGTTOU; }

// The arguments of become_program().
struct Launch {
  char** words;
  char** environment;
  const sigset_t& mask;
  const Terminal* terminal;  // null: the program does not become the foreground process group
  pid_t parent;
  int report;  // receives errno if the program cannot be executed
};

// Runs in the forked child. Calls only system functions, because other threads may have held locks during the fork.
[[noreturn]] void become_program(const Launch& launch) {
  ::setpgid(0, 0);
  if (launch.terminal != nullptr) launch.terminal->give_to(::getpid());
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != launch.parent) ::_exit(1);  // The parent died before the call of prctl().
  // Waits until the KeyListener is in the group, so that no Ctrl-C reaches the program unnoticed.
  char none = 0;
  while (::read(launch.report, &none, 1) < 0 && errno == EINTR) {
  }
  ::pthread_sigmask(SIG_SETMASK, &launch.mask, nullptr);
  ::execvpe(launch.words[0], launch.words, launch.environment);
  const int error = errno;
  [[maybe_unused]] const ssize_t written = ::write(launch.report, &error, sizeof error);
  ::_exit(1);
}

// Returns 0 when the child has become the program, and errno if it could not.
int wait_for_launch(int report) {
  int error = 0;
  return ::read(report, &error, sizeof error) == sizeof error ? error : 0;
}

}  // namespace

std::vector<std::string> environment_with(std::vector<std::string> variables) {
  const size_t added = variables.size();
  for (char** variable = environ; *variable != nullptr; ++variable) {
    const std::string_view text = *variable;
    const std::string_view name = text.substr(0, text.find('=') + 1);
    const auto end = variables.begin() + static_cast<ptrdiff_t>(added);
    if (std::none_of(variables.begin(), end, [&](const std::string& one) { return one.starts_with(name); })) {
      variables.emplace_back(text);
    }
  }
  return variables;
}

std::vector<char*> pointers_to(std::vector<std::string>& words) {
  std::vector<char*> pointers;
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

Terminal::Terminal() : fd_(::open("/dev/tty", O_RDWR | O_CLOEXEC)) {
  if (exists()) ::tcgetattr(fd_.get(), &modes_);
}
bool Terminal::is_ours() const { return exists() && ::tcgetpgrp(fd_.get()) == ::getpgrp(); }
void Terminal::give_to(pid_t group) const { ::tcsetpgrp(fd_.get(), group); }
void Terminal::take_back_from(pid_t group) const {
  if (exists() && ::tcgetpgrp(fd_.get()) == group) ::tcsetpgrp(fd_.get(), ::getpgrp());
}
void Terminal::restore_modes() const {
  if (is_ours()) ::tcsetattr(fd_.get(), TCSADRAIN, &modes_);
}

Result<std::unique_ptr<Program>> Program::start(const std::vector<std::string>& words,
                                                const std::vector<std::string>& variables, SignalQueue& signals) {
  std::unique_ptr<Program> program(new Program(signals));
  std::unique_ptr<Watchdog> watchdog = TRY(Watchdog::start(&program->descendants_));
  std::vector<std::string> arguments = words;
  std::vector<std::string> environment = environment_with(variables);
  std::vector<char*> argument_pointers = pointers_to(arguments);
  std::vector<char*> environment_pointers = pointers_to(environment);
  const Terminal& terminal = program->terminal_;
  // In a pipeline, another process of the same job may need the terminal. The program is then moved to the foreground
  // only after SIGTTIN or SIGTTOU has stopped the program: see on_stopped().
  const bool has_terminal = terminal.is_ours() && ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1;
  // A pair of sockets, because the child first waits for the end of its input, and then reports.
  int report[2] = {-1, -1};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, report) != 0) {
    return fail(Code::Io, fmt::format("no sockets can be created: {}", std::strerror(errno)));
  }
  const os::Descriptor read_end(report[0]);
  os::Descriptor write_end(report[1]);
  const Launch launch{.words = argument_pointers.data(),
                      .environment = environment_pointers.data(),
                      .mask = signals.former_mask(),
                      .terminal = has_terminal ? &terminal : nullptr,
                      .parent = ::getpid(),
                      .report = write_end.get()};
  const pid_t process = ::fork();
  if (process < 0) return fail(Code::Io, fmt::format("no process can be started: {}", std::strerror(errno)));
  if (process == 0) become_program(launch);
  ::setpgid(process, process);                // The child may not have run yet.
  watchdog->allow(process, Duration::max());  // before the program runs, because this process may die at any time
  if (terminal.exists()) program->key_listener_.emplace(process);
  ::shutdown(read_end.get(), SHUT_WR);
  {
    const os::Descriptor closed = std::move(write_end);
  }
  if (const int error = wait_for_launch(read_end.get()); error != 0) {
    ::waitpid(process, nullptr, 0);
    terminal.take_back_from(process);
    return fail(error == ENOENT ? Code::NotFound : Code::Io,
                fmt::format("the program {} cannot be started: {}", words[0], std::strerror(error)));
  }
  program->process_ = process;
  program->watchdog_ = std::move(watchdog);
  program->has_terminal_ = has_terminal;
  return program;
}

Program::~Program() {
  if (watchdog_ == nullptr) return;
  send(SIGKILL);
  ::waitpid(process_, nullptr, 0);
}

void Program::allow(Duration limit) {
  if (limit <= Duration::zero()) return send(SIGKILL);
  watchdog_->allow(process_, limit);
  resume();
}

void Program::send(int signal) {
  killed_ = killed_ || signal == SIGKILL;
  ::kill(-process_, signal);
  if (signal == SIGKILL) descendants_.kill();
}

// Stops at a child that has an owner, because the id of that child must not be reused yet.
void Program::reap_orphans() {
  for (;;) {
    siginfo_t info{};
    if (::waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) != 0) return;
    if (key_listener_ && info.si_pid == key_listener_->process()) {
      finish_key_listener();
      continue;
    }
    if (info.si_pid == 0 || info.si_pid == process_ || info.si_pid == watchdog_->process()) return;
    ::waitpid(info.si_pid, nullptr, 0);
  }
}

void Program::finish_key_listener() {
  if (key_listener_ && key_listener_->finish()) signals_.note_interrupt();
}

std::optional<int> Program::ended(bool lost) {
  reap_orphans();
  siginfo_t info{};
  while (::waitid(P_PID, static_cast<id_t>(process_), &info, WSTOPPED | WNOHANG) == 0 && info.si_pid != 0) {
    on_stopped(info.si_status);
    info = {};
  }
  info = {};
  // The process remains as a zombie, so that the number of its group is not reused before the watchdog has ended.
  if (::waitid(P_PID, static_cast<id_t>(process_), &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid == 0) {
    return std::nullopt;
  }
  finish_key_listener();
  if (killed_ || lost) send(SIGKILL);  // processes that the program has started
  watchdog_.reset();
  ::waitpid(process_, nullptr, 0);
  terminal_.take_back_from(process_);
  if (info.si_code == CLD_EXITED) return info.si_status;
  terminal_.restore_modes();
  return 128 + info.si_status;
}

void Program::on_stopped(int signal) {
  if (!terminal_.exists()) return;  // No job control: the sender of the stop signal must send SIGCONT.
  stopped_by_ = signal;
  terminal_.take_back_from(process_);
  if (wants_terminal(signal)) has_terminal_ = true;
  if (!wants_terminal(signal) || !terminal_.is_ours()) SignalQueue::stop_job();
}

// Called only after the check that the lock is still held, because hours may have passed since the program was stopped.
void Program::resume() {
  if (stopped_by_ == 0) return;
  // In the background, a program that needs the terminal remains stopped until the user types `fg`.
  if (wants_terminal(stopped_by_) && !terminal_.is_ours()) return;
  if (has_terminal_ && terminal_.is_ours()) terminal_.give_to(process_);
  stopped_by_ = 0;
  send(SIGCONT);
}

}  // namespace witan::cli
