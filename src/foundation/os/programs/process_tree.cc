#include "foundation/os/programs/process_tree.h"

#include <link.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include <string_view>

#include <algorithm>
#include <cerrno>
#include <chrono>

#include "foundation/base/check.h"
#include "foundation/os/boot_time.h"
#include "foundation/os/machine.h"
#include "foundation/os/programs/executable.h"
#include "foundation/os/programs/watchdog.h"

namespace witan::os {
namespace {

// The arguments or the environment for exec(), which point into `words`.
std::vector<char*> pointers_to(std::vector<std::string>& words) {
  std::vector<char*> pointers;
  pointers.reserve(words.size() + 1);
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

// The two ends of the socket between the owner and its watchdog.
struct ChannelEnds {
  int owner = -1;
  int watchdog = -1;
};

// Starts the watchdog as a copy of this process, which is the fastest way for a small process.
Result<pid_t> fork_watchdog(const ProgramSpec& spec, const ProgramImage& image, ChannelEnds channel) {
  sigset_t all;
  sigfillset(&all);
  sigset_t former;
  ::pthread_sigmask(SIG_SETMASK, &all, &former);
  const pid_t watchdog = ::fork();
  const int error = errno;
  if (watchdog == 0) {
    // The program would inherit this copy until its start, and so hide the owner's death from the watchdog.
    ::close(channel.owner);
    for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; ++stream) ::dup2(spec.streams[stream], stream);
    become_watchdog(channel.watchdog, image);
  }
  ::pthread_sigmask(SIG_SETMASK, &former, nullptr);
  if (watchdog < 0) return start_error(error);
  return watchdog;
}

// Starts the watchdog as a new run of this executable. /proc/self/exe outlasts an upgrade that replaces the file.
Result<pid_t> spawn_watchdog(const ProgramSpec& spec, const ProgramImage& image, int channel) {
  std::vector<std::string> words = {std::string(kWatchdogName), image.file};
  words.insert(words.end(), spec.words.begin(), spec.words.end());
  const std::vector<char*> arguments = pointers_to(words);

  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  sigset_t all;
  sigfillset(&all);
  ::posix_spawnattr_setsigmask(&attributes, &all);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);

  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  int error = 0;
  for (int stream = STDIN_FILENO; stream <= STDERR_FILENO && error == 0; ++stream) {
    error = ::posix_spawn_file_actions_adddup2(&files, spec.streams[stream], stream);
  }
  if (error == 0) error = ::posix_spawn_file_actions_adddup2(&files, channel, kWatchdogChannel);
  // Asio opens sockets without O_CLOEXEC.
  if (error == 0) error = ::posix_spawn_file_actions_addclosefrom_np(&files, kWatchdogChannel + 1);
  pid_t watchdog = 0;
  if (error == 0) {
    error = ::posix_spawn(&watchdog, "/proc/self/exe", &files, &attributes, arguments.data(), image.environment);
  }
  ::posix_spawn_file_actions_destroy(&files);
  ::posix_spawnattr_destroy(&attributes);
  if (error != 0) return start_error(error);
  return watchdog;
}

// An upgrade may delete the shared libraries of this process. A new run of the executable then dies in the loader.
bool has_lost_a_library() {
  const auto is_lost = [](dl_phdr_info* library, size_t /*size*/, void* /*data*/) -> int {
    const bool is_file = std::string_view(library->dlpi_name).contains('/');
    return is_file && ::access(library->dlpi_name, R_OK) != 0 ? 1 : 0;
  };
  return ::dl_iterate_phdr(is_lost, nullptr) != 0;
}

Result<pid_t> start_watchdog(const ProgramSpec& spec, const ProgramImage& image, ChannelEnds channel) {
  if (spec.rules.owner == ProgramOwner::Command || has_lost_a_library()) return fork_watchdog(spec, image, channel);
  Result<pid_t> spawned = spawn_watchdog(spec, image, channel.watchdog);
  if (spawned || spawned.error().code == Code::Exhausted) return spawned;
  return fork_watchdog(spec, image, channel);  // as in a chroot without /proc
}

}  // namespace

Result<std::unique_ptr<ProcessTree>> ProcessTree::prepare(ProgramSpec spec) {
  CHECK(!spec.words.empty());
  std::vector<std::string> environment = environment_with(spec.variables);
  // The output of a check is stored, and scripts print their environment when they fail.
  if (spec.rules.owner == ProgramOwner::Server) std::erase_if(environment, is_secret_of_server);
  spec.rules.open_files = original_open_files();
  const std::string file = TRY(find_executable(spec.words[0], environment));
  std::vector<char*> word_pointers = pointers_to(spec.words);
  std::vector<char*> environment_pointers = pointers_to(environment);
  const ProgramImage image{file.c_str(), word_pointers.data(), environment_pointers.data()};

  std::array<int, 2> sockets{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets.data()) != 0) return start_error(errno);
  Descriptor ours(sockets[0]);
  const Descriptor theirs(sockets[1]);
  if (::send(ours.get(), &spec.rules, sizeof spec.rules, MSG_NOSIGNAL) < 0) return start_error(errno);
  const pid_t watchdog = TRY(start_watchdog(spec, image, {ours.get(), theirs.get()}));
  return std::unique_ptr<ProcessTree>(new ProcessTree(std::move(ours), watchdog));
}

ProcessTree::~ProcessTree() {
  // Longer than the watchdog waits for killed descendants. Only a program that cannot be killed takes this long.
  constexpr milliseconds kPatience = seconds(3);
  if (watchdog_ == 0) return;
  ::shutdown(channel_.get(), SHUT_WR);  // The watchdog then acts as after the death of this process.
  while (poll().phase != ProgramStatus::Phase::Ended) {
    if (!wait_for_message(kPatience)) return;
  }
  ::waitpid(watchdog_, nullptr, 0);
}

void ProcessTree::run() { send({.kind = WatchdogOrder::Kind::Run}); }

void ProcessTree::allow(Duration limit) {
  const Instant now = boot_now();
  send({.kind = WatchdogOrder::Kind::Allow, .deadline = now + std::min(limit, Instant::never() - now)});
}

void ProcessTree::signal(int signal) { send({.kind = WatchdogOrder::Kind::Signal, .signal = signal}); }

void ProcessTree::stop() { send({.kind = WatchdogOrder::Kind::Stop}); }

void ProcessTree::send(const WatchdogOrder& order) {
  if (poll().phase == ProgramStatus::Phase::Ended || watchdog_ == 0) return;
  // An operator may have paused all processes with the name of this program, and continued only this process.
  ::kill(watchdog_, SIGCONT);
  for (;;) {
    const ssize_t sent = ::send(channel_.get(), &order, sizeof order, MSG_NOSIGNAL);
    if (sent >= 0 || errno != EINTR) return;
  }
}

const ProgramStatus& ProcessTree::poll() {
  while (status_.phase != ProgramStatus::Phase::Ended) {
    const ssize_t size = ::recv(channel_.get(), &status_, sizeof status_, MSG_DONTWAIT);
    if (size == 0) on_watchdog_lost();
    // ECONNRESET comes once if the watchdog has exited with unread orders, and its reports follow.
    if (size < 0 && errno != ECONNRESET) break;
  }
  return status_;
}

const ProgramStatus& ProcessTree::wait_for(ProgramStatus::Phase phase) {
  while (poll().phase < phase) wait_for_message(std::chrono::hours(1));
  return status_;
}

bool ProcessTree::wait_for_message(milliseconds limit) const {
  pollfd ready{.fd = channel_.get(), .events = POLLIN};
  return ::poll(&ready, 1, static_cast<int>(limit.count())) != 0;
}

// The watchdog's Lifeline has killed the process group.
void ProcessTree::on_watchdog_lost() {
  // The likely cause of such an early death is a lack of memory, which is no fault of the program.
  if (status_.phase == ProgramStatus::Phase::Starting) status_.start_errno = EAGAIN;
  status_.phase = ProgramStatus::Phase::Ended;
  status_.ended_by = SIGKILL;
  status_.exit_code = kSignalExitBase + SIGKILL;
}

bool ProcessTree::try_reap() {
  if (watchdog_ == 0) return true;
  if (poll().phase != ProgramStatus::Phase::Ended) return false;
  const pid_t reaped = ::waitpid(watchdog_, nullptr, WNOHANG);
  if (reaped != 0) watchdog_ = 0;
  return watchdog_ == 0;
}

}  // namespace witan::os
