// `witan task work`.
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <mutex>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "foundation/os/boot_time.h"
#include "foundation/os/pause.h"
#include "foundation/os/programs/job.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/keep_trying.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"
#include "program/cli/until_signal.h"
#include "recipes/tasks/commands/actions.h"
#include "recipes/tasks/library/queue_state.h"
#include "recipes/tasks/records.h"

namespace witan::cli {
namespace {

// The code of a handler's error tells the worker whether the task gets another attempt.
Error fail_with_retry(std::string message) { return {Code::Io, std::move(message)}; }
Error fail_without_retry(std::string message) { return {Code::Invalid, std::move(message)}; }

// A supervisor that signals all processes of a worker reaches the last one within this time.
constexpr Duration kSignalSpread = seconds(2);
// A wrapper, such as sudo, passes on a signal that the supervisor has also sent to the worker. SignalQueue drops only
// the repetitions of one sender.
constexpr Duration kSignalEcho = seconds(1);

// The exit codes of --no-retry-on. Error: Invalid.
Result<std::set<int>> final_exit_codes(const Arguments& arguments) {
  constexpr int kHighest = 255;
  std::set<int> codes;
  for (const std::string& list : arguments.all("--no-retry-on")) {
    for (const auto word : absl::StrSplit(list, ',')) {
      int code = 0;
      const bool is_number = absl::SimpleAtoi(word, &code);
      if (!is_number || code < 1 || code > kHighest) {
        return fail(Code::Invalid,
                    fmt::format("--no-retry-on {}: expected exit codes from 1 to {}, such as 64,65", list, kHighest));
      }
      codes.insert(code);
    }
  }
  return codes;
}

// Runs the program for each task, on several threads at once.
class TaskProgram {
 public:
  TaskProgram(const ClientCommand& command, const Arguments& arguments, std::set<int> final_codes)
      : json_(command.json), words_(arguments.program), final_codes_(std::move(final_codes)) {}

  Result<std::string> run(TaskAttempt& task) {
    const std::stop_callback on_hurry(hurry.get_token(), [&task] { task.release(); });
    // The retry must not start while the program ignores the SIGTERM of a timeout.
    library::retry_only_after_return(task);
    // The limit is that of the lease, so that the program of a cancelled task gets its notice.
    Result<os::JobResult> job =
        os::run_job({.words = words_,
                     .variables = {"WITAN_TASK_ID=" + task.id(), fmt::format("WITAN_TASK_ATTEMPT={}", task.attempt()),
                                   fmt::format("WITAN_TASK_TOKEN={}", task.fencing_token())},
                     .input = task.data(),
                     .max_output = tasks::kMaxData,
                     .stop = task.stop_token(),
                     .remaining = [&task] { return library::lease_time_of(task); },
                     // The processes of a failed attempt would run beside the next attempt.
                     .survivors = os::Survivors::DaemonsAfterSuccess,
                     .awaits_group = true});
    if (!job && job.error().code != Code::Exhausted) return give_up(task, job.error());
    if (job && !job->stopped) task.keep_result();
    // Another attempt would write too much again.
    Result<std::string> outcome = job ? conclude(task, *std::move(job)) : fail_without_retry(job.error().message);
    report(task, outcome ? "" : outcome.error().message);
    return outcome;
  }

  std::stop_source stop;
  std::stop_source hurry;  // ends the grace time
  std::atomic<int> exit_code = kDone;

 private:
  // Converts the end of the program to the result of a TaskHandler. Releases the task if the worker stops.
  Result<std::string> conclude(TaskAttempt& task, os::JobResult job) {
    // A program that was asked to stop may exit with 0 although its work is incomplete.
    if (job.stopped) return fail_with_retry("stopped");
    if (job.exit_code == 0) return std::move(job.output);

    // 1. A supervisor sends SIGTERM to each process. 2. The program ends. 3. The worker gets its signal.
    // Test: test_sigterm_for_worker_and_command_spends_no_attempt
    const bool signalled = asks_to_end(job.signal()) || job.watchdog_signalled;
    if (signalled) os::pause_for(kSignalSpread, stop.get_token());
    // Any exit code can be the program's answer to a signal, so a stopping worker trusts only the final codes.
    const bool is_final = final_codes_.contains(job.exit_code);
    if (stop.stop_requested() && (signalled || !is_final)) {
      task.release();
      return fail_with_retry("stopped: " + job.failure());
    }
    return is_final ? fail_without_retry(job.failure()) : fail_with_retry(job.failure());
  }

  // A worker that cannot start its program would spend the attempts of all tasks.
  Error give_up(TaskAttempt& task, const Error& error) {
    stop.request_stop();
    task.release();
    if (exit_code == kDone) exit_code = fail_program(error);
    return error;
  }

  // Prints the line of an attempt. `error` is empty after a success.
  void report(const TaskAttempt& task, const std::string& error) {
    wire::JsonObject json;
    json.bytes("id", task.id()).field("attempt", task.attempt()).field("ok", error.empty());
    if (!error.empty()) json.bytes("error", error);
    const std::string line = json_ ? json.line()
                                   : fmt::format("{}\t{}\t{}\n", one_line_of(task.id()), task.attempt(),
                                                 error.empty() ? "ok" : one_line_of(error));
    const std::lock_guard lock(output_);
    if (print_now(line) == kDone) return;
    // print_now() is silent about a closed pipe, which is the normal end only of a command that lists.
    if (errno == EPIPE && exit_code == kDone) print_error("witan: standard output has no reader, so the worker stops");
    exit_code = kError;
    stop.request_stop();
  }

  const bool json_;
  const std::vector<std::string>& words_;
  const std::set<int> final_codes_;  // fail a task without further attempts
  std::mutex output_;
};

}  // namespace

int work_on_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  SignalQueue signals;
  const std::string name = arguments.text("QUEUE");
  const std::string task = "work on " + one_line_of(name);
  const Result<std::set<int>> final_codes = final_exit_codes(arguments);
  if (!final_codes) {
    return fail_usage(final_codes.error().message);
  }
  if (const Result<> found = os::find_program(arguments.program[0]); !found) return fail_program(found.error());
  if (const Result<> found = check_start(client); !found) return fail_reading(command, task, found.error());
  const TaskQueue queue(client, name, arguments.duration("--ttl", seconds(10)));
  const WorkOptions options{.capacity = static_cast<int>(arguments.number("--capacity", 1)),
                            .tags = arguments.all("--tag"),
                            .name = arguments.text("--name"),
                            .grace = arguments.duration("--grace", {})};
  TaskProgram program(command, arguments, *final_codes);
  if (::isatty(STDERR_FILENO) == 1) print_error(fmt::format("Waiting for tasks of {}. Ctrl-C stops.", name));

  const auto handler = [&](TaskAttempt& attempt) { return program.run(attempt); };
  const auto work = [&] { return queue.work(program.stop.get_token(), handler, options); };
  int last_signal = 0;
  Instant last_signal_at;
  const Result<> result = run_with_signals(signals, work, [&](int signal) {
    if (signal == last_signal && os::boot_now() - last_signal_at < kSignalEcho) return;
    last_signal = signal;
    last_signal_at = os::boot_now();
    const bool is_first_stop = program.stop.request_stop();
    if (!is_first_stop) {
      program.hurry.request_stop();
    } else if (options.grace > Duration::zero()) {
      print_error("witan: finishing the running tasks; a second signal ends them");
    }
  });
  return result ? program.exit_code.load() : fail_with(command, task, result.error());
}

}  // namespace witan::cli
