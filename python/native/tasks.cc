// Queues of tasks.
#include "witan/tasks.h"
#include <string>
#include "python/native/binding.h"
#include "witan/participant.h"

namespace witan::python {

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
      .later("set_schedule", &TaskQueue::set_schedule)
      .later("schedules", &TaskQueue::schedules)
      .later("unschedule", &TaskQueue::unschedule)
      .later("wait", &TaskQueue::wait)
      .later("observe", &TaskQueue::observe)
      .later("on_idle", &TaskQueue::on_idle)
      .now("with_start_notice", &TaskQueue::with_start_notice)
      .now("with_spare_threads", &TaskQueue::with_spare_threads)
      .now("with_hang_handler", &TaskQueue::with_hang_handler)
      .now("with_patient_stop", &TaskQueue::with_patient_stop)
      .on_thread("work", &TaskQueue::work);
  Binding<TaskAttempt>(module, "TaskAttempt")
      .as_holding()
      .now("id", &TaskAttempt::id)
      .now("data", &TaskAttempt::data)
      .now("attempt", &TaskAttempt::attempt)
      .now("generation", &TaskAttempt::generation)
      .now("time_left", &TaskAttempt::time_left)
      .now("set_retry_pause", &TaskAttempt::set_retry_pause)
      .now("completion", &TaskAttempt::completion);
  module.def("partition_task_id", [](const nb::args& given) {
    return to_python(partition_task_id(Reader().read<int>(given[0]), read_bytes(given[1])));
  });
}

}  // namespace witan::python
