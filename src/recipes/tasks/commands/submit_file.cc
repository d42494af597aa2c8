// `witan task submit --lines` and `--from`.
#include <unistd.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/library/boot_clock.h"
#include "foundation/os/input_file.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"
#include "recipes/tasks/commands/actions.h"
#include "recipes/tasks/library/conversions.h"
#include "recipes/tasks/task_line.h"

namespace witan::cli {
namespace {

constexpr size_t kMaxTaskFileMiB = 256;
constexpr size_t kMaxTasksOfFile = 2'000'000;  // their ids take about as much memory as the largest file
constexpr size_t kTasksOfCall = 1024;          // bounds the memory for parsed lines

// Reads the tasks of a text, one from each line that is not empty. A copy continues from the same line.
class TaskLines {
 public:
  enum class Format : uint8_t { Data, Json };

  // `text` must outlive the object. An id in `settings` is the prefix of the line numbers.
  TaskLines(std::string_view text, Format format, TaskSpec settings)
      : rest_(text), format_(format), settings_(std::move(settings)) {
    skip_empty_lines();
  }

  bool at_end() const { return rest_.empty(); }
  size_t number() const { return number_; }  // of the next line

  // Requires a line. Errors: Invalid.
  Result<TaskSpec> next() {
    const std::string_view line = rest_.substr(0, rest_.find('\n'));
    tasks::Submission task = library::task_submission(settings_);
    if (!settings_.id.empty()) task.id += fmt::format("-{}", number_);
    if (format_ == Format::Json) {
      task = TRY(tasks::parse_task_line(line, std::move(task)));
    } else {
      task.data = line;
    }
    TRY(tasks::check(task));
    rest_.remove_prefix(line.size());
    skip_empty_lines();
    return library::task_spec(std::move(task));
  }

 private:
  // Moves to the start of the next line with a task.
  void skip_empty_lines() {
    // Spaces are data unless the line is JSON.
    const std::string_view blanks = format_ == Format::Json ? " \t\n" : "\n";
    while (!rest_.empty() && blanks.contains(rest_.front())) {
      if (rest_.front() == '\n') ++number_;
      rest_.remove_prefix(1);
    }
  }

  std::string_view rest_;
  Format format_;
  TaskSpec settings_;
  size_t number_ = 1;
};

Result<std::string> read_task_file(const std::string& path) {
  if (path == "-" && ::isatty(STDIN_FILENO) == 1) print_error("Type a task on each line, and end with Ctrl-D:");
  const std::string bytes =
      TRY(path == "-" ? os::read_to_end(STDIN_FILENO, kMaxTaskFileMiB) : os::read_whole_file(path, kMaxTaskFileMiB));
  return os::normalize_text(bytes);
}

// Errors: Invalid, with the first wrong line.
Result<size_t> count_task_lines(TaskLines lines) {
  std::map<std::string, size_t> numbers;  // of the lines, by id
  while (!lines.at_end()) {
    if (numbers.size() == kMaxTasksOfFile) {
      return fail(Code::Invalid, fmt::format("there are more than {} tasks: split the file", kMaxTasksOfFile));
    }
    const size_t number = lines.number();
    const Result<TaskSpec> task = lines.next();
    if (!task) return fail(Code::Invalid, fmt::format("line {}: {}", number, task.error().message));
    // The queue would drop the second task as a repeated submission.
    const auto [first, is_new] = numbers.emplace(task->id, number);
    if (!is_new) {
      return fail(Code::Invalid, fmt::format("line {}: line {} has the id {}, too", number, first->second, task->id));
    }
  }
  return numbers.size();
}

struct SubmittedLines {
  size_t created = 0;
  size_t existed = 0;
  int exit_code = kDone;
  bool is_stopped = false;  // by an error that later lines would get, too
};

// Submits the next lines, and prints their ids and errors. Requires lines that count_task_lines() has accepted.
void submit_next_lines(const TaskQueue& queue, const ClientCommand& command, TaskLines& lines, SubmittedLines& sum) {
  std::vector<TaskSpec> specs;
  std::vector<size_t> numbers;
  while (!lines.at_end() && specs.size() < kTasksOfCall) {
    numbers.push_back(lines.number());
    specs.push_back(lines.next().value());
  }
  const std::vector<Result<SubmittedTask>> results = queue.submit_all(std::move(specs));
  std::string output;
  for (size_t i = 0; i < results.size(); ++i) {
    const Result<SubmittedTask>& result = results[i];
    if (result) {
      ++(result->existed ? sum.existed : sum.created);
      output += submitted_line(command, *result);
    } else if (!sum.is_stopped) {
      sum.exit_code = fail_with_task(command, fmt::format("submit line {}", numbers[i]), result.error());
      // The lines were checked, so Invalid comes from the servers, for example for a wrong password.
      sum.is_stopped = result.error().code != Code::NotFound;
    }
  }
  const int printed = print_now(output);
  if (printed == kDone) return;
  sum.exit_code = printed;
  sum.is_stopped = true;
}

}  // namespace

int submit_task_file(const TaskQueue& queue, const ClientCommand& command, const Arguments& arguments,
                     TaskSpec settings) {
  const bool is_json = arguments.has("--from");
  const std::string path = arguments.text(is_json ? "--from" : "--lines");
  const std::string reading = "read " + (path == "-" ? "standard input" : one_line_of(path));
  const Result<std::string> text = read_task_file(path);
  if (!text) return fail_with(command, reading, {Code::Invalid, text.error().message});
  TaskLines lines(*text, is_json ? TaskLines::Format::Json : TaskLines::Format::Data, std::move(settings));
  // All lines are checked first, so that a mistake in the file submits nothing.
  const Result<size_t> total = count_task_lines(lines);
  if (!total) return fail_with(command, reading, total.error());

  SubmittedLines sum;
  const auto report = [&] {
    print_error(fmt::format("{} of {} tasks submitted, {} existed already", sum.created, *total, sum.existed));
  };
  Instant next_report = library::boot_now() + kTaskProgressInterval;
  while (!lines.at_end() && !sum.is_stopped) {
    if (library::boot_now() >= next_report) {
      report();
      next_report = library::boot_now() + kTaskProgressInterval;
    }
    submit_next_lines(queue, command, lines, sum);
  }
  report();
  return sum.exit_code;
}

}  // namespace witan::cli
