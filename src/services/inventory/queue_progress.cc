#include "services/inventory/queue_progress.h"

#include <algorithm>
#include <utility>

#include "services/inventory/reading.h"

namespace witan::inventory {

QueueProgress::QueueProgress(WallTime now, bool is_at_quota)
    : now_(now), is_at_quota_(is_at_quota), due_([this](WaitingTask task) { add_to_lane(std::move(task)); }) {}

void QueueProgress::add_task(std::string_view id, std::string_view state, const StoredRecord& record) {
  const WallTime written = record.written_by(now_);
  if (state == "waiting") return add_waiting(id, record.value, written);
  if (state == "running") return add_running(record.value, written);
  if (state == "done") due_.add_done(id, written);
  // Most stored tasks have ended long ago, and are not parsed.
  if (state != "cancelled" && (written == WallTime() || is_recent(written))) add_ended(record.value, written);
}

void QueueProgress::add_waiting(std::string_view id, std::string_view value, WallTime written) {
  const wire::JsonDocument document(value);
  const wire::Json root = document.root();
  WaitingTask task{.due = std::max(written, WallTime{ms_in(root["not_before_ms"])}),
                   .tags = root["tags"].texts(),
                   .after = root["after"].texts(),
                   .is_retry = root["attempts"].number<uint32_t>() > 0,
                   .runs_alone = !root["lost_on"].is_blank()};  // the task may have crashed that worker
  if (task.is_retry && is_recent(written)) active_names_.insert(root["worker_name"].text());
  // The length of a delay does not depend on the clock of the producer.
  const int64_t delay_ms = ms_in(root["delay_ms"]);
  if (!task.is_retry && delay_ms > 0 && written != WallTime())
    task.due.ms = std::min(task.due.ms, written.ms + delay_ms);
  due_.add_waiting(id, std::move(task));
}

void QueueProgress::add_running(std::string_view value, WallTime written) {
  constexpr int64_t kDefaultTimeout_ms = 3'600'000;
  const wire::JsonDocument document(value);
  const wire::Json root = document.root();
  // Without a stamp, a running attempt is the only sign of progress.
  const WallTime started = written == WallTime() ? now_ : written;
  Load& load = loads_[root["worker"].text()];
  ++load.attempts;
  const WallTime deadline{started.ms + ms_in(root["timeout_ms"], kDefaultTimeout_ms)};
  const bool has_timed_out_long_ago = !is_recent(deadline);
  if (has_timed_out_long_ago) ++load.overdue;
  load.runs_alone = load.runs_alone || !root["lost_on"].is_blank();
  load.last_start = std::max(load.last_start, started);
  has_started_recently_ = has_started_recently_ || is_recent(started);
  ++unclaimed_attempts_;
}

void QueueProgress::add_ended(std::string_view value, WallTime written) {
  const wire::JsonDocument document(value);
  const wire::Json root = document.root();
  if (is_recent(written) || is_recent({ms_in(root["ended_ms"])})) active_names_.insert(root["worker_name"].text());
}

void QueueProgress::add_to_lane(WaitingTask task) {
  clears_workers_ = clears_workers_ || task.runs_alone;
  if (is_recent(task.due)) return;
  std::ranges::sort(task.tags);
  const bool has_lane = lanes_.size() < kMaxLanes || lanes_.contains(task.tags);
  (has_lane ? lanes_[task.tags] : unjudged_).add(task);
}

void QueueProgress::Lane::add(const WaitingTask& task) {
  oldest_due = tasks == 0 ? task.due : std::min(oldest_due, task.due);
  has_first_attempt = has_first_attempt || !task.is_retry;
  ++tasks;
}

void QueueProgress::add_worker(std::string_view id, const wire::Json& worker) {
  const Load& load = loads_[std::string(id)];
  has_workers_ = true;
  unclaimed_attempts_ -= load.attempts;
  overdue_attempts_ += load.overdue;

  const bool is_reserved = load.runs_alone || (clears_workers_ && load.attempts > 0);
  const bool is_free = load.attempts < worker["capacity"].number<uint64_t>(1) && !is_reserved;
  // A worker in an orderly stop has no capacity, and is not stuck.
  const bool is_busy = !is_free && (load.attempts > load.overdue || worker["stopping"].flag());
  const WallTime progress = active_names_.contains(worker["name"].text()) ? now_ : load.last_start;
  absl::flat_hash_set<std::string> own;
  for (const std::string_view field : {"tags", "more_tags"}) {
    for (std::string& tag : worker[field].texts()) own.insert(std::move(tag));
  }
  for (auto& [tags, lane] : lanes_) {
    if (!std::ranges::all_of(tags, [&](const std::string& tag) { return own.contains(tag); })) continue;
    lane.last_progress = std::max(lane.last_progress, progress);
    lane.has_free_worker = lane.has_free_worker || is_free;
    lane.has_busy_worker = lane.has_busy_worker || is_busy;
    lane.has_stuck_worker = lane.has_stuck_worker || (!is_free && !is_busy);
  }
}

std::optional<StallReason> QueueProgress::reason_of(const Lane& lane) const {
  using enum StallReason;
  if (!has_workers_) return NoWorker;
  if (!lane.has_free_worker && !lane.has_busy_worker && !lane.has_stuck_worker) return NoTag;
  if (is_recent(lane.last_progress)) return std::nullopt;
  // A retry may wait for a busy worker, because the leader avoids the workers on which attempts have failed.
  if (lane.has_busy_worker && (!lane.has_free_worker || !lane.has_first_attempt)) {
    const WallTime since = std::max(lane.oldest_due, lane.last_progress);
    if (now_.ms - since.ms < kBusyPatience_ms) return std::nullopt;
    return is_at_quota_ ? Quota : Busy;
  }
  if (!lane.has_free_worker) return Stuck;
  return is_at_quota_ ? Quota : Leader;
}

std::vector<Stall> QueueProgress::stalls() const {
  std::vector<Stall> found;
  const auto add = [&](StallReason reason, const Lane& lane, const std::vector<std::string>& tags) {
    auto stall = std::ranges::find(found, reason, &Stall::reason);
    if (stall == found.end()) stall = found.insert(stall, {.reason = reason, .tags = tags});
    stall->tasks += lane.tasks;
    if (lane.oldest_due != WallTime()) stall->age_s = std::max(stall->age_s, (now_.ms - lane.oldest_due.ms) / 1000);
  };
  for (const auto& [tags, lane] : lanes_) {
    if (const std::optional<StallReason> reason = reason_of(lane)) add(*reason, lane, tags);
  }
  if (unjudged_.tasks > 0) add(StallReason::Unknown, unjudged_, {});
  return found;
}

uint64_t QueueProgress::lost_attempts() const { return has_started_recently_ ? 0 : unclaimed_attempts_; }

}  // namespace witan::inventory
