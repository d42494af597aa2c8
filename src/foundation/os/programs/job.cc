#include "foundation/os/programs/job.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <memory>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/os/boot_time.h"
#include "foundation/os/descriptor.h"
#include "foundation/os/programs/executable.h"
#include "foundation/os/programs/process_tree.h"

namespace witan::os {
namespace {

constexpr size_t kKeptErrors = 1000;  // bytes
constexpr int kJobTickMs = 20;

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

  Descriptor ours;
  Descriptor theirs;
  bool open = true;

 private:
  explicit JobPipe(std::array<int, 2> pipe) : ours(pipe[0]), theirs(pipe[1]) {}
  static std::array<int, 2> ends() {
    std::array<int, 2> pipe = {-1, -1};
    if (::pipe2(pipe.data(), O_CLOEXEC) == 0) ::fcntl(pipe[0], F_SETFL, O_NONBLOCK);
    return pipe;
  }
};

// Closes the job's ends of the pipes. Errors: as start_error().
Result<std::unique_ptr<ProcessTree>> prepare_job(const Job& job, JobPipe& output, JobPipe& errors) {
  const Descriptor output_end = std::move(output.theirs);
  const Descriptor errors_end = std::move(errors.theirs);
  // A file instead of a pipe, so that the job need not read its input.
  const Descriptor input(::memfd_create("input", MFD_CLOEXEC));
  if (!output_end.valid() || !errors_end.valid() || !input.valid()) return start_error(errno);
  const ssize_t written = ::pwrite(input.get(), job.input.data(), job.input.size(), 0);
  if (written != std::ssize(job.input)) return start_error(written < 0 ? errno : ENOMEM);
  return ProcessTree::prepare(
      {.words = job.words,
       .variables = job.variables,
       .streams = {input.get(), (job.isolated ? errors_end : output_end).get(), errors_end.get()},
       .rules = {.notice = job.notice,
                 .survivors = job.survivors,
                 .owner = job.isolated ? ProgramOwner::Server : ProgramOwner::Command,
                 .awaits_group = job.awaits_group}});
}

// Returns whether any bytes have arrived.
bool collect_output(const Job& job, JobPipe& output, JobPipe& errors, JobResult& result) {
  const size_t written = output.read_into(result.output);
  if (job.output_to != nullptr && written > 0) {
    std::fwrite(result.output.data(), 1, written, job.output_to);
    std::fflush(job.output_to);
    result.output.clear();
  }
  // One byte above the limit shows the excess. A stopped program may write any amount during its notice.
  if (result.output.size() > job.max_output) result.output.resize(job.max_output + 1);
  const size_t size = errors.read_into(result.errors);
  if (!job.isolated) std::fwrite(result.errors.data() + result.errors.size() - size, 1, size, stderr);
  result.errors.erase(0, result.errors.size() - std::min(result.errors.size(), kKeptErrors));
  return written + size > 0;
}

// Runs the program, and collects its output until the tree has ended.
JobResult supervise_job(const Job& job, ProcessTree& tree, JobPipe& output, JobPipe& errors) {
  JobResult result;
  const Instant started = boot_now();
  if (job.remaining) tree.allow(job.remaining());
  tree.run();
  while (tree.poll().phase != ProgramStatus::Phase::Ended) {
    const bool late = boot_now() - started >= job.timeout;
    if (job.stop.stop_requested() || late || result.output.size() > job.max_output) tree.stop();
    std::array ready = {pollfd{.fd = tree.descriptor(), .events = POLLIN},
                        pollfd{.fd = output.open ? output.ours.get() : -1, .events = POLLIN},
                        pollfd{.fd = errors.open ? errors.ours.get() : -1, .events = POLLIN}};
    ::poll(ready.data(), ready.size(), kJobTickMs);
    collect_output(job, output, errors, result);
    if (job.remaining) tree.allow(job.remaining());
  }
  // A pipe holds 1 MiB at most, which takes 16 reads. The limit matters for a survivor that keeps writing.
  for (int reads = 0; reads < 16; ++reads) {
    const bool arrived = collect_output(job, output, errors, result);
    if (!arrived) break;
  }
  return result;
}

}  // namespace

int JobResult::signal() const {
  const int number = exit_code - kSignalExitBase;
  return number > 0 && number < NSIG ? number : 0;
}

std::string JobResult::failure() const {
  const std::string text(absl::StripAsciiWhitespace(errors));
  return fmt::format("exit code {}{}{}", exit_code, text.empty() ? "" : ": ", text);
}

Result<JobResult> run_job(const Job& job) {
  JobPipe output;
  JobPipe errors;
  const Result<std::unique_ptr<ProcessTree>> tree = prepare_job(job, output, errors);
  if (!tree) return program_error(job.words[0], tree.error());
  JobResult result = supervise_job(job, **tree, output, errors);
  const ProgramStatus& status = (*tree)->poll();
  if (status.start_errno != 0) return program_error(job.words[0], execution_error(status.start_errno));
  if (result.output.size() > job.max_output) {
    return fail(Code::Exhausted, fmt::format("the program {} wrote more than {} bytes", job.words[0], job.max_output));
  }
  result.exit_code = status.exit_code;
  result.stopped = status.stopped;
  result.watchdog_signalled = status.watchdog_signalled;
  return result;
}

Result<> find_program(const std::string& program) {
  const Result<std::string> file = find_executable(program, environment_with({}));
  if (!file) return program_error(program, file.error());
  return {};
}

Error program_error(const std::string& program, const Error& cause) {
  return {cause.code == Code::NotFound ? Code::NotFound : Code::Io,
          fmt::format("the program {} cannot be started: {}", program, cause.message)};
}

}  // namespace witan::os
