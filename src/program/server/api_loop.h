// ApiLoop: an event loop for client connections, with a front end for each API.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "core/node/client.h"
#include "core/serving/front_end.h"
#include "foundation/base/function.h"
#include "foundation/env/metrics.h"
#include "foundation/env/network.h"
#include "foundation/os/loop.h"
#include "foundation/os/pooled_loop.h"
#include "program/server/accept_gate.h"

namespace witan::server {

class ApiLoop {
 public:
  // Uses a loop that the caller runs.
  explicit ApiLoop(os::Loop& shared) : loop_(&shared) {}
  // Runs a new loop on `pool`.
  ApiLoop(os::ThreadPool& pool, const std::string& name);
  // Requires that stop_thread() was called and that a shared loop has stopped.
  ~ApiLoop();
  ApiLoop(const ApiLoop&) = delete;
  ApiLoop& operator=(const ApiLoop&) = delete;

  env::Loop& loop() { return *loop_; }

  // Adds a front end, which `make` creates on the loop, and returns the target for its connections. They wait unread
  // until open() is called. `client` belongs to this loop. From any thread, before open().
  env::AcceptTarget add(std::unique_ptr<node::Client> client, api::FrontEndFactory make);
  // Appends the metrics of all front ends. Must be called on this loop.
  void measure(env::MetricPage& page);

  // From any thread:
  // Runs `task` on the loop when the present front ends know the state as it is now: its view, users and rights. Before
  // its first delivery, a front end would take access control for switched off.
  void when_current(Task task);
  // Lets the connections pass, as soon as the front ends are current.
  void open();
  // Closes all connections. `done` runs on the loop when no connection is left.
  void stop(Task done);

  // Stops the loop, unless it is shared.
  void stop_thread();

 private:
  std::unique_ptr<os::Loop> own_;
  std::unique_ptr<os::PooledLoop> pooled_;
  os::Loop* loop_;
  std::vector<std::unique_ptr<AcceptGate>> front_ends_;  // used on the loop only
  size_t stopping_ = 0;                                  // front ends that still have connections
  Task on_stopped_;
};

}  // namespace witan::server
