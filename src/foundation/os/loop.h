// Loop: env::Loop as an Asio io_context. One thread runs it, or a ThreadPool (pooled_loop.h).
#pragma once

#include <memory>
#include <string>
#include <thread>

#include "foundation/env/loop.h"

namespace witan::os {

// A post() wakes the thread only if the queue was empty, so that many posts cost one wake-up. A turn is one pass over
// the queue, one batch of due timers, or one event of a socket. Bytes written to connections during a turn are sent at
// its end.
class Loop final : public env::Loop {
 public:
  explicit Loop(std::string name);
  // Requires: run() is not active. Destroys tasks that never ran.
  ~Loop() override;
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  // Runs tasks on the calling thread until stop(). May be called again afterwards.
  void run();
  // Makes run() return after everything posted before has run. From any thread.
  void stop();

  // Destroys tasks that never ran, and drops those posted later. If tasks of several loops refer to each other's loops,
  // close all loops before the first one is destroyed. Requires: run() is not active and will not be called again.
  void close();

  Instant now() const override;    // from any thread
  WallTime wall() const override;  // from any thread
  void post(Task task) override;
  void post_quietly(Task task) override;
  // Called on the loop's thread, or on any thread while run() is not active (checked). So is cancel().
  env::TimerId call_at(Instant when, Task task) override;
  void cancel(env::TimerId id) override;

  const std::string& name() const;

  struct Impl;  // foundation/os/loop_impl.h, private to os
  struct Handle;
  Impl& impl() { return *impl_; }

 private:
  std::unique_ptr<Impl> impl_;
};

// A loop that runs on its own thread from construction to destruction.
class LoopThread {
 public:
  explicit LoopThread(std::string name);
  // Runs everything posted before, then joins the thread.
  ~LoopThread();
  LoopThread(const LoopThread&) = delete;
  LoopThread& operator=(const LoopThread&) = delete;

  Loop& loop() { return loop_; }
  std::thread::id id() const { return thread_.get_id(); }  // until stop()
  // Ends the thread; the loop object remains. Must not be called on the loop's own thread. A second call does nothing.
  void stop();

 private:
  Loop loop_;
  std::thread thread_;
};

// Names the calling thread for debuggers and `top -H`. Linux allows 15 characters; the rest is cut off.
void name_this_thread(const std::string& name);

}  // namespace witan::os
