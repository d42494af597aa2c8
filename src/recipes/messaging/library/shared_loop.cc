#include "recipes/messaging/library/shared_loop.h"

#include <chrono>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "client/library/signals_blocked.h"
#include "foundation/os/fork_delay.h"

namespace witan::library {
namespace {

// Waking a worker and then the loop takes about as long as this, so a shorter job is not worth another thread.
constexpr Duration kQuickJob = std::chrono::microseconds(50);
constexpr size_t kQuickStreak = 8;  // jobs in a row, after which the next ones are expected to be quick
// Strangers on the port must leave descriptors for the program and for the connection that renews its lease.
constexpr size_t kSpareDescriptors = 64;

os::NetworkOptions shared_loop_network() {
  os::NetworkOptions options;
  options.spare_descriptors = kSpareDescriptors;
  options.drops_undelivered = true;
  options.closes_in_children = true;
  return options;
}

}  // namespace

SharedLoop::SharedLoop(Options options)
    : options_(std::move(options)), network_(shared_loop_network()), loop_(options_.name) {
  os::delay_forks_during_turns(loop_);
}

void SharedLoop::start(const std::shared_ptr<void>& owner) {
  owner_ = owner;
  const SignalsBlocked blocked;
  std::thread([this, owner] { keep(); }).detach();
}

void SharedLoop::end() {
  const Lock lock(mutex_);
  ended_ = true;
  request_stop();
  keeper_wakes_.notify_one();
  worker_wakes_.notify_all();
}

Result<std::unique_ptr<env::Listener>> SharedLoop::listen(const env::Address& address,
                                                          std::vector<env::AcceptTarget> targets) {
  return network_.listen(address, std::move(targets));
}

void SharedLoop::connect(env::Loop& loop, const env::Address& address, Duration timeout,
                         Function<void(Result<std::unique_ptr<env::Connection>>)> done) {
  const SignalsBlocked blocked;
  network_.connect(loop, address, timeout, std::move(done));
}

// ---- Attending the loop -------------------------------------------------------------------------

void SharedLoop::post(Task task) {
  loop_.post(std::move(task));
  const Lock lock(mutex_);
  if (!std::exchange(wanted_, true) && !attended_) keeper_wakes_.notify_one();
}

// The tasks that were posted before this call run before the loop stops, and later ones set wanted_ again.
void SharedLoop::request_stop() {
  if (stopping_) return;
  stopping_ = true;
  wanted_ = false;
  loop_.stop();
}

void SharedLoop::attend(Lock& lock) {
  attended_ = true;
  lock.unlock();
  loop_.run();
  const bool idle = options_.idle();
  lock.lock();
  attended_ = stopping_ = false;
  wanted_ = wanted_ || !idle;
  ++departures_;
  if (wanted_ || keeper_sleeps_) keeper_wakes_.notify_one();
}

// The keeper ticks only while threads leave the loop, so that an unused messenger costs no time.
void SharedLoop::keep() {
  os::name_this_thread(options_.name);
  Lock lock(mutex_);
  std::optional<uint64_t> seen;  // departures_ at the last tick
  while (!ended_) {
    const bool unchanged = std::exchange(seen, departures_) == departures_;
    if (!attended_ && (wanted_ || unchanged)) {
      if (unchanged && admitted_ > 0) quick_jobs_ = 0;
      for (size_t i = 0; i < ready_.size(); ++i) wake_worker();
      attend(lock);
      if (!ready_.empty()) wake_worker();
    } else if (unchanged) {
      keeper_sleeps_ = true;
      keeper_wakes_.wait(lock);
      keeper_sleeps_ = false;
    } else {
      keeper_wakes_.wait_for(lock, kTick);
    }
  }
}

// ---- Guests -------------------------------------------------------------------------------------

void SharedLoop::await(Guest& guest, Task task) {
  Lock lock(mutex_);
  loop_.post(std::move(task));
  if (attended_) {
    wanted_ = true;
  } else {
    guest_ = &guest;
    attend(lock);
    guest_ = nullptr;
  }
  guest.changed_.wait(lock, [&] { return guest.finished_; });
}

// The keeper leaves an idle loop, because the guest probably returns with its next call.
void SharedLoop::finish(Guest& guest) {
  const bool idle = options_.idle();
  const Lock lock(mutex_);
  guest.finished_ = true;
  if (guest_ == nullptr ? idle : guest_ == &guest) request_stop();
  guest.changed_.notify_one();
}

// ---- Jobs ---------------------------------------------------------------------------------------

void SharedLoop::submit(size_t lane, Task job) {
  const Lock lock(mutex_);
  if (lane >= lanes_.size()) lanes_.resize(lane + 1);
  if (lanes_[lane].admitted == options_.concurrency) return lanes_[lane].waiting.push_back(std::move(job));
  ++lanes_[lane].admitted;
  ++admitted_;
  ready_.push_back({lane, std::move(job)});
  quick_jobs_ >= kQuickStreak ? request_stop() : wake_worker();
}

void SharedLoop::wake_worker() {
  if (sleeping_ > 0) {
    --sleeping_;
    ++wake_ups_;
    return worker_wakes_.notify_one();
  }
  // One worker may attend the loop. If more workers are awake than have jobs, one of them is about to take the job.
  if (workers_ > admitted_) return;
  try {
    std::thread([this, owner = owner_.lock()] { work(); }).detach();
    ++workers_;
  } catch (const std::system_error&) {
    quick_jobs_ = 0;  // The job waits for an existing worker, or for the next attempt to start one.
  }
}

void SharedLoop::work() {
  os::name_this_thread(options_.name);
  Lock lock(mutex_);
  while (!ended_) {
    if (!ready_.empty()) {
      run_job(lock);
    } else if (!attended_) {
      attend(lock);
    } else {
      ++sleeping_;
      worker_wakes_.wait(lock, [&] { return wake_ups_ > 0 || ended_; });
      if (!ended_) --wake_ups_;
    }
  }
}

void SharedLoop::run_job(Lock& lock) {
  Job job = std::move(ready_.front());
  ready_.pop_front();
  lock.unlock();
  const Instant begin = loop_.now();
  std::exchange(job.task, nullptr)();
  const bool quick = loop_.now() - begin < kQuickJob;
  lock.lock();
  quick_jobs_ = quick ? quick_jobs_ + 1 : 0;
  Lane& lane = lanes_[job.lane];
  if (lane.waiting.empty()) {
    --lane.admitted;
    --admitted_;
  } else {
    ready_.push_back({job.lane, std::move(lane.waiting.front())});
    lane.waiting.pop_front();
  }
}

}  // namespace witan::library
