// The load of the part `tasks` of `./dev bench library`. Prints its figures as one line of JSON.
//
//   tasks_load ENDPOINT QUEUE COUNT WAITING
//
// Measures COUNT empty tasks from the first submission to the last completion, with one producer and one worker on
// connections of their own. Before that, WAITING other tasks are submitted, which wait for a time, for a tag or for
// another task.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <future>
#include <string>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "client/library/boot_clock.h"
#include "foundation/base/check.h"
#include "foundation/base/function.h"
#include "witan/tasks.h"

namespace witan {
namespace {

constexpr size_t kOutstanding = 100;  // submissions, as many as the puts that the tasks are compared with
constexpr int kCapacity = 200;        // fills the transactions of assignments and completions that are in flight
constexpr Duration kPatience = seconds(120);

// Keeps submissions outstanding. All but the first ones start on the thread of the callbacks.
class Submitter {
 public:
  Submitter(const TaskQueue& queue, size_t count, Function<TaskSpec(size_t)> make)
      : queue_(queue), count_(count), make_(std::move(make)) {}

  void run() {
    for (size_t i = 0; i < kOutstanding; ++i) send();
    if (count_ > 0) done_.get_future().wait();
  }

 private:
  void send() {
    const size_t number = sent_++;
    if (number >= count_) return;
    queue_.submit(make_(number), [this](const Result<SubmittedTask>& result) {
      CHECK(result.has_value(), "{}", result.error().message);
      send();
      if (++answered_ == count_) done_.set_value();
    });
  }

  const TaskQueue& queue_;
  const size_t count_;
  Function<TaskSpec(size_t)> make_;
  std::atomic<size_t> sent_ = 0;
  size_t answered_ = 0;
  std::promise<void> done_;
};

TaskSpec waiting_task(size_t number) {
  TaskSpec task;
  if (number % 3 == 0) task.delay = std::chrono::hours(1);
  if (number % 3 == 1) task.tags = {"nobody"};
  if (number % 3 == 2) task.after = {"blocker"};
  return task;
}

void measure(const std::string& endpoint, const std::string& name, size_t count, size_t waiting) {
  const TaskQueue queue(Client(endpoint, {.timeout = kPatience}), name);
  CHECK(queue.submit({.id = "blocker", .tags = {"nobody"}}).has_value());
  Submitter filler(queue, waiting, waiting_task);
  filler.run();

  std::atomic<size_t> runs = 0;
  std::promise<void> all_ran;
  std::jthread worker([&](const std::stop_token& stop) {
    const auto handler = [&](TaskAttempt&) {
      if (++runs == 1 + count) all_ran.set_value();
      return std::string();
    };
    CHECK(TaskQueue(Client(endpoint), name).work(stop, handler, {.capacity = kCapacity}).has_value());
  });
  // The leader has read the queue when the first task is done.
  CHECK(queue.wait(queue.submit({})->id, kPatience).has_value());

  const Instant begun = library::boot_now();
  Submitter submitter(queue, count, [](size_t) { return TaskSpec(); });
  submitter.run();
  CHECK(all_ran.get_future().wait_for(kPatience) == std::future_status::ready);
  CHECK(queue.wait(queue.submit({})->id, kPatience).has_value());  // ends after the completions that are in flight
  const std::chrono::duration<double> span = library::boot_now() - begun;
  const Result<TaskListing> listing = queue.list();
  const auto done = std::ranges::count(listing->tasks, TaskState::Done, &TaskInfo::state);
  CHECK(std::cmp_equal(done, count + 2), "only {} tasks are done", done);
  fmt::print("{{\"seconds\": {:.6f}}}\n", span.count());
}

}  // namespace
}  // namespace witan

int main(int argc, char** argv) {
  CHECK(argc == 5, "usage: tasks_load ENDPOINT QUEUE COUNT WAITING");
  witan::measure(argv[1], argv[2], std::stoul(argv[3]), std::stoul(argv[4]));
}
