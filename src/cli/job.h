// run_job(): runs a command for one call, task, configuration or transition, with its input in memory.
#pragma once

#include <cstddef>
#include <cstdio>
#include <functional>
#include <stop_token>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"

namespace witan::cli {

struct Job {
  std::vector<std::string> words;      // the program, which is searched in PATH, and its arguments
  std::vector<std::string> variables;  // "NAME=value", added to the environment
  std::string input;                   // standard input
  size_t max_output = size_t{1} << 20;
  std::FILE* output_to = nullptr;  // gets standard output as it arrives, which then is neither kept nor limited
  // On request the job gets SIGTERM, and SIGKILL after `notice`.
  std::stop_token stop;
  Duration notice = seconds(2);
  // The time for which the job may still run, such as Holding::remaining(). Then the job is killed, even if this
  // process is stopped. Called many times a second; null: no limit.
  std::function<Duration()> remaining;
  // If the program ends by itself, the other processes of its group keep running.
  bool spares_background = false;
  // For jobs of a server. Both outputs go only to JobResult::errors, and the job inherits neither descriptors nor
  // ignored signals.
  bool isolated = false;
};

struct JobResult {
  int exit_code = 0;  // 128 + N after signal N
  std::string output;
  std::string errors;    // the last 1,000 bytes of standard error, which is also passed on to that of this process
  bool stopped = false;  // by Job::stop or Job::remaining

  // "exit code 3: <errors>"
  std::string failure() const;
};

// Blocks until the program has ended. The program has a process group of its own, which is killed as a whole when the
// program ends or this process dies. May be called on several threads at once. Errors: NotFound if there is no such
// program; Io if it cannot be started; Exhausted if its output exceeds Job::max_output.
Result<JobResult> run_job(const Job& job);

// Returns the error of run_job() for a program that does not exist or may not be executed.
Result<> find_program(const std::string& program);
// Prints such an error, and returns the exit code of a shell for it.
int fail_program(const Error& error);

}  // namespace witan::cli
