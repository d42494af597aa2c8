// Converts between the structs of witan/tasks.h and those of the module tasks.
#pragma once

#include <string>

#include "client/connection/listing.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/observers.h"
#include "recipes/tasks/producer.h"
#include "recipes/tasks/records.h"
#include "witan/tasks.h"

namespace witan::library {

// Draws an id for a task without one.
tasks::Submission task_submission(TaskSpec spec);
TaskSpec task_spec(tasks::Submission task);
// Errors: Invalid.
Result<tasks::ScheduleRecord> task_schedule_record(const TaskSchedule& schedule);
TaskScheduleInfo task_schedule_info(std::string name, const tasks::ScheduleRecord& record);

TaskInfo task_info(std::string id, tasks::Record record);
Result<TaskInfo> task_info(std::string id, Result<tasks::Stored> stored);
WorkerInfo task_worker_info(const tasks::WorkerRecord& worker, int64_t running);
TaskCounts task_counts(const tasks::Tally::Counts& counts);
// Takes time in proportion to the queue, and therefore does not run on the loop.
Result<TaskListing> task_listing(const tasks::Keys& keys, Result<client::Listing> listing);

}  // namespace witan::library
