#include "program/cli/reloaded_file.h"

#include <sys/stat.h>
#include <unistd.h>

#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/library/boot_clock.h"
#include "foundation/wire/json.h"
#include "program/cli/client_command.h"
#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

// Whether the exit code of a shell says nothing about the file.
bool is_inconclusive(const os::JobResult& result) {
  constexpr int kTemporaryFailure = 75;  // EX_TEMPFAIL of sysexits(3)
  constexpr int kTimedOut = 124;         // of timeout(1)
  const int code = result.exit_code;
  const bool not_executed = code == kNotExecutable || code == kUnknownProgram;
  // A command that handles a supervisor's signal can exit with any code.
  const bool signalled = result.signal() != 0 || result.watchdog_signalled;
  return code == kTemporaryFailure || code == kTimedOut || not_executed || signalled;
}

// The hidden file beside `path` that exists from before a change of `path` until the reload has succeeded.
std::string reload_mark_of(std::string path) { return path.insert(path.rfind('/') + 1, ".") + ".witan-reload"; }

}  // namespace

Result<> run_hook(const std::string& line, os::Job job, Duration limit) {
  constexpr size_t kShownOutput = 1000;  // as much as a job keeps of standard error
  job.words = {"/bin/sh", "-c", line};
  job.max_output = size_t{16} << 20;  // A check may print a whole configuration in a longer form.
  job.timeout = limit;
  // The command also ends while this process is paused.
  const Instant end = library::boot_now() + limit + job.notice;
  job.remaining = [end] { return end - library::boot_now(); };

  Result<os::JobResult> result = os::run_job(job);
  if (!result) {
    const bool has_run = result.error().code == Code::Exhausted;
    return fail(has_run ? Code::Unavailable : Code::Io, result.error().message);
  }
  if (result->stopped) {
    return fail(Code::Unavailable, fmt::format("no end within {} (--limit)", wire::duration_text(limit)));
  }
  if (result->exit_code == 0) return {};
  if (result->errors.empty()) result->errors = result->output.substr(0, kShownOutput);
  return fail(is_inconclusive(*result) ? Code::Unavailable : Code::Invalid, result->failure());
}

ReloadedFile::ReloadedFile(std::string path, bool has_reload, mode_t mode)
    : path_(std::move(path)), has_reload_(has_reload), file_(path_, mode) {}

bool ReloadedFile::differs(std::string_view bytes) {
  const Result<std::string> content = file_.read((bytes.size() >> 20) + 1);
  return !content || *content != bytes;
}

Result<> ReloadedFile::write(std::string_view bytes) {
  // The mark is on disk, so that the next follower makes up for a reload that has failed or was interrupted.
  if (has_reload_) TRY(os::replace_file(reload_mark_of(path_), "", DEFFILEMODE));
  const std::vector<std::string> lost = TRY(file_.replace(bytes));
  if (!lost.empty()) {
    print_error(fmt::format("witan: {} has lost what this user may not set: {}. Run the follower as root to avoid that",
                            path_, fmt::join(lost, ", ")));
  }
  return {};
}

Result<> ReloadedFile::reload(const std::function<Result<>()>& run) const {
  const std::string mark = reload_mark_of(path_);
  const bool due = has_reload_ && ::access(mark.c_str(), F_OK) == 0;
  if (due) TRY(run());
  ::unlink(mark.c_str());
  return {};
}

}  // namespace witan::cli
