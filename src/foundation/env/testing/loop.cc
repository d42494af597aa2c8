#include "foundation/env/testing/loop.h"

#include <algorithm>

#include "foundation/base/check.h"

namespace witan::env::testing {

// ---- Clock --------------------------------------------------------------------------------------

Instant Clock::local(Instant world) const {
  const int64_t passed = (world - since_).count();
  return shown_ + Duration(passed + passed / 1'000'000 * ppm_ + passed % 1'000'000 * ppm_ / 1'000'000);
}

Instant Clock::world(Instant local_time) const {
  if (exact_ || local_time == Instant::never()) return local_time;
  const int64_t shown = (local_time - shown_).count();
  if (shown <= 0) return since_;
  // The division rounds down, so the caller must check the clock again at this instant.
  const int64_t whole = shown / (1'000'000 + ppm_);
  const int64_t rest = shown % (1'000'000 + ppm_);
  return since_ + Duration(whole * 1'000'000 + rest * 1'000'000 / (1'000'000 + ppm_) + 1);
}

void Clock::set_drift(int64_t ppm) {
  CHECK(!exact_, "an exact clock cannot drift");
  shown_ = now();
  since_ = scheduler_.now();
  ppm_ = ppm;
}

// ---- Loop ---------------------------------------------------------------------------------------

void Loop::post(Task task) {
  if (closed_) return;
  release_quiet();
  enqueue(std::move(task));
}

void Loop::post_quietly(Task task) {
  if (closed_) return;
  if (lag_ > Duration::zero()) return post(std::move(task));
  quiet_.push_back(std::move(task));
}

void Loop::release_quiet() {
  if (quiet_.empty()) return;
  for (Task& task : std::exchange(quiet_, {})) tasks_.post(std::move(task));
}

void Loop::enqueue(Task task) {
  if (lag_ > Duration::zero()) {
    call_at(now() + lag_, std::move(task));
    return;
  }
  tasks_.post(std::move(task));
  rearm();
}

env::TimerId Loop::call_at(Instant when, Task task) {
  if (closed_) return 0;
  const env::TimerId id = tasks_.call_at(when, std::move(task));
  rearm();
  return id;
}

void Loop::close() {
  closed_ = true;
  release_quiet();
  tasks_.clear();
}

void Loop::block(Duration span) {
  busy_until_ = std::max(busy_until_, scheduler_.now()) + span;
  rearm();
}

Instant Loop::next() const {
  const Instant ready = tasks_.has_posted() ? scheduler_.now() : clock_.world(tasks_.next_timer());
  if (ready == Instant::never()) return ready;
  return std::max({ready, busy_until_, pause_.over()});
}

void Loop::rearm() {
  if (running_ || closed_) return;
  const Instant when = next();
  if (when == Instant::never()) return;
  // An earlier wake-up is already scheduled and calls rearm() again.
  if (!armed_.empty() && armed_.back() <= when) return;
  armed_.push_back(when);
  scheduler_.at(when, [this, when] { wake(when); });
}

void Loop::wake(Instant when) {
  std::erase(armed_, when);
  if (closed_) return;
  if (next() <= scheduler_.now()) run_one();
  rearm();
}

void Loop::run_one() {
  const bool due = tasks_.next_timer() <= now();
  // Quiet tasks run before the timer that wakes the loop.
  const bool quiet_first = due && !quiet_.empty();
  if (quiet_first) release_quiet();
  Task task;
  if (due && !quiet_first && (!tasks_.has_posted() || (rng_ && rng_->chance(1, 2)))) {
    task = tasks_.take_timer();
  } else if (tasks_.has_posted()) {
    task = tasks_.take_posted();
    ++turns_;
  } else {
    return;
  }
  if (cost_ > Duration::zero()) busy_until_ = scheduler_.now() + Duration(rng_->between(0, cost_.count()));
  run_task(std::move(task));
}

void Loop::run_task(Task task) {
  const bool nested = std::exchange(running_, true);
  task();
  task = nullptr;  // destroys what the task owns in the same turn
  running_ = nested;
}

bool Loop::run_posted() {
  if (!tasks_.has_posted()) return false;
  ++turns_;
  run_task(tasks_.take_posted());
  rearm();
  return true;
}

// ---- Disk work ----------------------------------------------------------------------------------

Duration DiskPace::draw() {
  const int64_t typical = typical_.count();
  int64_t span = rng_.between(typical / 4, typical * 2);
  if (rng_.chance(1, 50)) span *= 10;
  return Duration(span * factor_);
}

void DiskPace::stall_until(Instant when) {
  const bool sooner = when < stalled_until_;
  stalled_until_ = when;
  if (sooner) hurry();
}

void DiskPace::set_slowness(int64_t factor) {
  const bool faster = factor < factor_;
  factor_ = factor;
  if (faster) hurry();
}

void DiskPace::hurry() {
  for (Worker* worker : workers_) worker->hurry();
}

Worker::Worker(Scheduler& scheduler, Loop& loop, const Pause& pause, DiskPace& pace)
    : scheduler_(scheduler), loop_(loop), pause_(pause), pace_(pace) {
  pace_.workers_.push_back(this);
}
Worker::~Worker() {
  *alive_ = false;
  std::erase(pace_.workers_, this);
}

void Worker::run(Task work, Task done) {
  if (loop_.closed()) return;
  waiting_.emplace_back(std::move(work), std::move(done));
  if (!busy_) start();
}

// The work takes effect at the beginning or at the end of its duration, because a real disk guarantees neither.
void Worker::start() {
  busy_ = true;
  worked_ = pace_.coin() && pace_.stalled_until() <= scheduler_.now();
  if (worked_) waiting_.front().first();
  end_at(scheduler_.now() + pace_.draw());
}

void Worker::end_at(Instant when) {
  ends_ = when;
  scheduler_.at(when, [this, when, alive = alive_] {
    if (*alive && busy_ && ends_ == when) finish();
  });
}

// Draws the duration of the current work again, because the work began while the disk was slow or stalled.
void Worker::hurry() {
  if (!busy_) return;
  const Instant sooner = scheduler_.now() + pace_.draw();
  if (sooner < ends_) end_at(sooner);
}

void Worker::finish() {
  if (loop_.closed()) return;
  const Instant free = std::max(pace_.stalled_until(), pause_.over());
  if (free > scheduler_.now()) return end_at(free);
  auto [work, done] = std::move(waiting_.front());
  waiting_.pop_front();
  if (!worked_) work();
  work = nullptr;
  loop_.post(std::move(done));
  busy_ = false;
  if (!waiting_.empty()) start();
}

}  // namespace witan::env::testing
