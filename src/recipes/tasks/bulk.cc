#include "recipes/tasks/bulk.h"

#include <memory>
#include <optional>
#include <utility>

namespace witan::tasks {
namespace {

// A few transactions. A chain of dependencies takes one transaction for each task, and still fits into the timeout.
constexpr size_t kTasksOfPortion = 128;
constexpr size_t kBytesOfPortion = 2 * kMaxData;

// Whether an error of Producer::submit() says nothing about later submissions.
bool concerns_one_task(const Error& error) {
  return error.code == Code::Exists || error.code == Code::Invalid || error.code == Code::NotFound;
}

// The state of one call. The callbacks of the portion in flight share the state.
struct Bulk {
  env::Loop& loop;
  Producer& producer;
  std::vector<Submission> tasks;
  Function<void(std::vector<Result<bool>>)> done;
  std::vector<Result<bool>> results{};  // of the portions so far
  size_t unanswered = 0;
  std::optional<Error> obstacle{};  // the first error that concerns all tasks
};

void send_portion(const std::shared_ptr<Bulk>& bulk);

void note_bulk_result(const std::shared_ptr<Bulk>& bulk, size_t index, Result<bool> result) {
  if (!result && !concerns_one_task(result.error()) && !bulk->obstacle) {
    bulk->obstacle = result.error();
    // The tasks that get this error are certainly not submitted.
    if (!client::certainly_not_done(result.error())) bulk->obstacle->code = Code::Unavailable;
  }
  bulk->results[index] = std::move(result);
  --bulk->unanswered;
  // The post lets the loop renew leases between portions that fail at once.
  if (bulk->unanswered == 0) bulk->loop.post([bulk] { send_portion(bulk); });
}

void send_portion(const std::shared_ptr<Bulk>& bulk) {
  const size_t begin = bulk->results.size();
  if (begin == bulk->tasks.size()) return bulk->done(std::move(bulk->results));
  size_t end = begin;
  for (size_t bytes = 0; end < bulk->tasks.size() && end - begin < kTasksOfPortion && bytes < kBytesOfPortion; ++end) {
    bytes += bulk->tasks[end].data.size();
  }
  bulk->results.resize(end, false);
  bulk->unanswered = end - begin;
  for (size_t index = begin; index < end; ++index) {
    auto note = [bulk, index](Result<bool> result) { note_bulk_result(bulk, index, std::move(result)); };
    if (bulk->obstacle) {
      note(*bulk->obstacle);
    } else {
      bulk->producer.submit(std::move(bulk->tasks[index]), std::move(note));
    }
  }
}

}  // namespace

void submit_all(env::Loop& loop, Producer& producer, std::vector<Submission> tasks,
                Function<void(std::vector<Result<bool>>)> done) {
  const auto bulk = std::make_shared<Bulk>(Bulk{loop, producer, std::move(tasks), std::move(done)});
  bulk->results.reserve(bulk->tasks.size());
  send_portion(bulk);
}

}  // namespace witan::tasks
