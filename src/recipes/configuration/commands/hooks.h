// FollowerHooks: runs the commands --check and --reload of `witan config follow`.
#pragma once

#include <cstdint>
#include <mutex>
#include <shared_mutex>
#include <stop_token>
#include <string>
#include <string_view>

#include "foundation/base/time.h"
#include "foundation/os/files/replace_file.h"
#include "foundation/os/programs/job.h"
#include "program/cli/subcommand.h"

namespace witan::cli {

// The functions block, and may be called from any thread. The errors are those of run_hook(), and Io if the
// candidate cannot be written.
class FollowerHooks {
 public:
  // A stopped command has ended after this time, which covers its notice and SIGKILL.
  static constexpr Duration kEndTime = seconds(5);

  // `file` must outlive the hooks.
  FollowerHooks(const Arguments& arguments, os::ReplacedFile& file);

  // Accepts all bytes if there is no --check.
  Result<> check(std::string_view bytes);
  // Ends a running check, and returns when its candidate is deleted. Later checks fail.
  void stop_checks();

  Result<> reload(int64_t version) const;

  Duration limit() const { return limit_; }  // of each command

 private:
  // Writes the candidate, and runs --check.
  Result<> run_check(std::string_view bytes) const;
  // Prints the error of a check, but not again at each retry.
  void print_outcome(const Result<>& checked);
  // Runs `line` in the shell. Adds the variables and limits of both commands to `job`.
  Result<> run(const std::string& line, os::Job job) const;

  const std::string name_;
  const std::string path_;
  const std::string check_;
  const std::string reload_;
  const Duration limit_;
  os::ReplacedFile& file_;

  std::stop_source stop_;             // of checks
  std::shared_timed_mutex checking_;  // is shared by the running checks
  std::mutex printing_;               // guards last_outcome_
  Result<> last_outcome_;
};

}  // namespace witan::cli
