// The RecipeState of a task queue: counts its records, finds stopped schedules, and words the problems.
#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/printable.h"
#include "services/inventory/queue_progress.h"
#include "services/inventory/reading.h"
#include "services/inventory/recipe_keys.h"

namespace witan::inventory {
namespace {

std::string explanation_of(const Stall& stall) {
  constexpr size_t kShownTagBytes = 120;
  switch (stall.reason) {
    case StallReason::NoWorker: return "no worker runs";
    case StallReason::NoTag:
      return fmt::format("no worker has the tag{} {}", stall.tags.size() == 1 ? "" : "s",
                         printable(fmt::format("{}", fmt::join(stall.tags, " and ")).substr(0, kShownTagBytes)));
    case StallReason::Stuck: return "calls that have outlived their timeout hold all places of the workers";
    case StallReason::Busy: return "all places of the workers are busy";
    case StallReason::Quota: return "a quota is full";
    case StallReason::Leader: return "the leading worker does not act";
    case StallReason::Unknown: break;
  }
  return "there are too many different tags to find the reason";
}

// " for 2m10s (a quota is full)"
std::string age_and_reason(const Stall& stall) {
  constexpr int64_t kLongestAge_s = int64_t{100} * 365 * 86'400;  // fits into a Duration
  const Duration age = seconds(std::min(stall.age_s, kLongestAge_s));
  return fmt::format(" for {} ({})", stall.age_s > 0 ? wire::duration_text(age) : "an unknown time",
                     explanation_of(stall));
}

// The time by which the next tick is due. For a cron expression, only the writer of the record computes that time.
std::optional<WallTime> next_tick_of(const wire::Json& schedule) {
  constexpr std::string_view kInterval = "@every ";
  if (const int64_t next_ms = ms_in(schedule["next_ms"]); next_ms > 0) return WallTime{next_ms};
  const std::string when = schedule["when"].text();
  if (!when.starts_with(kInterval)) return std::nullopt;
  const int64_t interval_ms =
      wire::parse_duration(when.substr(kInterval.size())).value_or(Duration()) / milliseconds(1);
  if (interval_ms == 0) return std::nullopt;
  return WallTime{(ms_in(schedule["last_ms"]) / interval_ms + 1) * interval_ms};
}

class QueueState final : public RecipeState {
 public:
  QueueState(WallTime now, bool is_at_quota) : now_(now), is_at_quota_(is_at_quota), progress_(now, is_at_quota) {}

  void add(const RecipeKey& key, const StoredRecord& record) override {
    if (key.folder == queue::kTasks) return add_task(key.rest, record);
    if (key.folder == queue::kSchedules) return add_schedule(record);
    const wire::JsonDocument document(record.value);
    if (!record.has_lease || !has_format(document)) return;
    ++workers_;
    progress_.add_worker(key.rest, document.root());
  }

  Summary summary(Sight /*sight*/) const override {
    Summary summary{.figures = {{"workers", workers_}}, .stalls = progress_.stalls()};
    for (size_t i = 0; i < tasks_.size(); ++i) summary.figures.push_back({kTaskStates[i], tasks_[i]});
    summary.figures.push_back({"schedules", schedules_});
    add_problem(summary, summary.figure("failed"), "failed task");
    // One of the workers leads the queue. Without a worker, no schedule ticks, and a lost attempt stays "running".
    if (workers_ == 0) {
      add_problem(summary, summary.figure("waiting") + summary.figure("running"), "task", " without a worker");
      add_problem(summary, schedules_, "schedule", " without a worker");
    } else {
      add_problem(summary, progress_.overdue_attempts(), "task", " running beyond the timeout");
      add_problem(summary, progress_.lost_attempts(), "task", " left on a lost worker");
      // Without a worker, such keys more likely belong to another application.
      add_problem(summary, unreadable_, "unreadable record");
    }
    for (const Stall& stall : summary.stalls) {
      add_problem(summary, stall.tasks, "due task", " not started" + age_and_reason(stall));
    }
    add_problem(summary, failing_schedules_, "failing schedule");
    Stall late{.reason = is_at_quota_ ? StallReason::Quota : StallReason::Leader, .age_s = longest_delay_ms_ / 1000};
    if (workers_ == 0) late.reason = StallReason::NoWorker;
    if (late_schedules_ > 0) add_problem(summary, late_schedules_, "schedule", " stopped" + age_and_reason(late));
    summary.stopped_schedules = failing_schedules_ + late_schedules_;
    return summary;
  }

 private:
  static constexpr std::array<std::string_view, 5> kTaskStates = {"waiting", "running", "done", "failed", "cancelled"};

  void add_task(std::string_view id, const StoredRecord& record) {
    const auto* const state = std::ranges::find(kTaskStates, state_in(record.value));
    if (state == kTaskStates.end()) {
      ++unreadable_;
      return;
    }
    ++tasks_[state - kTaskStates.begin()];
    progress_.add_task(id, *state, record);
  }

  void add_schedule(const StoredRecord& record) {
    constexpr uint32_t kNewestSchedule = 2;
    const wire::JsonDocument document(record.value);
    if (!has_format(document, kNewestSchedule)) {
      ++unreadable_;
      return;
    }
    ++schedules_;
    if (!document.root()["error"].text().empty()) {
      ++failing_schedules_;
      return;
    }
    const std::optional<WallTime> next = next_tick_of(document.root());
    // Each tick writes the record, also a skipped tick.
    const int64_t delay_ms = next ? now_.ms - std::max(*next, record.written_by(now_)).ms : 0;
    if (delay_ms < QueueProgress::kPatience_ms) return;
    ++late_schedules_;
    longest_delay_ms_ = std::max(longest_delay_ms_, delay_ms);
  }

  const WallTime now_;
  const bool is_at_quota_;
  QueueProgress progress_;
  std::array<uint64_t, kTaskStates.size()> tasks_{};  // by state
  uint64_t workers_ = 0;
  uint64_t unreadable_ = 0;
  uint64_t schedules_ = 0;
  uint64_t failing_schedules_ = 0;
  uint64_t late_schedules_ = 0;
  int64_t longest_delay_ms_ = 0;  // of the late schedules
};

}  // namespace

std::unique_ptr<RecipeState> make_queue_state(WallTime now, bool is_at_quota) {
  return std::make_unique<QueueState>(now, is_at_quota);
}

}  // namespace witan::inventory
