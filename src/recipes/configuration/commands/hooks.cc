#include "recipes/configuration/commands/hooks.h"

#include <fmt/format.h>

#include "program/cli/reloaded_file.h"
#include "program/cli/terminal.h"

namespace witan::cli {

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
  job.variables.push_back("WITAN_CONFIG_NAME=" + name_);
  job.variables.push_back("WITAN_CONFIG_FILE=" + path_);
  return run_hook(line, std::move(job), limit_);
}

}  // namespace witan::cli
