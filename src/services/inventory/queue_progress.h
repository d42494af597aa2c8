// QueueProgress: decides from one pass over the keys of a queue which due tasks do not start, and why.
//
// The age of a task proves nothing, because a long backlog may move well. So the due tasks form *lanes* by their tags,
// and a lane is stalled only if no worker with these tags has started or ended an attempt lately. The times are the
// members' stamps of the keys, so the judgement needs no help from the workers, which may hang or be of any release.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include "foundation/wire/json.h"
#include "services/inventory/due_tasks.h"
#include "services/inventory/recipe_state.h"

namespace witan::inventory {

class QueueProgress {
 public:
  // Longer than an election of the members followed by a change of the leading worker.
  static constexpr int64_t kPatience_ms = 30'000;
  // For workers whose places all have attempts within their timeouts, because long tasks are no fault.
  static constexpr int64_t kBusyPatience_ms = int64_t{15} * 60'000;
  // Each worker is compared with each lane. Further tasks are reported with StallReason::Unknown.
  static constexpr size_t kMaxLanes = 2048;

  QueueProgress(WallTime now, bool is_at_quota);
  QueueProgress(const QueueProgress&) = delete;
  QueueProgress& operator=(const QueueProgress&) = delete;

  // All tasks come before the first worker, in the order of their ids.
  void add_task(std::string_view id, std::string_view state, const StoredRecord& record);
  void add_worker(std::string_view id, const wire::Json& worker);

  // At most one for each reason.
  std::vector<Stall> stalls() const;
  // Attempts of registered workers that should have been ended by their timeout.
  uint64_t overdue_attempts() const { return overdue_attempts_; }
  // Attempts whose worker is gone; 0 while the queue moves, because the leader is about to return them.
  uint64_t lost_attempts() const;

 private:
  // The running attempts of one worker.
  struct Load {
    uint64_t attempts = 0;
    uint64_t overdue = 0;  // <= attempts
    bool runs_alone = false;
    WallTime last_start{};
  };
  // The due tasks with the same tags, and the sum of the workers that have these tags.
  struct Lane {
    uint64_t tasks = 0;
    WallTime oldest_due{};
    bool has_first_attempt = false;
    WallTime last_progress{};
    bool has_free_worker = false;
    bool has_busy_worker = false;
    bool has_stuck_worker = false;

    void add(const WaitingTask& task);
  };

  bool is_recent(WallTime time) const { return now_.ms - time.ms < kPatience_ms; }
  void add_waiting(std::string_view id, std::string_view value, WallTime written);
  void add_running(std::string_view value, WallTime written);
  void add_ended(std::string_view value, WallTime written);
  void add_to_lane(WaitingTask task);
  // Returns nothing if the lane moves.
  std::optional<StallReason> reason_of(const Lane& lane) const;

  const WallTime now_;
  const bool is_at_quota_;
  DueTasks due_;
  std::map<std::vector<std::string>, Lane> lanes_;  // by tags
  Lane unjudged_;                                   // the tasks beyond kMaxLanes
  absl::flat_hash_map<std::string, Load> loads_;    // by the id of the worker
  absl::flat_hash_set<std::string> active_names_;   // of the workers that have ended an attempt recently
  bool clears_workers_ = false;                     // the leader keeps places free for a task that must run alone
  bool has_workers_ = false;
  bool has_started_recently_ = false;
  uint64_t overdue_attempts_ = 0;
  uint64_t unclaimed_attempts_ = 0;  // of the workers that add_worker() has not seen
};

}  // namespace witan::inventory
