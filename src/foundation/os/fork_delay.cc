#include "foundation/os/fork_delay.h"

#include <resolv.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <openssl/crypto.h>

#include "foundation/base/time.h"
#include "foundation/os/input_file.h"

namespace witan::os {
namespace {

constexpr Duration kSleeperPatience = milliseconds(250);  // covers the usual answers of DNS
constexpr Duration kLongestClosure = milliseconds(300);   // a closed gate also stops the renewals of leases
constexpr Duration kLongestForkDelay = seconds(5);        // for a thread that hangs in a file system
constexpr Duration kSleeperPoll = milliseconds(10);

// False for a thread that runs, or only waits for a processor or a disk. True without /proc.
bool is_asleep(pid_t thread) {
  const std::string status = read_whole_file(fmt::format("/proc/self/task/{}/stat", thread)).value_or("");
  return !status.contains(") R ") && !status.contains(") D ");
}

// A thread is inside the gate while it has a ForkDelay. One fork at a time closes the gate, so that no thread enters.
// All functions may be called from any thread.
class ForkGate {
 public:
  void enter(pid_t thread) {
    Lock lock(mutex_);
    ++waiting_;
    changed_.wait(lock, [this] { return !is_closed_; });
    --waiting_;
    inside_.push_back({thread, Clock::now()});
    changed_.notify_all();
  }

  void leave(pid_t thread) {
    const Lock lock(mutex_);
    std::erase_if(inside_, [thread](const Visit& visit) { return visit.thread == thread; });
    changed_.notify_all();
  }

  // Waits for slow threads while the gate is open, so that the other threads keep working.
  void close() {
    Lock lock(mutex_);
    const Clock::time_point limit = Clock::now() + kLongestForkDelay;
    while (true) {
      await_present_visits(lock, limit);
      // The threads that the last fork has stopped pass first, so that a series of forks cannot end a lease.
      changed_.wait(lock, [this] { return !is_closed_ && waiting_ == 0; });
      is_closed_ = true;
      const bool is_safe = await_present_visits(lock, Clock::now() + kLongestClosure);
      // A handler of pthread_atfork() cannot fail the fork, so after the limit the fork takes the risk.
      if (is_safe || Clock::now() >= limit) return;
      is_closed_ = false;
      changed_.notify_all();
    }
  }

  void open() {
    const Lock lock(mutex_);
    is_closed_ = false;
    changed_.notify_all();
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Lock = std::unique_lock<std::mutex>;
  struct Visit {
    pid_t thread = 0;
    Clock::time_point since;
  };

  // Waits until the other threads that are inside now have left or sleep. Returns false at `limit`.
  bool await_present_visits(Lock& lock, Clock::time_point limit) {
    const auto delays = [own = ::gettid(), begin = Clock::now()](const Visit& visit) {
      if (visit.thread == own || visit.since > begin) return false;
      return Clock::now() - visit.since < kSleeperPatience || !is_asleep(visit.thread);
    };
    while (std::ranges::any_of(inside_, delays)) {
      if (Clock::now() >= limit) return false;
      changed_.wait_for(lock, kSleeperPoll);
    }
    return true;
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<Visit> inside_;
  size_t waiting_ = 0;  // threads in enter()
  bool is_closed_ = false;
};

// Never destroyed, because threads may run during the exit. Each fork calls this function, and so waits for the
// initialisation.
ForkGate& fork_gate() {
  static auto* const gate = new ForkGate();
  return *gate;
}

struct DelaySwitches {
  std::atomic<bool> is_enabled = false;
  std::atomic<bool> uses_openssl = false;
};

DelaySwitches& delay_switches() {
  static constinit DelaySwitches switches;
  return switches;
}

// The state of one thread. The exit handlers make ForkDelays after the thread-local objects were destroyed, so this
// struct must not have a destructor.
struct Delayer {
  pid_t id = 0;      // of the thread, from its first ForkDelay on
  size_t depth = 0;  // the ForkDelays of the thread, and its own fork
};

Delayer& this_delayer() {
  thread_local constinit Delayer thread;
  return thread;
}

// OpenSSL and the resolver would free their state of a thread after all of our code, and take their locks for that.
struct ThreadEnd {
  ~ThreadEnd() {
    const ForkDelay delay;
    if (delay_switches().uses_openssl) OPENSSL_thread_stop();
    if (_res.nscount == 0) return;  // the thread has not used the resolver
    ::res_nclose(&_res);
    _res.nscount = 0;
    _res.options = 0;
  }
};

}  // namespace

ForkDelay::ForkDelay(bool is_wanted) : is_active_(is_wanted && delay_switches().is_enabled) {
  if (!is_active_) return;
  ++this_delayer().depth;
  if (this_delayer().depth > 1) return;
  if (this_delayer().id == 0) {
    this_delayer().id = ::gettid();
    thread_local const ThreadEnd end;
  }
  fork_gate().enter(this_delayer().id);
}

ForkDelay::~ForkDelay() {
  if (!is_active_) return;
  --this_delayer().depth;
  if (this_delayer().depth == 0) fork_gate().leave(this_delayer().id);
}

void ForkDelay::enable() { delay_switches().is_enabled = true; }

void ForkDelay::note_use_of_openssl() { delay_switches().uses_openssl = true; }

// The depth lets the program's own handlers of pthread_atfork() pass the closed gate.
void ForkDelay::before_fork() {
  fork_gate().close();
  ++this_delayer().depth;
}

void ForkDelay::after_fork_in_parent() {
  --this_delayer().depth;
  fork_gate().open();
}

// The old gate is overwritten and not destroyed, because threads of the parent were using it.
void ForkDelay::after_fork_in_child() {
  --this_delayer().depth;
  if (this_delayer().id != 0) this_delayer().id = ::gettid();
  std::construct_at(&fork_gate());
}

}  // namespace witan::os
