// run_job(): runs a command for one call, task, configuration or transition, with its input in memory.
#pragma once

#include <cstddef>
#include <cstdio>
#include <functional>
#include <stop_token>
#include <string>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/os/programs/messages.h"

namespace witan::os {

struct Job {
  std::vector<std::string> words;      // the program, which is searched in PATH, and its arguments
  std::vector<std::string> variables;  // "NAME=value", added to the environment
  std::string input;                   // standard input
  size_t max_output = size_t{1} << 20;
  std::FILE* output_to = nullptr;  // gets standard output as it arrives, which then is neither kept nor limited
  // On request, and after `timeout`, the program and its descendants get SIGTERM, and SIGKILL after `notice`.
  std::stop_token stop;
  Duration timeout = Duration::max();
  Duration notice = seconds(2);
  // The time for which the job may still run, such as Holding::remaining(). Then the job is killed, even if this
  // process is stopped. Called many times a second; null: no limit.
  std::function<Duration()> remaining;
  Survivors survivors = Survivors::Daemons;
  bool awaits_group = false;  // as in ProgramRules
  // For jobs of a server. Both outputs go only to JobResult::errors, and ProgramOwner::Server applies.
  bool isolated = false;
};

struct JobResult {
  int exit_code = 0;  // 128 + N after signal N
  std::string output;
  std::string errors;    // the last 1,000 bytes of standard error, which is also passed on to that of this process
  bool stopped = false;  // by Job::stop, Job::timeout or Job::remaining
  bool watchdog_signalled = false;  // as in ProgramStatus

  // The signal that has ended the program, or the last command of a shell; 0 for any other exit code.
  int signal() const;
  // "exit code 3: <errors>"
  std::string failure() const;
};

// Blocks until the program has ended, and all of its descendants but Job::survivors (ProcessTree). May be called on
// several threads at once. Errors: NotFound if there is no such program; Io if it cannot be started; Exhausted if its
// output exceeds Job::max_output, which stops the program.
Result<JobResult> run_job(const Job& job);

// Returns the error of run_job() for a program that does not exist or may not be executed.
Result<> find_program(const std::string& program);
// Converts an start_error() to the error of run_job().
Error program_error(const std::string& program, const Error& cause);

}  // namespace witan::os
