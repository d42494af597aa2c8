#include "foundation/os/loop.h"

#include <pthread.h>

#include <chrono>

#include "foundation/base/check.h"
#include "foundation/os/fork_delay.h"
#include "foundation/os/loop_impl.h"

namespace witan::os {
namespace asio = boost::asio;

void Loop::Impl::check_thread() const {
  const std::thread::id owner = runner.load(std::memory_order_relaxed);
  CHECK(owner == std::this_thread::get_id() || (owner == std::thread::id() && !pooled),
        "loop {} used from another thread", name);
}

Loop::Impl::Added Loop::Impl::add(Task& task) {
  const std::lock_guard lock(mutex);
  if (closed) return {};
  inbox.push_back(std::move(task));
  return {.strand = strand, .needs_drain = strand == nullptr && !drain_queued};
}

void Loop::Impl::queue_drain() {
  {
    const std::lock_guard lock(mutex);
    if (inbox.empty() || std::exchange(drain_queued, true)) return;
  }
  asio::post(context, [this] {
    {
      const std::lock_guard lock(mutex);
      drain_queued = false;
    }
    drain();
  });
}

bool Loop::Impl::drain() {
  {
    const std::lock_guard lock(mutex);
    if (inbox.empty()) return false;
    draining.swap(inbox);
  }
  const Turn turn(*this);
  for (Task& slot : draining) {
    // Each task is destroyed right after it ran, so that what it owns does not wait for the other tasks.
    Task task = std::move(slot);
    task();
  }
  draining.clear();
  return true;
}

void Loop::Impl::end_turn() {
  // on_turn_end may call on_drained of a handler, and the handler may write again. The new bytes are sent in another
  // turn, because a busy connection would otherwise delay all others.
  in_turn = false;
  finishing.swap(dirty);
  for (const StreamId id : finishing) {
    if (TurnEndHandler* stream = find_stream(id)) stream->on_turn_end();
  }
  finishing.clear();
}

void Loop::Impl::request_turn_end(StreamId id) {
  dirty.push_back(id);
  if (in_turn || extra_turn) return;
  // Bytes can be written outside a turn (before the loop runs) or at the end of one. An extra, empty turn sends them.
  extra_turn = true;
  asio::post(context, [this] {
    extra_turn = false;
    const Turn turn(*this);
  });
}

// The alarm is only ever moved to an earlier time. A timer that is set and cancelled again and again then costs no
// system call; the alarm goes off once without effect instead.
void Loop::Impl::arm() {
  const Instant first = timers.empty() ? Instant::never() : timers.begin()->first.first;
  if (first >= armed) return;
  armed = first;
  alarm.expires_at(std::chrono::steady_clock::time_point(std::chrono::nanoseconds(first.ns)));
  alarm.async_wait([this](const boost::system::error_code& error) {
    if (error) return;  // replaced by an earlier alarm
    armed = Instant::never();
    run_timers();
    arm();
  });
}

void Loop::Impl::run_timers() {
  const Turn turn(*this);
  const Instant due{std::chrono::steady_clock::now().time_since_epoch().count()};
  // A timer that is set by a timer's task waits for the next alarm, even if it is already due.
  const env::TimerId newest = last_timer;
  auto next = timers.begin();
  while (next != timers.end() && next->first.first <= due) {
    const auto [when, id] = next->first;
    if (id > newest) {
      ++next;
      continue;
    }
    Task task = std::move(next->second);
    timers.erase(next);
    timer_times.erase(id);
    task();
    // Both the task and the destructors of its objects may change the timers.
    task = nullptr;
    next = timers.upper_bound({when, id});
  }
}

Loop::Loop(std::string name) : impl_(std::make_unique<Impl>(std::move(name))) { impl_->handle->loop = this; }

Loop::~Loop() { close(); }

void Loop::close() {
  CHECK(impl_->runner.load() == std::thread::id(), "loop {} is closed while it runs", impl_->name);
  {
    const std::lock_guard lock(impl_->handle->mutex);
    impl_->handle->loop = nullptr;
  }
  std::vector<Task> rest;
  {
    const std::lock_guard lock(impl_->mutex);
    impl_->closed = true;
    rest.swap(impl_->inbox);
  }
  // Objects that the tasks own may still cancel timers and remove streams while it is destroyed.
  rest.clear();
  impl_->timer_times.clear();
  const auto timers = std::exchange(impl_->timers, {});
}

void Loop::run() {
  std::thread::id nobody;
  CHECK(impl_->runner.compare_exchange_strong(nobody, std::this_thread::get_id()), "loop {} already runs", impl_->name);
  impl_->context.restart();
  impl_->context.run();
  impl_->runner.store(std::thread::id());
}

void Loop::stop() {
  post([this] { impl_->context.stop(); });
}

Instant Loop::now() const { return Instant{std::chrono::steady_clock::now().time_since_epoch().count()}; }

WallTime Loop::wall() const {
  const auto since = std::chrono::system_clock::now().time_since_epoch();
  return WallTime{std::chrono::duration_cast<std::chrono::milliseconds>(since).count()};
}

void Loop::post(Task task) {
  const auto added = impl_->add(task);
  if (added.strand != nullptr) added.strand->request();
  if (added.needs_drain) impl_->queue_drain();
}

void Loop::post_quietly(Task task) {
  if (impl_->add(task).needs_drain) impl_->queue_drain();
}

env::TimerId Loop::call_at(Instant when, Task task) {
  impl_->check_thread();
  const env::TimerId id = ++impl_->last_timer;
  impl_->timers.emplace(std::pair(when, id), std::move(task));
  impl_->timer_times.emplace(id, when);
  impl_->arm();
  return id;
}

void Loop::cancel(env::TimerId id) {
  impl_->check_thread();
  const auto found = impl_->timer_times.find(id);
  if (found == impl_->timer_times.end()) return;
  // The task is destroyed last, because the destructors of its objects may set and cancel timers.
  const auto cancelled = impl_->timers.extract({found->second, id});
  impl_->timer_times.erase(found);
}

const std::string& Loop::name() const { return impl_->name; }

void delay_forks_during_turns(Loop& loop) { loop.impl().delays_forks = true; }

LoopThread::LoopThread(std::string name) : loop_(std::move(name)) {
  thread_ = std::thread([this] {
    name_this_thread(loop_.name());
    loop_.run();
  });
}

LoopThread::~LoopThread() { stop(); }

void LoopThread::stop() {
  if (!thread_.joinable()) return;
  CHECK(thread_.get_id() != std::this_thread::get_id(), "loop {} is stopped on its own thread", loop_.name());
  loop_.stop();
  thread_.join();
}

void name_this_thread(const std::string& name) { pthread_setname_np(pthread_self(), name.substr(0, 15).c_str()); }

}  // namespace witan::os
