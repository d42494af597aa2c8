// The values that a task queue stores (formats/tasks.md), their limits, and the changes of a task's record.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/time.h"
#include "recipes/tasks/clock.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/timetable.h"

namespace witan::tasks {

// The largest task fits into a request of 1.5 MiB with 128 operations: each dependency takes a compare and a put.
inline constexpr size_t kMaxData = size_t{1} << 20;  // bytes of the data, and of the result
inline constexpr size_t kMaxDependencies = 100;
inline constexpr size_t kMaxId = 200;    // bytes
inline constexpr size_t kMaxName = 100;  // bytes of a tag, and of the name of a worker or schedule
inline constexpr size_t kMaxTags = 32;
inline constexpr size_t kMaxWorkerTags = 1024;                // a worker of Python has a tag for each function
inline constexpr size_t kMaxError = 1200;                     // bytes; a longer text is cut
inline constexpr size_t kMaxScheduleData = size_t{64} << 10;  // less than kMaxData, because the leader holds the data
inline constexpr size_t kMaxFailures = 20;                    // in a record, because the leader holds all records
inline constexpr size_t kMaxErrorOfFailure = 200;
inline constexpr int64_t kMaxAttempts = 1'000'000;
inline constexpr int64_t kMaxCapacity = 1024;

inline constexpr uint32_t kFormat = 1;
// The format of a schedule with a zone or with Overlap::Skip, so that programs without these options ignore it.
inline constexpr uint32_t kFormatOfOptions = 2;

enum class State : uint8_t { Waiting, Running, Done, Failed, Cancelled };

std::string_view state_name(State state);
inline bool has_ended(State state) { return state != State::Waiting && state != State::Running; }

// The settings of a task.
struct Policy {
  int32_t priority = 0;
  std::vector<std::string> tags{};
  int64_t max_attempts = 3;
  milliseconds timeout = std::chrono::hours(1);
  milliseconds backoff = seconds(1);
  milliseconds retention = std::chrono::hours(24);

  friend bool operator==(const Policy&, const Policy&) = default;
};

struct FailedAttempt {
  std::string worker_name{};
  WallTime started{};  // 0: unknown
  WallTime ended{};
  std::string error{};

  friend bool operator==(const FailedAttempt&, const FailedAttempt&) = default;
};

struct Record {
  State state = State::Waiting;
  Policy policy{};
  std::vector<std::string> after{};
  uint64_t sequence = 0;  // orders the tasks that were created in one revision
  size_t data_size = 0;   // 0: there is no key with data
  size_t result_size = 0;
  uint32_t generation = 1;
  uint32_t attempts = 0;  // of this generation, with the one that runs
  WallTime not_before{};
  WallTime ended{};
  std::string worker{};       // set exactly in State::Running
  std::string worker_name{};  // of the last attempt
  std::string error{};        // of the last attempt that failed
  milliseconds delay{};       // from the submission to `not_before`
  // The worker that has vanished during the last attempt. A running task with this field runs alone.
  std::string lost_on{};
  std::optional<milliseconds> pause{};  // the last failed attempt has asked for this pause in place of the backoff
  bool exclusive = false;  // a tick with Overlap::Skip: a timeout ends the attempt only when the handler returns
  WallTime started{};      // the assignment of the last attempt; 0: unknown
  std::vector<FailedAttempt> failures{};  // the last attempts of this generation that a further attempt has to follow

  friend bool operator==(const Record&, const Record&) = default;
};

struct WorkerRecord {
  std::string name{};
  std::vector<std::string> tags{};
  int64_t capacity = 1;      // 0: takes no tasks now
  WallTime clock{};          // the worker's time when it wrote the record; 0: unknown
  uint32_t reads = kFormat;  // the highest format that the worker reads
  int64_t stuck = 0;         // handlers that ignore the end of their attempts
  bool stopping = false;

  friend bool operator==(const WorkerRecord&, const WorkerRecord&) = default;
};

// The effect of a tick while the last task of its schedule has not ended.
enum class Overlap : uint8_t { Allow, Skip };

struct ScheduleRecord {
  Timetable timetable;
  WallTime last{};  // ticks up to this time make no further task
  Policy policy{};
  std::string data{};
  Overlap overlap = Overlap::Allow;
  std::string last_task{};  // an id; only with Overlap::Skip
  std::string error{};      // why the leader cannot make the ticks
  WallTime next{};          // the tick of cron after `last`, only for monitoring; 0: unknown

  friend bool operator==(const ScheduleRecord&, const ScheduleRecord&) = default;
};

// Errors: Invalid, with the limit that is exceeded.
Result<> check(const Record& record);
Result<> check(const WorkerRecord& worker);
Result<> check(const ScheduleRecord& schedule);

std::string encode(const Record& record);
std::string encode(const WorkerRecord& worker);
std::string encode(const ScheduleRecord& schedule);

// Errors: Invalid, with the reason. A result passes check().
Result<Record> decode_record(std::string_view bytes);
Result<WorkerRecord> decode_worker(std::string_view bytes);
Result<ScheduleRecord> decode_schedule(std::string_view bytes);

// The limit of a queue's unfinished tasks. Errors: Invalid.
std::string encode_limit(uint64_t most_unfinished);
Result<uint64_t> decode_limit(std::string_view bytes);

uint32_t format_of(const ScheduleRecord& schedule);
// The id of the task of a tick.
std::string tick_id(std::string_view schedule, WallTime tick);

// Whether the worker has all of the tags.
bool fits(const WorkerRecord& worker, const std::vector<std::string>& tags);

// Whether the task has ended before its first attempt, so that a retry needs its dependencies.
bool ended_unstarted(const Record& record);
// The delay or backoff of a waiting task, or the retention of a task that has ended.
std::optional<Period> period_of(const Record& record);

// ---- Changes of a record. Each function returns the next record.

Record ended(Record record, State state, WallTime now);
Record failed(Record record, std::string_view error, WallTime now);
// The task waits for `pause` or else its backoff, or fails if the attempt was the last one.
Record attempt_failed(Record record, std::string_view error, WallTime now, std::optional<milliseconds> pause = {});
// As attempt_failed(), for a running task whose worker has vanished.
Record attempt_lost(const Record& record, WallTime now);
// Moves the end of period_of().
Record with_period_end(Record record, WallTime end);
// The task waits again, and the attempt does not count.
Record given_back(Record record);

}  // namespace witan::tasks
