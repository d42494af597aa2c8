#include "cli/job.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <system_error>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "cli/actions.h"
#include "cli/program.h"
#include "cli/terminal.h"
#include "cli/watchdog.h"
#include "library/boot_clock.h"
#include "os/descriptor.h"

namespace witan::cli {
namespace {

constexpr size_t kKeptErrors = 1000;  // bytes
constexpr int kJobTickMs = 20;

Error job_error(const std::string& program, int number) {
  return {number == ENOENT ? Code::NotFound : Code::Io,
          fmt::format("the program {} cannot be started: {}", program, std::generic_category().message(number))};
}

// A pipe from the job. Both ends are invalid if the pipe cannot be created.
struct JobPipe {
  JobPipe() : JobPipe(ends()) {}

  // Appends the bytes that have arrived, and returns their number. A later call continues a long output.
  size_t read_into(std::string& text) {
    std::array<char, 64 << 10> buffer;
    const ssize_t size = ::read(ours.get(), buffer.data(), buffer.size());
    open = open && size != 0;
    if (size > 0) text.append(buffer.data(), static_cast<size_t>(size));
    return size > 0 ? static_cast<size_t>(size) : 0;
  }

  os::Descriptor ours;
  os::Descriptor theirs;
  bool open = true;

 private:
  explicit JobPipe(std::array<int, 2> pipe) : ours(pipe[0]), theirs(pipe[1]) {}
  static std::array<int, 2> ends() {
    std::array<int, 2> pipe = {-1, -1};
    if (::pipe2(pipe.data(), O_CLOEXEC) == 0) ::fcntl(pipe[0], F_SETFL, O_NONBLOCK);
    return pipe;
  }
};

// Closes the job's ends of the pipes.
Result<pid_t> spawn_job(const Job& job, JobPipe& output, JobPipe& errors) {
  const os::Descriptor output_end = std::move(output.theirs);
  const os::Descriptor errors_end = std::move(errors.theirs);
  // A file instead of a pipe, so that the job need not read its input.
  const os::Descriptor input(::memfd_create("input", MFD_CLOEXEC));
  if (!output_end.valid() || !errors_end.valid() || !input.valid() ||
      ::pwrite(input.get(), job.input.data(), job.input.size(), 0) != std::ssize(job.input)) {
    return job_error(job.words[0], errno);
  }
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawn_file_actions_adddup2(&files, input.get(), STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&files, (job.isolated ? errors_end : output_end).get(), STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&files, errors_end.get(), STDERR_FILENO);
  sigset_t none;
  sigemptyset(&none);
  sigset_t defaults = none;
  if (job.isolated) {
    ::posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
    sigfillset(&defaults);
  }
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setsigmask(&attributes, &none);
  ::posix_spawnattr_setsigdefault(&attributes, &defaults);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  std::vector<std::string> words = job.words;
  std::vector<std::string> environment = environment_with(job.variables);
  pid_t process = 0;
  const int error = ::posix_spawnp(&process, words[0].c_str(), &files, &attributes, pointers_to(words).data(),
                                   pointers_to(environment).data());
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&files);
  if (error != 0) return job_error(job.words[0], error);
  return process;
}

// Returns whether any bytes have arrived.
bool collect_output(const Job& job, JobPipe& output, JobPipe& errors, JobResult& result) {
  const size_t written = output.read_into(result.output);
  if (job.output_to != nullptr && written > 0) {
    std::fwrite(result.output.data(), 1, written, job.output_to);
    std::fflush(job.output_to);
    result.output.clear();
  }
  const size_t size = errors.read_into(result.errors);
  if (!job.isolated) std::fwrite(result.errors.data() + result.errors.size() - size, 1, size, stderr);
  result.errors.erase(0, result.errors.size() - std::min(result.errors.size(), kKeptErrors));
  return written + size > 0;
}

// The process remains as a zombie, so that the number of its group is not reused.
bool has_exited(pid_t process) {
  siginfo_t info{};
  return ::waitid(P_PID, static_cast<id_t>(process), &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid != 0;
}

}  // namespace

std::string JobResult::failure() const {
  const std::string text(absl::StripAsciiWhitespace(errors));
  return fmt::format("exit code {}{}{}", exit_code, text.empty() ? "" : ": ", text);
}

Result<JobResult> run_job(const Job& job) {
  std::unique_ptr<Watchdog> watchdog = TRY(Watchdog::start());
  JobPipe output;
  JobPipe errors;
  const pid_t process = TRY(spawn_job(job, output, errors));
  JobResult result;
  Instant kill_at = Instant::never();
  while (!has_exited(process) && result.output.size() <= job.max_output) {
    if (job.stop.stop_requested() && !std::exchange(result.stopped, true)) {
      ::kill(-process, SIGTERM);
      kill_at = library::boot_now() + job.notice;
    }
    const Duration left = std::min(kill_at - library::boot_now(), job.remaining ? job.remaining() : Duration::max());
    if (left <= Duration::zero()) break;
    watchdog->allow(process, left);
    std::array<pollfd, 2> ready = {pollfd{.fd = output.open ? output.ours.get() : -1, .events = POLLIN, .revents = 0},
                                   pollfd{.fd = errors.open ? errors.ours.get() : -1, .events = POLLIN, .revents = 0}};
    // A program that has closed both pipes is probably about to exit.
    ::poll(ready.data(), ready.size(), output.open || errors.open ? kJobTickMs : 1);
    collect_output(job, output, errors, result);
  }
  if (!job.spares_background || result.stopped || !has_exited(process)) ::kill(-process, SIGKILL);
  watchdog.reset();
  int status = 0;
  ::waitpid(process, &status, 0);
  // A pipe holds 1 MiB at most. The limit matters for a process that has left the group and keeps writing.
  for (int reads = 0; reads < 16 && collect_output(job, output, errors, result);) ++reads;
  if (result.output.size() > job.max_output) {
    return fail(Code::Exhausted, fmt::format("the program {} wrote more than {} bytes", job.words[0], job.max_output));
  }
  result.exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  // After a pause of this process, the watchdog may have killed the job.
  if (WIFSIGNALED(status) && job.remaining && job.remaining() <= Duration::zero()) result.stopped = true;
  return result;
}

Result<> find_program(const std::string& program) {
  const char* path = std::getenv("PATH");  // NOLINT(concurrency-mt-unsafe): no thread changes the environment
  std::vector<std::string> folders{""};
  if (!program.contains('/')) folders = absl::StrSplit(path != nullptr ? path : "/bin:/usr/bin", ':');
  int problem = ENOENT;
  for (const std::string& folder : folders) {
    const std::string file = folder.empty() ? program : fmt::format("{}/{}", folder, program);
    if (::access(file.c_str(), X_OK) == 0) return {};
    if (errno == EACCES) problem = EACCES;
  }
  return job_error(program, problem);
}

int fail_program(const Error& error) {
  print_error("witan: " + error.message);
  return error.code == Code::NotFound ? kUnknownProgram : kNotExecutable;
}

}  // namespace witan::cli
