#include "client/library/engines.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <cstdlib>
#include <list>
#include <mutex>
#include <system_error>
#include <thread>
#include <vector>

#include "client/library/engine.h"
#include "client/library/signals_blocked.h"
#include "foundation/os/fork_delay.h"
#include "witan/exit.h"

namespace witan::library {
namespace {

// All functions may be called from any thread.
class Engines {
 public:
  struct Entry {
    Engine* engine = nullptr;  // null while a thread shuts the engine down
    std::vector<std::thread::id> threads;
    bool exiting = false;  // the exit of the process has closed the sessions; the engine is never destroyed
    bool flushed = false;  // the servers have the last requests, or did not answer in time
  };
  using Position = std::list<Entry>::iterator;
  enum class Which : uint8_t { WithTls, All };

  // Never destroyed, because the destructors of globals may drop engines. A forked child gets a new object, because a
  // thread of the parent may have held the mutex.
  static Engines& of_this_process() {
    static std::atomic<Engines*> current = nullptr;
    Engines* known = current;
    if (known != nullptr && known->process_ == ::getpid()) return *known;
    auto made = std::make_unique<Engines>();
    return current.compare_exchange_strong(known, made.get()) ? *made.release() : *known;
  }

  Position add(Engine* engine);
  void close(Position entry);
  // Closes the sessions of the engines that still have handles, and waits for their revocations and for the engines
  // that are shutting down.
  void on_exit(Which which);

 private:
  void shut_down(Position entry, Engine* engine);
  void set_flushed(Entry& entry);

  const pid_t process_ = ::getpid();
  std::mutex mutex_;
  std::condition_variable changed_;
  std::list<Entry> entries_;
  bool has_hooks_ = false;
  bool has_tls_hook_ = false;
};

// Runs before the destructors of the globals that are older than the first client, because callbacks may use these
// globals, and before OpenSSL's own clean-up.
void before_older_globals() { Engines::of_this_process().on_exit(Engines::Which::WithTls); }

// Runs after the destructors of all globals of the program, so that these can still use their clients and locks.
[[gnu::destructor]] void after_all_globals() { Engines::of_this_process().on_exit(Engines::Which::All); }

Engines::Position Engines::add(Engine* engine) {
  const os::ForkDelay delay;  // for atexit()
  const std::lock_guard lock(mutex_);
  const bool first_with_tls = engine->uses_tls() && !std::exchange(has_tls_hook_, true);
  if (first_with_tls || !has_hooks_) std::atexit(before_older_globals);
  if (!std::exchange(has_hooks_, true)) std::at_quick_exit(after_all_globals);
  return entries_.insert(entries_.end(), {.engine = engine, .threads = engine->threads_with_user_code()});
}

void Engines::close(Position entry) {
  const SignalsBlocked blocked;
  const std::lock_guard lock(mutex_);
  if (entry->exiting) return;
  try {
    std::thread(&Engines::shut_down, this, entry, entry->engine).detach();
    entry->engine = nullptr;
  } catch (const std::system_error&) {
    return;  // The process can start no more threads. The engine continues until the process ends.
  }
}

void Engines::shut_down(Position entry, Engine* engine) {
  engine->flush();
  set_flushed(*entry);
  delete engine;
  const std::lock_guard lock(mutex_);
  entries_.erase(entry);
  changed_.notify_all();
}

void Engines::set_flushed(Entry& entry) {
  const std::lock_guard lock(mutex_);
  entry.flushed = true;
  changed_.notify_all();
}

void Engines::on_exit(Which which) {
  std::unique_lock lock(mutex_);
  for (Entry& entry : entries_) {
    if (entry.engine == nullptr || entry.exiting || (which == Which::WithTls && !entry.engine->uses_tls())) continue;
    entry.exiting = true;
    entry.flushed = !entry.engine->begin_exit([this, &entry] { set_flushed(entry); });
  }
  const auto is_done = [](const Entry& entry) {
    if (entry.engine != nullptr) return !entry.exiting || entry.flushed;
    // The shutdown waits for the callback that has called exit().
    return entry.flushed && std::ranges::count(entry.threads, std::this_thread::get_id()) > 0;
  };
  changed_.wait(lock, [&] { return std::ranges::all_of(entries_, is_done); });
}

}  // namespace

std::shared_ptr<Engine> share(std::unique_ptr<Engine> engine) {
  Engines& engines = Engines::of_this_process();
  const Engines::Position entry = engines.add(engine.get());
  return {engine.release(), [&engines, entry](Engine* dropped) {
            if (!dropped->forked()) engines.close(entry);  // a forked child leaks the engine
          }};
}

}  // namespace witan::library

void witan::end_all_clients() { library::after_all_globals(); }
