// PartitionTasks: the running tasks of a participant, so that a transition can ask them to stop.
//
// Unlike a call (gate.h), a task can run for hours. So a transition waits for its tasks only briefly. The replica keeps
// its role during that wait, which lets a task commit its last writes.
#pragma once

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>

#include "client/library/holding_state.h"
#include "foundation/base/time.h"

namespace witan::library {

// All functions may be called from any thread.
class PartitionTasks {
 public:
  // A task counts as running while this object exists.
  class Running {
   public:
    // `tasks` must outlive this object. `attempt` is the holding of the TaskAttempt.
    Running(PartitionTasks& tasks, int partition, std::shared_ptr<HoldingState> attempt);
    ~Running();
    Running(const Running&) = delete;
    Running& operator=(const Running&) = delete;

    // True if a transition has asked the task to stop.
    bool was_asked() const;

   private:
    friend class PartitionTasks;

    PartitionTasks& tasks_;
    const std::shared_ptr<HoldingState> attempt_;
    std::multimap<int, Running*>::iterator place_;
    bool was_asked_ = false;  // guarded by the mutex of `tasks_`
  };

  // Asks the tasks of the partition to stop, and waits for their end for `limit` at most.
  void stop(int partition, Duration limit);

 private:
  std::mutex mutex_;
  std::condition_variable ended_;
  std::multimap<int, Running*> running_;  // by partition
};

}  // namespace witan::library
