// Queues of tasks.
#include "witan/tasks.h"
#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <utility>
#include "python/native/binding.h"
#include "witan/participant.h"

namespace witan::python {

namespace {

// Passes attempts to Python, and gives back the tasks that Python does not start because its event loop or the GIL is
// blocked. The handler's thread still waits for Python, so the worker counts the handler as stuck and lowers its
// capacity. Python's handler gets the attempt, and whether the task was given back.
class AttemptCourier {
 public:
  explicit AttemptCourier(Sender sender) : sender_(std::move(sender)) {}

  Result<std::string> ask(TaskAttempt& attempt) {
    std::atomic<bool> is_decided = false;  // set by Python's start or by the release, whichever comes first
    bool is_given_back = false;
    auto question = std::make_shared<QuestionFor<std::string, TaskAttempt, bool>>(attempt, is_given_back);
    std::future<Result<std::string>> answer = question->future();
    sender_->post({[&is_decided, &is_given_back, question = std::move(question)] {
      is_given_back = is_decided.exchange(true);
      return nb::cast(Handle<Question>{question});
    }});
    if (answer.wait_for(overdue_ > 0 ? kLongestStartWhileBlocked : kLongestStart) == std::future_status::ready)
      return answer.get();
    const bool has_started = is_decided.exchange(true);
    if (has_started) return answer.get();
    ++overdue_;
    attempt.release();
    answer.wait();
    --overdue_;
    return answer.get();
  }

 private:
  static constexpr std::chrono::milliseconds kLongestStart{2000};
  static constexpr std::chrono::milliseconds kLongestStartWhileBlocked{100};

  const Sender sender_;
  std::atomic<int> overdue_ = 0;  // the tasks that were given back, and whose questions have no answer
};

}  // namespace

// Only this file converts a TaskHandler.
template <>
struct HandlerOf<TaskHandler> {
  static TaskHandler make(nb::handle channel) {
    auto courier = std::make_shared<AttemptCourier>(Reader().read<Channel>(channel).owned->sender());
    return [courier = std::move(courier)](TaskAttempt& attempt) { return courier->ask(attempt); };
  }
};

void bind_tasks(nb::module_& module) {
  Binding<TaskQueue>(module, "TaskQueue")
      .made_from<Session, std::string>()
      .made_from<Client, std::string>("of_client")
      .later("submit", &TaskQueue::submit)
      .later("submit_all", &TaskQueue::submit_all)
      .later("set_limit", &TaskQueue::set_limit)
      .later("limit", &TaskQueue::limit)
      .later("purge", &TaskQueue::purge)
      .later("get", &TaskQueue::get)
      .later("list", &TaskQueue::list)
      .later("cancel", &TaskQueue::cancel)
      .later("retry", &TaskQueue::retry)
      .later("schedule", &TaskQueue::schedule)
      .later("schedules", &TaskQueue::schedules)
      .later("unschedule", &TaskQueue::unschedule)
      .later("wait", &TaskQueue::wait)
      .later("observe", &TaskQueue::observe)
      .later("on_idle", &TaskQueue::on_idle)
      .on_thread("work", &TaskQueue::work);
  Binding<TaskAttempt>(module, "TaskAttempt")
      .as_holding()
      .now("id", &TaskAttempt::id)
      .now("data", &TaskAttempt::data)
      .now("attempt", &TaskAttempt::attempt)
      .now("generation", &TaskAttempt::generation)
      .now("time_left", &TaskAttempt::time_left)
      .now("keep_result", &TaskAttempt::keep_result)
      .now("set_retry_pause", &TaskAttempt::set_retry_pause)
      .now("completion", &TaskAttempt::completion);
  module.def("partition_task_id", [](const nb::args& given) {
    return to_python(partition_task_id(Reader().read<int>(given[0]), read_bytes(given[1])));
  });
}

}  // namespace witan::python
