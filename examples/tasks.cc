// Counts the words of texts on all workers that run. Start this program as often as you like, on any machines:
//
//   tasks 127.0.0.1:2379 "to be or not to be" "that is the question"
//
// Each copy submits its texts and a report that waits for them, and works until the report is done. Without texts, a
// copy works until a signal ends it. If a worker fails, another one takes over its tasks.
#include <witan/tasks.h>

#include <iostream>
#include <iterator>
#include <sstream>
#include <stop_token>
#include <string>

#include "stop_on_signals.h"

namespace {

// A task may run more than once, so a handler must be safe to repeat.
witan::Result<std::string> run(const witan::TaskQueue& queue, witan::Task& task) {
  std::istringstream text(task.data());
  if (task.id().starts_with("report")) {
    long sum = 0;
    for (std::string id; text >> id;) {
      const witan::Result<witan::TaskInfo> part = queue.get(id);
      if (!part) return part.error();
      sum += std::stol(part->result);
    }
    return std::to_string(sum);
  }
  return std::to_string(std::distance(std::istream_iterator<std::string>(text), {}));
}

int fail(const witan::Error& error) {
  std::cerr << error.message << '\n';
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) return fail({.message = "usage: tasks ENDPOINTS [TEXT]..."});
  std::stop_source stop;
  const std::stop_callback on_signal(stop_on_signals(), [&] { stop.request_stop(); });
  const witan::TaskQueue queue(witan::Client(argv[1]), "/tasks/words");

  witan::TaskSpec report{.id = "report"};
  for (int i = 2; i < argc; ++i) {
    const auto part = queue.submit({.data = argv[i]});
    if (!part) return fail(part.error());
    report.after.push_back(part->id);
    report.data += part->id + " ";
  }
  witan::Watch ended;
  if (argc > 2) {
    report.id += "-" + report.after.front();
    if (const auto submitted = queue.submit(report); !submitted) return fail(submitted.error());
    ended = queue.wait(report.id, [stop](const witan::Result<witan::TaskInfo>& task) mutable {
      std::cout << (!task                  ? task.error().message
                    : task->result.empty() ? task->error
                                           : task->result + " words")
                << '\n';
      stop.request_stop();
    });
  }
  const auto worked =
      queue.work(stop.get_token(), [&](witan::Task& task) { return run(queue, task); }, {.capacity = 4});
  return worked ? 0 : fail(worked.error());
}
