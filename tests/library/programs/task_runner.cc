// The program of test_tasks_faults.py.
//
//   task_runner ENDPOINTS submit FIRST END   submits the tasks with these numbers, until each one is acknowledged
//   task_runner ENDPOINTS work NAME          completes each even task with a put of /effects/<id>, until it is killed
//   task_runner ENDPOINTS exit NAME          calls exit() in its first handler
#include <witan/tasks.h>

#include <chrono>
#include <cstdlib>
#include <future>
#include <iostream>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

using namespace std::chrono_literals;

namespace {

void submit(const witan::TaskQueue& queue, int first, int end) {
  std::vector<int> numbers;
  for (int number = first; number < end; ++number) numbers.push_back(number);
  while (!numbers.empty()) {
    std::vector<std::pair<int, std::future<bool>>> calls;
    for (const int number : std::exchange(numbers, {})) {
      const auto acknowledged = std::make_shared<std::promise<bool>>();
      calls.emplace_back(number, acknowledged->get_future());
      const std::string id = std::to_string(number);
      queue.submit({.id = id, .data = "data " + id, .max_attempts = 100, .backoff = 10ms},
                   [acknowledged](const auto& result) { acknowledged->set_value(result.has_value()); });
    }
    for (auto& [number, acknowledged] : calls) {
      if (!acknowledged.get()) numbers.push_back(number);
    }
  }
}

witan::Result<std::string> run(witan::Task& task) {
  const int number = std::stoi(task.id());
  // Some tasks of each kind are slow, so that each fault meets running tasks.
  if (number % 99 == 0) std::this_thread::sleep_for(1500ms);
  if (number % 2 == 1) return task.data();
  const auto committed = task.completion(task.data()).put("/effects/" + task.id(), "").commit();
  if (!committed) return committed.error();
  return "";
}

}  // namespace

int main(int, char** argv) {
  const witan::Client client(argv[1], {.timeout = 2s});
  if (argv[2] == std::string("submit")) {
    submit(witan::TaskQueue(client, "/q"), std::stoi(argv[3]), std::stoi(argv[4]));
    return 0;
  }
  if (argv[2] == std::string("exit")) {
    const auto leave = [](witan::Task&) -> std::string { std::exit(7); };  // NOLINT(concurrency-mt-unsafe): the subject
    witan::TaskQueue(witan::Session(client, 1h), "/q").work({}, leave, {.capacity = 3, .name = argv[3]}).value();
    return 1;
  }
  const witan::TaskQueue queue(witan::Session(client, 3s), "/q");
  std::cerr << queue.work({}, run, {.capacity = 40, .name = argv[3]}).error().message << '\n';
  return 1;
}
