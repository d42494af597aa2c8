// testing::make_task()
#include <chrono>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "client/library/sample_holding.h"
#include "foundation/os/machine.h"
#include "recipes/tasks/library/task_run.h"
#include "witan/samples.h"

namespace witan {
namespace library {
namespace {

// The record that a leader would write. The name of the worker is random, so that the assignment is a new key.
tasks::Record sample_record(const testing::TaskSample& sample) {
  return {.state = tasks::State::Running,
          .policy = {.max_attempts = sample.attempt,
                     .timeout = std::chrono::ceil<milliseconds>(Wait(sample.timeout).limit())},
          .generation = static_cast<uint32_t>(sample.generation),
          .attempts = static_cast<uint32_t>(sample.attempt),
          .worker = fmt::format("{:016x}/1", os::random_seed()),
          .worker_name = "sample"};
}

TaskAttempt sample_attempt(const testing::TaskSample& sample, tasks::Record record,
                           std::shared_ptr<HoldingState> holding) {
  const WallTime now{std::chrono::system_clock::now().time_since_epoch() / milliseconds(1)};
  tasks::Claim claim{.id = sample.id, .record = std::move(record), .place = holding->place};
  std::shared_ptr<TaskRun> run(new TaskRun{0, tasks::Keys(sample.queue), std::move(claim), sample.data, now});
  return TaskRun::attempt(std::move(holding), std::move(run));
}

}  // namespace
}  // namespace library

TaskAttempt testing::make_task(const TaskSample& sample) {
  const tasks::Record record = library::sample_record(sample);
  const std::string key = tasks::Keys(sample.queue).assignment(record.worker, sample.id);
  return library::sample_attempt(sample, record, library::offline_sample(key));
}

Result<TaskAttempt> testing::make_task(const Session& session, const TaskSample& sample) {
  const tasks::Keys keys(sample.queue);
  const tasks::Record record = library::sample_record(sample);
  TRY(tasks::check_name("the id of a task", sample.id, tasks::kMaxId));
  TRY(tasks::check(record));
  auto holding = TRY(library::stored_sample(session, keys.assignment(record.worker, sample.id),
                                            {{keys.task(sample.id), tasks::encode(record)}}));
  return library::sample_attempt(sample, record, std::move(holding));
}

}  // namespace witan
