#include "os/launcher.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <optional>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "base/check.h"
#include "env/timer.h"
#include "os/descriptor.h"
#include "os/resources.h"

namespace witan::os {
namespace {

// Children are polled, so that no signal handler is needed and endless output costs one read in each interval.
constexpr Duration kChildPollInterval = milliseconds(20);

Error launch_error(const std::string& program, int error) {
  return {is_shortage(error) ? Code::Exhausted : Code::Invalid,
          fmt::format("cannot run {}: {}", program, std::generic_category().message(error))};
}

Result<pid_t> spawn_group(std::vector<std::string>& command, const Descriptor& output) {
  std::vector<char*> arguments;
  for (std::string& word : command) arguments.push_back(word.data());
  arguments.push_back(nullptr);

  posix_spawnattr_t attributes;
  posix_spawn_file_actions_t actions;
  CHECK(posix_spawnattr_init(&attributes) == 0 && posix_spawn_file_actions_init(&actions) == 0);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigfillset(&signals);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  // The leader of a session cannot leave its process group.
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);

  pid_t pid = 0;
  int error = posix_spawn_file_actions_adddup2(&actions, output.get(), STDOUT_FILENO);
  if (error == 0) error = posix_spawn_file_actions_adddup2(&actions, output.get(), STDERR_FILENO);
  if (error == 0) error = posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  // Asio opens sockets without O_CLOEXEC.
  if (error == 0) error = posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
  if (error == 0) error = posix_spawnp(&pid, arguments[0], &actions, &attributes, arguments.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  posix_spawnattr_destroy(&attributes);
  if (error != 0) return launch_error(command[0], error);
  return pid;
}

// A pipe of which only this process has the ends. When one end is closed, the kernel sends the signal of the other end
// to its owner (fcntl(2), F_SETSIG). Unlike PR_SET_PDEATHSIG, this also reaches the children of a program.
struct Lifeline {
  void tie_to(pid_t group) const {
    for (const int end : {reading.get(), writing.get()}) {
      ::fcntl(end, F_SETOWN, -group);
      ::fcntl(end, F_SETSIG, SIGKILL);
      ::fcntl(end, F_SETFL, O_ASYNC);
    }
  }

  Descriptor reading;
  Descriptor writing;
};

// Returns true if no child is left in the group. The first process of a container also inherits the group's orphans.
bool reap_group(pid_t group) {
  pid_t reaped = 0;
  do {
    reaped = ::waitpid(-group, nullptr, WNOHANG);
  } while (reaped > 0);
  return reaped < 0;
}

class SystemLauncher final : public env::Launcher {
 public:
  SystemLauncher(env::Loop& loop, size_t spare) : loop_(loop), descriptors_(descriptor_limit(spare)) {
    std::signal(SIGCHLD, SIG_DFL);  // an inherited SIG_IGN would discard the exit codes
  }

  std::unique_ptr<env::Operation> launch(std::vector<std::string> command, size_t max_output, Done done) override;

 private:
  class Child;

  void kill_group(pid_t group) {
    ::kill(-group, SIGKILL);
    killed_.push_back(group);
    reap();
  }

  // Does not block, because a killed process can hang in the kernel.
  void reap() {
    std::erase_if(killed_, reap_group);
    if (!killed_.empty()) timer_.start(kChildPollInterval, [this] { reap(); });
  }

  env::Loop& loop_;
  const int descriptors_;
  std::vector<pid_t> killed_;
  env::Timer timer_{loop_};
};

class SystemLauncher::Child final : public env::Operation {
 public:
  Child(SystemLauncher& launcher, std::vector<std::string> command, size_t max_output, Launcher::Done done)
      : launcher_(launcher), max_output_(max_output), done_(std::move(done)), timer_(launcher.loop_) {
    timer_.start({}, [this, started = spawn(command)] { started ? poll() : finish(started.error()); });
  }
  ~Child() override {
    if (pid_ > 0) launcher_.kill_group(pid_);
  }

 private:
  Result<> spawn(std::vector<std::string>& command) {
    if (command.empty()) return fail(Code::Invalid, "the command is empty");
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return launch_error(command[0], errno);
    Descriptor reading(ends[0]);
    const Descriptor writing(ends[1]);
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return launch_error(command[0], errno);
    lifeline_.emplace(Lifeline{Descriptor(ends[0]), Descriptor(ends[1])});
    if (lifeline_->writing.get() >= launcher_.descriptors_) return launch_error(command[0], EMFILE);
    CHECK(::fcntl(reading.get(), F_SETFL, O_NONBLOCK) == 0);
    pid_ = TRY(spawn_group(command, writing));
    lifeline_->tie_to(pid_);
    pipe_.emplace(std::move(reading));
    return {};
  }

  void poll() {
    // WNOWAIT keeps the zombie, so that no other group gets the id before the destructor has sent its signal.
    siginfo_t ended{};
    ::waitid(P_PID, pid_, &ended, WEXITED | WNOHANG | WNOWAIT);
    std::array<char, 64 << 10> buffer;
    const ssize_t size = ::read(pipe_->get(), buffer.data(), buffer.size());
    if (size > 0) output_.append(buffer.data(), std::min<size_t>(size, max_output_ - output_.size()));
    if (ended.si_pid == 0) return timer_.start(kChildPollInterval, [this] { poll(); });
    finish(env::ProgramExit{ended.si_status + (ended.si_code == CLD_EXITED ? 0 : 128), std::move(output_)});
  }

  void finish(Result<env::ProgramExit> result) { std::exchange(done_, nullptr)(std::move(result)); }

  SystemLauncher& launcher_;
  const size_t max_output_;
  Launcher::Done done_;
  env::Timer timer_;
  pid_t pid_ = 0;
  std::optional<Descriptor> pipe_;
  std::optional<Lifeline> lifeline_;
  std::string output_;
};

std::unique_ptr<env::Operation> SystemLauncher::launch(std::vector<std::string> command, size_t max_output, Done done) {
  return std::make_unique<Child>(*this, std::move(command), max_output, std::move(done));
}

}  // namespace

std::unique_ptr<env::Launcher> make_launcher(env::Loop& loop, size_t spare_descriptors) {
  return std::make_unique<SystemLauncher>(loop, spare_descriptors);
}

}  // namespace witan::os
