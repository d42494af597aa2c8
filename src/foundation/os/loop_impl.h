// Implementation of Loop, shared by the files of os. Headers of other modules must not include this file, because it
// includes Asio.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>

#include "foundation/os/bulk_turns.h"
#include "foundation/os/fork_delay.h"
#include "foundation/os/loop.h"
#include "foundation/os/thread_pool.h"

namespace witan::os {

// Implemented by connections, which send their bytes at the end of a turn.
class TurnEndHandler {
 public:
  virtual ~TurnEndHandler() = default;
  virtual void on_turn_end() = 0;
};

// Id of a connection on its loop. Asynchronous callbacks hold an id instead of a pointer, so that a callback for a
// destroyed connection finds nothing and does nothing.
using StreamId = uint64_t;

// Posts to a loop from threads that may outlive it. Once the loop is closed, tasks are dropped.
struct Loop::Handle {
  void post(Task task) {
    const std::lock_guard lock(mutex);
    if (loop != nullptr) loop->post(std::move(task));
  }

  std::mutex mutex;
  Loop* loop = nullptr;  // guarded by mutex; null once closed
};

struct Loop::Impl {
  explicit Impl(std::string loop_name) : name(std::move(loop_name)) {}

  // Marks one turn. Every callback from Asio begins with a Turn.
  class Turn {
   public:
    explicit Turn(Impl& loop) : loop_(loop), delay_(loop.delays_forks) {
      ThreadPool::before_short_work();
      loop_.in_turn = true;
    }
    ~Turn() { loop_.end_turn(); }
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;

   private:
    Impl& loop_;
    const ForkDelay delay_;
  };

  struct Added {
    ThreadPool::Strand* strand = nullptr;
    bool needs_drain = false;  // no pool runs the loop, so the caller must call queue_drain()
  };
  // Moves `task` into the inbox, unless the loop is closed.
  Added add(Task& task);
  void check_thread() const;
  void end_turn();
  // Runs the tasks of the inbox as one turn. Returns false if there were none.
  bool drain();
  // Adds drain() to Asio's queue, unless drain() is queued already or the inbox is empty.
  void queue_drain();
  void arm();
  void run_timers();

  // ---- Streams, used on the loop's thread
  StreamId add_stream(TurnEndHandler& stream) {
    streams.emplace(++last_stream, &stream);
    return last_stream;
  }
  void remove_stream(StreamId id) { streams.erase(id); }
  TurnEndHandler* find_stream(StreamId id) const {
    const auto found = streams.find(id);
    return found == streams.end() ? nullptr : found->second;
  }
  // Calls on_turn_end() of the stream once: at the end of this turn, or of an extra turn if none is active.
  void request_turn_end(StreamId id);

  const std::string name;
  const std::shared_ptr<Handle> handle = std::make_shared<Handle>();
  std::atomic<std::thread::id> runner{};  // the thread that runs the loop now, or none
  std::atomic<bool> pooled = false;       // a PooledLoop runs the loop, which has no runner while it is idle

  std::mutex mutex;
  std::vector<Task> inbox;               // guarded by mutex
  bool closed = false;                   // guarded by mutex; tasks posted from now on are dropped
  bool drain_queued = false;             // guarded by mutex
  ThreadPool::Strand* strand = nullptr;  // guarded by mutex; set while a PooledLoop runs the loop
  std::vector<Task> draining;            // loop thread only; swapped with inbox so that both keep their memory

  std::map<std::pair<Instant, env::TimerId>, Task> timers;
  absl::flat_hash_map<env::TimerId, Instant> timer_times;
  env::TimerId last_timer = 0;
  Instant armed = Instant::never();  // when the alarm goes off; never later than the first timer

  absl::flat_hash_map<StreamId, TurnEndHandler*> streams;
  StreamId last_stream = 0;
  BulkTurns bulk_turns;
  std::string encoded;              // one slice of a stream, between its encoding and the system call
  std::vector<StreamId> dirty;      // waiting for on_turn_end
  std::vector<StreamId> finishing;  // used by end_turn only, swapped with dirty
  bool delays_forks = false;        // constant from the first post on
  bool in_turn = false;
  bool extra_turn = false;  // an extra turn is already posted

  // `context` is the last member and so destroyed first, because its pending handlers own connections whose destructors
  // use the maps above. Hint 1 tells Asio that one thread runs the context, so that posts from that thread take no
  // lock.
  boost::asio::io_context context{1};
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work{context.get_executor()};
  boost::asio::steady_timer alarm{context};
};

}  // namespace witan::os
