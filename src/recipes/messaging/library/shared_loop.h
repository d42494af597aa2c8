// SharedLoop: a loop that is run by the thread which needs its result, so that a call seldom waits for a thread to
// wake.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "foundation/env/network.h"
#include "foundation/os/loop.h"
#include "foundation/os/network.h"

namespace witan::library {

// One thread at a time attends the loop, which means that the thread runs it. There are three kinds of threads:
//
//   guests   are the user's threads in await(). A guest attends the loop until its own result has arrived.
//   workers  run the jobs that the loop submits. While the jobs are quick, a worker leaves the loop, runs the jobs
//            itself and returns. Otherwise the jobs go to other workers, which are started on demand.
//   keeper   attends the loop whenever it has work and no other thread does: at once after post(), and after two ticks
//            at the latest, for example if a job hangs.
//
// The loop itself runs no user code. All functions may be called from any thread, unless they say otherwise.
class SharedLoop final : public env::Network {
 public:
  static constexpr Duration kTick = milliseconds(1);

  struct Options {
    std::string name;        // of the threads
    size_t concurrency = 1;  // the jobs of one lane that run at once
    // Whether nobody waits for the loop, so that it may stay unattended for two ticks. Runs on the loop.
    Function<bool()> idle = [] { return true; };
  };

  // Throws if the process has no free descriptors.
  explicit SharedLoop(Options options);

  // Starts the keeper, and throws if the process has no free thread. `owner` must own this object. The threads are
  // detached, and share the ownership until end().
  void start(const std::shared_ptr<void>& owner);
  // Stops the loop for good. Called on the loop, when there are no jobs or guests.
  void end();

  // For timers, and for the posts of jobs and of the loop itself. Its post() does not wake the keeper.
  os::Loop& loop() { return loop_; }
  void post(Task task);

  // Runs `job` on a worker, after the earlier jobs of its lane have begun. Called on the loop.
  void submit(size_t lane, Task job);

  class Guest {
    friend class SharedLoop;
    bool finished_ = false;
    std::condition_variable changed_;
  };
  // Runs `task` on the loop, and returns after finish(guest).
  void await(Guest& guest, Task task);
  // Called on the loop.
  void finish(Guest& guest);

  // The network. Its look-ups of names start threads, which must not inherit the signal mask of a guest.
  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                std::vector<env::AcceptTarget> targets) override;
  void connect(env::Loop& loop, const env::Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<env::Connection>>)> done) override;

 private:
  using Lock = std::unique_lock<std::mutex>;
  struct Job {
    size_t lane = 0;
    Task task;
  };
  struct Lane {
    size_t admitted = 0;  // ready or running
    std::deque<Task> waiting;
  };

  void keep();
  void work();
  // These functions require mutex_.
  void attend(Lock& lock);
  void run_job(Lock& lock);
  void request_stop();
  void wake_worker();

  Options options_;
  os::Network network_;
  os::Loop loop_;
  std::weak_ptr<void> owner_;

  std::mutex mutex_;
  bool attended_ = false;
  const Guest* guest_ = nullptr;  // the guest that attends the loop
  bool stopping_ = false;         // the thread that attends the loop was asked to return
  bool wanted_ = true;            // the loop has work that must not wait for a tick
  bool ended_ = false;
  uint64_t departures_ = 0;  // the times that a thread has left the loop
  bool keeper_sleeps_ = false;
  std::condition_variable keeper_wakes_;

  std::deque<Lane> lanes_;
  std::deque<Job> ready_;
  size_t admitted_ = 0;    // over all lanes
  size_t quick_jobs_ = 0;  // in a row
  size_t workers_ = 0;
  size_t sleeping_ = 0;  // workers that no wake-up is meant for
  size_t wake_ups_ = 0;  // that no worker has taken yet
  std::condition_variable worker_wakes_;
};

}  // namespace witan::library
