#include "recipes/configuration/commands/hooks.h"

#include <fmt/format.h>

#include "client/library/boot_clock.h"
#include "foundation/wire/json.h"
#include "program/cli/client_command.h"
#include "program/cli/terminal.h"
#include "recipes/configuration/format.h"

namespace witan::cli {
namespace {

// Whether the exit code of a shell says nothing about the version.
bool is_inconclusive(const os::JobResult& result) {
  constexpr int kTemporaryFailure = 75;  // EX_TEMPFAIL of sysexits(3)
  constexpr int kTimedOut = 124;         // of timeout(1)
  const int code = result.exit_code;
  const bool not_executed = code == kNotExecutable || code == kUnknownProgram;
  // A command that handles a supervisor's signal can exit with any code.
  const bool signalled = result.signal() != 0 || result.watchdog_signalled;
  return code == kTemporaryFailure || code == kTimedOut || not_executed || signalled;
}

}  // namespace

FollowerHooks::FollowerHooks(const Arguments& arguments, os::ReplacedFile& file)
    : name_(arguments.text("NAME")), path_(arguments.text("FILE")), check_(arguments.text("--check")),
      reload_(arguments.text("--reload")), limit_(arguments.duration("--limit", seconds(10))), file_(file) {}

Result<> FollowerHooks::check(std::string_view bytes) {
  if (check_.empty()) return {};
  const std::shared_lock running(checking_);
  const Result<> checked = run_check(bytes);
  print_outcome(checked);
  if (!checked) return fail(checked.error().code, "check: " + checked.error().message);
  return {};
}

Result<> FollowerHooks::run_check(std::string_view bytes) const {
  if (stop_.stop_requested()) return fail(Code::Unavailable, "the follower was stopped");
  const os::DraftFile candidate = TRY(file_.draft(bytes));
  return run(check_, {.variables = {"WITAN_CONFIG_CANDIDATE=" + os::absolute_path(candidate.path())},
                      .input = std::string(bytes),
                      .stop = stop_.get_token()});
}

void FollowerHooks::print_outcome(const Result<>& checked) {
  const std::lock_guard lock(printing_);
  const bool repeated = checked == last_outcome_;
  last_outcome_ = checked;
  if (checked || stop_.stop_requested()) return;
  if (checked.error().code == Code::Invalid) {
    print_error("witan: the check has rejected a version: " + checked.error().message);
  } else if (!repeated) {
    print_error("witan: the check of a version has no result: " + checked.error().message);
  }
}

void FollowerHooks::stop_checks() {
  stop_.request_stop();
  const std::unique_lock ended(checking_, kEndTime);
}

Result<> FollowerHooks::reload(int64_t version) const {
  const Result<> reloaded = run(reload_, {.variables = {fmt::format("WITAN_CONFIG_VERSION={}", version)}});
  if (!reloaded) return fail(reloaded.error().code, "reload: " + reloaded.error().message);
  return {};
}

Result<> FollowerHooks::run(const std::string& line, os::Job job) const {
  job.words = {"/bin/sh", "-c", line};
  job.variables.push_back("WITAN_CONFIG_NAME=" + name_);
  job.variables.push_back("WITAN_CONFIG_FILE=" + path_);
  job.max_output = 16 * configuration::kMaxVersionBytes;  // A check may print its whole input in a longer form.
  job.timeout = limit_;
  // The command also ends while this process is paused.
  const Instant end = library::boot_now() + limit_ + job.notice;
  job.remaining = [end] { return end - library::boot_now(); };

  Result<os::JobResult> result = os::run_job(job);
  if (!result) {
    const bool has_run = result.error().code == Code::Exhausted;
    return fail(has_run ? Code::Unavailable : Code::Io, result.error().message);
  }
  if (result->stopped) {
    return fail(Code::Unavailable, fmt::format("no end within {} (--limit)", wire::duration_text(limit_)));
  }
  if (result->exit_code == 0) return {};
  if (result->errors.empty()) result->errors = result->output.substr(0, configuration::kMaxReasonBytes);
  return fail(is_inconclusive(*result) ? Code::Unavailable : Code::Invalid, result->failure());
}

}  // namespace witan::cli
