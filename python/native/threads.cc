#include "python/native/threads.h"

#include <unistd.h>
#include <csignal>
#include <cstddef>
#include <deque>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>
#include "python/native/scalars.h"

namespace witan::python {

namespace {

// Enough requests at once to share the syncs of a server.
constexpr size_t kPoolThreads = 32;

// A thread ends when no task waits, so an idle process has none.
struct Pool {
  const pid_t process = ::getpid();
  std::mutex mutex;
  std::deque<std::function<void()>> waiting;  // empty unless threads == kPoolThreads
  size_t threads = 0;
};

// Never destroyed, because its threads may outlast the exit. A forked child has none of the threads of its parent.
Pool& pool_of_this_process() {
  static Pool* pool = nullptr;  // guarded by the GIL
  if (pool == nullptr || pool->process != ::getpid()) pool = new Pool();
  return *pool;
}

// Returns null, and gives up the place of the thread, if no task waits.
std::function<void()> next_task(Pool& pool) {
  const std::lock_guard lock(pool.mutex);
  if (pool.waiting.empty()) {
    --pool.threads;
    return nullptr;
  }
  std::function<void()> task = std::move(pool.waiting.front());
  pool.waiting.pop_front();
  return task;
}

bool try_thread(std::function<void()> task) {
  try {
    std::thread([task = std::move(task)] {
      sigset_t all;
      sigfillset(&all);
      // As in the library's threads, a fault must reach Python's faulthandler.
      for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS}) sigdelset(&all, fault);
      pthread_sigmask(SIG_BLOCK, &all, nullptr);
      task();
    }).detach();
    return true;
  } catch (const std::system_error&) {
    return false;
  }
}

bool try_pool(Pool& pool, std::function<void()> task) {
  const std::lock_guard lock(pool.mutex);
  if (pool.threads == kPoolThreads) {
    pool.waiting.push_back(std::move(task));
    return true;
  }
  const bool has_started = try_thread([&pool, task = std::move(task)]() mutable {
    for (; task != nullptr; task = next_task(pool)) task();
  });
  if (has_started) ++pool.threads;
  return has_started;
}

void require_thread(bool has_started) {
  if (!has_started) raise_error({Code::Exhausted, "the process can start no more threads"});
}

}  // namespace

void run_on_thread(std::function<void()> task) { require_thread(try_thread(std::move(task))); }

void run_in_pool(std::function<void()> task) { require_thread(try_pool(pool_of_this_process(), std::move(task))); }

}  // namespace witan::python
