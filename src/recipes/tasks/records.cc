#include "recipes/tasks/records.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "foundation/wire/json.h"

namespace witan::tasks {
namespace {

constexpr std::array<std::string_view, 5> kStateNames = {"waiting", "running", "done", "failed", "cancelled"};
constexpr milliseconds kLongestSpan = std::chrono::years(100);
constexpr uint64_t kLatestTime = 253'402'300'799'999;  // the end of the year 9999, so that no sum overflows
constexpr milliseconds kLongestBackoff = std::chrono::hours(1);

Result<> check_span(std::string_view what, milliseconds span, milliseconds least) {
  if (span >= least && span <= kLongestSpan) return {};
  return fail(Code::Invalid, fmt::format("the {} must be between {} and 100 years", what, wire::duration_text(least)));
}

Result<> check_size(size_t size, size_t most) {
  if (size <= most) return {};
  return fail(Code::Invalid, fmt::format("the data has {} bytes, and the limit is {}: store the data elsewhere, and "
                                         "submit its address",
                                         size, most));
}

Result<> check_policy(const Policy& policy) {
  if (policy.max_attempts < 1 || policy.max_attempts > kMaxAttempts) {
    return fail(Code::Invalid, fmt::format("the limit of attempts must be between 1 and {}", kMaxAttempts));
  }
  TRY(check_span("timeout", policy.timeout, milliseconds(1)));
  TRY(check_span("backoff", policy.backoff, milliseconds(0)));
  TRY(check_span("retention", policy.retention, seconds(1)));
  return client::check_tags(policy.tags, kMaxTags, kMaxName);
}

// Omits the defaults, because the leader holds every record.
void write_policy(wire::JsonWriter& out, const Policy& policy) {
  const Policy usual;
  out.optional("priority", policy.priority).optional("tags", policy.tags);
  if (policy.max_attempts != usual.max_attempts) out.field("max_attempts", policy.max_attempts);
  if (policy.timeout != usual.timeout) out.field("timeout_ms", policy.timeout.count());
  if (policy.backoff != usual.backoff) out.field("backoff_ms", policy.backoff.count());
  if (policy.retention != usual.retention) out.field("retention_ms", policy.retention.count());
}

int64_t read_ms(const wire::Json& json, int64_t fallback = 0) {
  return static_cast<int64_t>(std::min(json.number<uint64_t>(static_cast<uint64_t>(fallback)), kLatestTime));
}

Result<Policy> read_policy(const wire::Json& root) {
  Policy policy;
  if (const wire::Json priority = root["priority"]) {
    const std::string text = priority.encoded();
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), policy.priority);
    if (error != std::errc() || end != text.data() + text.size()) {
      return fail(Code::Invalid, "the priority is not a whole number of 32 bits");
    }
  }
  policy.tags = root["tags"].texts();
  policy.max_attempts = root["max_attempts"].number(static_cast<uint32_t>(policy.max_attempts));
  policy.timeout = milliseconds(read_ms(root["timeout_ms"], policy.timeout.count()));
  policy.backoff = milliseconds(read_ms(root["backoff_ms"], policy.backoff.count()));
  policy.retention = milliseconds(read_ms(root["retention_ms"], policy.retention.count()));
  return policy;
}

void write_failures(wire::JsonWriter& out, const std::vector<FailedAttempt>& failures) {
  out.key("failures").open('[');
  for (const FailedAttempt& one : failures) {
    out.open('{').field("worker_name", one.worker_name).optional("started_ms", one.started.ms);
    out.field("ended_ms", one.ended.ms).field("error", one.error).close('}');
  }
  out.close(']');
}

std::vector<FailedAttempt> read_failures(const wire::Json& list) {
  std::vector<FailedAttempt> failures;
  for (const wire::Json& one : list.items()) {
    failures.push_back({.worker_name = one["worker_name"].text(),
                        .started = {read_ms(one["started_ms"])},
                        .ended = {read_ms(one["ended_ms"])},
                        .error = one["error"].text()});
  }
  return failures;
}

Result<> check_format(const wire::JsonDocument& document, uint32_t highest = kFormat) {
  const auto format = document.root()["format"].number<uint32_t>();
  TRY(document.check());
  if (format >= kFormat && format <= highest) return {};
  return fail(Code::Invalid, fmt::format("the value has the format {}, and this program reads {}", format, highest));
}

// The pause after the last one of `record.attempts`.
milliseconds backoff_of(const Record& record) {
  if (record.pause) return *record.pause;
  // 22 doublings take even one millisecond above kLongestBackoff.
  const milliseconds first = record.policy.backoff;
  const uint32_t doublings = std::clamp(record.attempts, 1U, 23U) - 1;
  const milliseconds doubled = std::min(first, kLongestBackoff) * (int64_t{1} << doublings);
  return std::max(first, std::min(doubled, kLongestBackoff));
}

// `when` decides. The user's own spelling is taken only if its meaning is the same.
Result<Timetable> read_timetable(const wire::Json& root) {
  Result<Timetable> stored = Timetable::parse(root["when"].text());
  Result<Timetable> written = Timetable::parse(root["written"].text());
  if (stored && written && *stored == *written) return written;
  return stored;
}

}  // namespace

std::string_view state_name(State state) { return kStateNames[static_cast<size_t>(state)]; }

bool fits(const WorkerRecord& worker, const std::vector<std::string>& tags) {
  return std::ranges::all_of(tags, [&](const std::string& tag) { return std::ranges::count(worker.tags, tag) > 0; });
}

bool ended_unstarted(const Record& record) {
  return (record.state == State::Failed || record.state == State::Cancelled) && record.worker_name.empty();
}

std::optional<Period> period_of(const Record& record) {
  if (has_ended(record.state)) return Period{record.ended + record.policy.retention, record.policy.retention};
  if (record.state == State::Running || record.not_before == WallTime()) return {};
  if (record.attempts > 0) return Period{record.not_before, backoff_of(record)};
  if (record.delay > milliseconds(0)) return Period{record.not_before, record.delay};
  return Period{record.not_before, std::nullopt};
}

uint32_t format_of(const ScheduleRecord& schedule) {
  return schedule.timetable.zone_name().empty() && schedule.overlap == Overlap::Allow ? kFormat : kFormatOfOptions;
}

std::string tick_id(std::string_view schedule, WallTime tick) {
  return fmt::format("{}@{}", schedule, wire::time_text(tick));
}

// ---- Limits -------------------------------------------------------------------------------------

Result<> check(const Record& record) {
  TRY(check_policy(record.policy));
  TRY(check_size(record.data_size, kMaxData));
  TRY(check_span("delay", record.delay, milliseconds(0)));
  if (record.pause) TRY(check_span("pause", *record.pause, milliseconds(0)));
  if (!record.lost_on.empty() && !lease_of(record.lost_on)) return fail(Code::Invalid, "lost_on names no worker");
  if (record.after.size() > kMaxDependencies) {
    return fail(Code::Invalid, fmt::format("a task can wait for {} tasks at most: wait for groups of tasks through "
                                           "tasks in between",
                                           kMaxDependencies));
  }
  for (const std::string& id : record.after) TRY(check_name("the id of a dependency", id, kMaxId));
  if (record.state == State::Running ? !lease_of(record.worker) : !record.worker.empty()) {
    return fail(Code::Invalid, "a task must name a worker exactly while the task runs");
  }
  return {};
}

Result<> check(const WorkerRecord& worker) {
  if (worker.capacity < 0 || worker.capacity > kMaxCapacity) {
    return fail(Code::Invalid, fmt::format("the capacity of a worker must be between 1 and {}", kMaxCapacity));
  }
  TRY(check_name("the name of a worker", worker.name, kMaxName));
  return client::check_tags(worker.tags, kMaxWorkerTags, kMaxName);
}

Result<> check(const ScheduleRecord& schedule) {
  TRY(check_size(schedule.data.size(), kMaxScheduleData));
  return check_policy(schedule.policy);
}

// ---- Bytes --------------------------------------------------------------------------------------

std::string encode(const Record& record) {
  wire::JsonWriter out;
  out.open('{').field("format", kFormat).field("state", state_name(record.state));
  write_policy(out, record.policy);
  out.optional("after", record.after).optional("sequence", record.sequence);
  out.optional("data_size", record.data_size).optional("result_size", record.result_size);
  if (record.generation != 1) out.field("generation", record.generation);
  out.optional("attempts", record.attempts);
  out.optional("not_before_ms", record.not_before.ms).optional("ended_ms", record.ended.ms);
  out.optional("worker", record.worker).optional("worker_name", record.worker_name).optional("error", record.error);
  out.optional("delay_ms", record.delay.count()).optional("lost_on", record.lost_on);
  if (record.pause) out.field("pause_ms", record.pause->count());
  if (record.exclusive) out.field("exclusive", true);
  out.optional("started_ms", record.started.ms);
  if (!record.failures.empty()) write_failures(out, record.failures);
  return out.close('}').take();
}

Result<Record> decode_record(std::string_view bytes) {
  const wire::JsonDocument document(bytes);
  TRY(check_format(document));
  const wire::Json root = document.root();
  const auto* const state = std::ranges::find(kStateNames, root["state"].text());
  if (state == kStateNames.end()) return fail(Code::Invalid, "the state of the task is unknown");
  Policy policy = TRY(read_policy(root));
  Record record{.state = static_cast<State>(state - kStateNames.begin()),
                .policy = std::move(policy),
                .after = root["after"].texts(),
                .sequence = root["sequence"].number<uint64_t>(),
                .data_size = root["data_size"].number<size_t>(),
                .result_size = root["result_size"].number<size_t>(),
                .generation = root["generation"].number<uint32_t>(1),
                .attempts = root["attempts"].number<uint32_t>(),
                .not_before = {read_ms(root["not_before_ms"])},
                .ended = {read_ms(root["ended_ms"])},
                .worker = root["worker"].text(),
                .worker_name = root["worker_name"].text(),
                .error = root["error"].text(),
                .delay = milliseconds(read_ms(root["delay_ms"])),
                .lost_on = root["lost_on"].text(),
                .exclusive = root["exclusive"].flag(),
                .started = {read_ms(root["started_ms"])},
                .failures = read_failures(root["failures"])};
  if (const wire::Json pause = root["pause_ms"]) record.pause = milliseconds(read_ms(pause));
  TRY(document.check());
  TRY(check(record));
  return record;
}

std::string encode(const WorkerRecord& worker) {
  wire::JsonWriter out;
  out.open('{').field("format", kFormat).field("name", worker.name);
  // 0.6.0 reads the further tags from their own field.
  const auto more = worker.tags.begin() + static_cast<ptrdiff_t>(std::min(worker.tags.size(), kMaxTags));
  out.optional("tags", std::vector(worker.tags.begin(), more))
      .optional("more_tags", std::vector(more, worker.tags.end()));
  out.field("capacity", worker.capacity).optional("clock_ms", worker.clock.ms);
  if (worker.reads != kFormat) out.field("reads", worker.reads);
  out.optional("stuck", worker.stuck);
  if (worker.stopping) out.field("stopping", true);
  return out.close('}').take();
}

Result<WorkerRecord> decode_worker(std::string_view bytes) {
  const wire::JsonDocument document(bytes);
  TRY(check_format(document));
  const wire::Json root = document.root();
  WorkerRecord worker{.name = root["name"].text(),
                      .tags = root["tags"].texts(),
                      .capacity = root["capacity"].number<uint32_t>(),
                      .clock = {read_ms(root["clock_ms"])},
                      .reads = root["reads"].number(kFormat),
                      .stuck = root["stuck"].number<uint32_t>(),
                      .stopping = root["stopping"].flag()};
  for (std::string& tag : root["more_tags"].texts()) worker.tags.push_back(std::move(tag));
  TRY(document.check());
  TRY(check(worker));
  return worker;
}

std::string encode(const ScheduleRecord& schedule) {
  wire::JsonWriter out;
  out.open('{').field("format", format_of(schedule)).field("when", schedule.timetable.text());
  out.field("last_ms", schedule.last.ms).optional("next_ms", schedule.next.ms);
  if (schedule.overlap == Overlap::Skip) out.field("overlap", std::string_view("skip"));
  out.optional("last_task", schedule.last_task).optional("error", schedule.error);
  write_policy(out, schedule.policy);
  return out.optional("data_base64", absl::Base64Escape(schedule.data)).close('}').take();
}

Result<ScheduleRecord> decode_schedule(std::string_view bytes) {
  const wire::JsonDocument document(bytes);
  TRY(check_format(document, kFormatOfOptions));
  const wire::Json root = document.root();
  ScheduleRecord schedule{.timetable = TRY(read_timetable(root)), .last = {read_ms(root["last_ms"])}};
  const std::string overlap = root["overlap"].text("allow");
  if (overlap != "allow" && overlap != "skip") return fail(Code::Invalid, "the overlap is neither allow nor skip");
  schedule.overlap = overlap == "skip" ? Overlap::Skip : Overlap::Allow;
  schedule.next = {read_ms(root["next_ms"])};
  schedule.last_task = root["last_task"].text();
  schedule.error = root["error"].text();
  schedule.policy = TRY(read_policy(root));
  if (!absl::Base64Unescape(root["data_base64"].text(), &schedule.data)) {
    return fail(Code::Invalid, "the data of the schedule is not base64");
  }
  TRY(document.check());
  TRY(check(schedule));
  return schedule;
}

std::string encode_limit(uint64_t most_unfinished) {
  wire::JsonWriter out;
  return out.open('{').field("format", kFormat).field("unfinished", most_unfinished).close('}').take();
}

Result<uint64_t> decode_limit(std::string_view bytes) {
  const wire::JsonDocument document(bytes);
  TRY(check_format(document));
  const wire::Json field = document.root()["unfinished"];
  if (!field) return fail(Code::Invalid, "the field unfinished is missing");
  const auto most_unfinished = field.number<uint64_t>();
  TRY(document.check());
  return most_unfinished;
}

// ---- Changes ------------------------------------------------------------------------------------

Record ended(Record record, State state, WallTime now) {
  record.state = state;
  record.ended = now;
  record.pause.reset();
  if (state != State::Cancelled) record.lost_on.clear();
  record.worker.clear();
  return record;
}

Record failed(Record record, std::string_view error, WallTime now) {
  record.error = error.substr(0, kMaxError);
  return ended(std::move(record), State::Failed, now);
}

Record attempt_failed(Record record, std::string_view error, WallTime now, std::optional<milliseconds> pause) {
  if (record.attempts >= record.policy.max_attempts) return failed(std::move(record), error, now);
  if (record.failures.size() >= kMaxFailures) record.failures.erase(record.failures.begin());
  record.failures.push_back(
      {record.worker_name, record.started, now, std::string(error.substr(0, kMaxErrorOfFailure))});
  record.pause = pause;
  record.not_before = now + backoff_of(record);
  record.lost_on.clear();
  record.state = State::Waiting;
  record.worker.clear();
  record.error = error.substr(0, kMaxError);
  return record;
}

Record attempt_lost(const Record& record, WallTime now) {
  Record next = attempt_failed(record, fmt::format("the worker {} died or lost its session", record.worker_name), now);
  next.lost_on = record.worker;
  return next;
}

Record with_period_end(Record record, WallTime end) {
  if (has_ended(record.state)) {
    record.ended = end - record.policy.retention;
  } else {
    record.not_before = end;
  }
  return record;
}

Record given_back(Record record) {
  record.not_before = {};
  record.state = State::Waiting;
  record.worker.clear();
  record.attempts -= std::min(record.attempts, 1U);
  return record;
}

}  // namespace witan::tasks
