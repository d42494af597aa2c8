#include "foundation/os/thread_pool.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <system_error>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/os/descriptor.h"
#include "foundation/os/loop.h"

namespace witan::os {
namespace {

using PoolClock = std::chrono::steady_clock;

// A thread that still has work keeps its requests for this time, which equals a few wake-ups. With 40 µs, batches under
// load are half as large and a put takes a quarter more CPU time.
constexpr auto kKeepRequests = std::chrono::microseconds(200);

std::string pool_error() { return std::generic_category().message(errno); }

Descriptor pool_descriptor(int descriptor) {
  CHECK(descriptor >= 0, "cannot create a descriptor for a thread: {}; raise the limit of open files (ulimit -n)",
        pool_error());
  return Descriptor(descriptor);
}

class PoolStrand;

// The payload of an event of the pool's epoll.
struct PoolEvent {
  PoolStrand* strand = nullptr;  // null: the pool ends
  bool readable = false;         // the strand's descriptor is readable; otherwise the strand was requested
};

void set_event(int epoll, int operation, int descriptor, uint32_t kinds, PoolEvent& payload) {
  epoll_event event{.events = kinds, .data = {.ptr = &payload}};
  CHECK(::epoll_ctl(epoll, operation, descriptor, &event) == 0, "epoll_ctl: {}", pool_error());
}

// The state of one thread of a pool.
struct PoolThread {
  int epoll = -1;  // identifies the pool; -1: the thread is in no pool
  PoolStrand* running = nullptr;
  // Strands that were idle when this thread requested them. They are not reserved: any thread may run them earlier.
  std::vector<PoolStrand*> requested;
  PoolClock::time_point requested_at;  // of the first
};

PoolThread& this_pool_thread() {
  thread_local PoolThread thread;
  return thread;
}

class PoolStrand final : public ThreadPool::Strand {
 public:
  PoolStrand(std::string name, int epoll, int descriptor, Task run)
      : name_(std::move(name)), epoll_(epoll), descriptor_(descriptor), run_(std::move(run)) {}

  // Lets the threads of the pool receive the strand's events.
  void open() {
    // Edge-triggered, so that each write wakes one thread and the counter needs no read.
    set_event(epoll_, EPOLL_CTL_ADD, bell_.get(), EPOLLIN | EPOLLET, on_bell_);
    if (descriptor_ >= 0) watch(EPOLL_CTL_ADD);
  }

  void request() override {
    PoolThread& thread = this_pool_thread();
    if (thread.running == this) return;
    if (thread.epoll != epoll_) return wake();
    if (std::ranges::find(thread.requested, this) != thread.requested.end()) return;
    {
      const std::lock_guard lock(mutex_);
      again_ = true;
      if (running_) return;
    }
    if (thread.requested.empty()) thread.requested_at = PoolClock::now();
    thread.requested.push_back(this);
  }

  void close() override {
    std::unique_lock lock(mutex_);
    closed_ = true;
    idle_.wait(lock, [this] { return !running_; });
  }

  // Makes a sleeping thread run the strand, unless the strand is running.
  void wake() {
    {
      const std::lock_guard lock(mutex_);
      again_ = true;
      if (running_ || rung_) return;
      rung_ = true;
    }
    CHECK(::eventfd_write(bell_.get(), 1) == 0, "eventfd_write: {}", pool_error());
  }

  // Runs the strand until it has no work. If another thread runs the strand, that thread repeats `run` instead.
  void serve(PoolThread& thread, const PoolEvent* event) {
    std::unique_lock lock(mutex_);
    if (event != nullptr) ++wake_ups_;
    if (event != nullptr && event->readable) watched_ = false;
    if (event != nullptr && !event->readable) rung_ = false;
    again_ = true;
    if (running_) return;
    running_ = true;
    began_ = PoolClock::now();
    thread.running = this;
    while (!closed_ && std::exchange(again_, false)) {
      lock.unlock();
      run_();
      lock.lock();
    }
    thread.running = nullptr;
    running_ = false;
    busy_ += PoolClock::now() - began_;
    if (closed_) return idle_.notify_all();
    // Under the lock, because the owner of the strand closes the descriptor after close().
    if (!std::exchange(watched_, true)) watch(EPOLL_CTL_MOD);
  }

  const std::string& name() const { return name_; }
  uint64_t wake_ups() {
    const std::lock_guard lock(mutex_);
    return wake_ups_;
  }
  double busy_seconds() {
    const std::lock_guard lock(mutex_);
    return std::chrono::duration<double>(running_ ? busy_ + (PoolClock::now() - began_) : busy_).count();
  }

 private:
  // One event at a time, because further events would wake threads for a strand that is already running.
  void watch(int operation) { set_event(epoll_, operation, descriptor_, EPOLLIN | EPOLLONESHOT, on_readable_); }

  const std::string name_;
  const int epoll_;
  const int descriptor_;
  Task run_;
  const Descriptor bell_ = pool_descriptor(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  PoolEvent on_bell_{.strand = this, .readable = false};
  PoolEvent on_readable_{.strand = this, .readable = true};

  std::mutex mutex_;  // guards the following
  std::condition_variable idle_;
  bool running_ = false;
  bool again_ = false;   // there may be work that the present call of `run` has not seen
  bool rung_ = false;    // an event of `bell_` is on its way to a thread
  bool watched_ = true;  // false from an event of `descriptor_` until the strand is idle again
  bool closed_ = false;
  PoolClock::time_point began_;
  PoolClock::duration busy_{};
  uint64_t wake_ups_ = 0;
};

void wake_requested(PoolThread& thread) {
  for (PoolStrand* strand : thread.requested) strand->wake();
  thread.requested.clear();
}

// Runs the first strand that the thread has requested, and so on, as long as each strand requests another one.
void follow_requests(PoolThread& thread) {
  while (!thread.requested.empty()) {
    PoolStrand* const next = thread.requested.front();
    thread.requested.erase(thread.requested.begin());
    wake_requested(thread);
    next->serve(thread, nullptr);
  }
}

}  // namespace

struct ThreadPool::Impl {
  void serve() {
    PoolThread& thread = this_pool_thread();
    thread.epoll = epoll.get();
    for (;;) {
      epoll_event event{};
      if (::epoll_wait(epoll.get(), &event, 1, -1) < 0) {
        CHECK(errno == EINTR, "epoll_wait: {}", pool_error());
        continue;
      }
      std::ignore = added.load(std::memory_order_acquire);
      const auto* const payload = static_cast<const PoolEvent*>(event.data.ptr);
      if (payload->strand == nullptr) return;
      payload->strand->serve(thread, payload);
      follow_requests(thread);
    }
  }

  const Descriptor epoll = pool_descriptor(::epoll_create1(EPOLL_CLOEXEC));
  const Descriptor end = pool_descriptor(::eventfd(0, EFD_CLOEXEC));  // level-triggered, so that all threads see it
  PoolEvent on_end;
  std::string name;
  // Orders the construction of a strand before its first event, without a lock that all threads would share.
  std::atomic<size_t> added = 0;
  std::mutex mutex;  // guards the following
  std::vector<std::unique_ptr<PoolStrand>> strands;
  std::vector<std::thread> threads;
};

ThreadPool::ThreadPool(std::string name) : impl_(std::make_unique<Impl>()) {
  impl_->name = std::move(name);
  set_event(impl_->epoll.get(), EPOLL_CTL_ADD, impl_->end.get(), EPOLLIN, impl_->on_end);
}

ThreadPool::~ThreadPool() {
  CHECK(::eventfd_write(impl_->end.get(), 1) == 0, "eventfd_write: {}", pool_error());
  for (std::thread& thread : impl_->threads) thread.join();
}

ThreadPool::Strand& ThreadPool::add(std::string name, int descriptor, Task run) {
  const std::lock_guard lock(impl_->mutex);
  impl_->threads.emplace_back([impl = impl_.get(), number = impl_->threads.size()] {
    name_this_thread(fmt::format("{}-{}", impl->name, number));
    impl->serve();
  });
  PoolStrand& strand = *impl_->strands.emplace_back(
      std::make_unique<PoolStrand>(std::move(name), impl_->epoll.get(), descriptor, std::move(run)));
  impl_->added.fetch_add(1, std::memory_order_release);
  strand.open();
  return strand;
}

void ThreadPool::before_short_work() {
  PoolThread& thread = this_pool_thread();
  if (!thread.requested.empty() && PoolClock::now() - thread.requested_at >= kKeepRequests) wake_requested(thread);
}

void ThreadPool::before_blocking_work() { wake_requested(this_pool_thread()); }

void ThreadPool::measure(env::MetricPage& page) const {
  constexpr env::Metric kBusy{"witan_loop_busy_seconds_total", env::MetricKind::Counter,
                              "Time during which a loop or a disk worker had a thread. A rate near 1 shows the limit."};
  constexpr env::Metric kWakeUps{"witan_thread_wake_ups_total", env::MetricKind::Counter,
                                 "Wake-ups of the threads that run the loops."};
  uint64_t wake_ups = 0;
  const std::lock_guard lock(impl_->mutex);
  for (const auto& strand : impl_->strands) {
    page.add(kBusy, strand->busy_seconds(), fmt::format("loop=\"{}\"", strand->name()));
    wake_ups += strand->wake_ups();
  }
  page.add(kWakeUps, static_cast<double>(wake_ups));
}

}  // namespace witan::os
