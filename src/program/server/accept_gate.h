// AcceptGate: a front end of one loop, with the node's client that it uses. The gate holds new connections until the
// member is ready to serve.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "core/node/client.h"
#include "core/serving/front_end.h"
#include "foundation/base/function.h"
#include "foundation/env/loop.h"
#include "foundation/env/metrics.h"
#include "foundation/env/network.h"

namespace witan::server {

// All methods run on the gate's loop.
class AcceptGate {
 public:
  explicit AcceptGate(std::unique_ptr<node::Client> client) : client_(std::move(client)) {}

  // Creates the front end. Must be called first, and once.
  void create(env::Loop& loop, api::FrontEndFactory make) { front_end_ = make(loop, *client_); }

  // Passes the connection to the front end. Before open() the connection waits unread.
  void accept(std::unique_ptr<env::Connection> connection) {
    if (open_) return front_end_->accept(std::move(connection));
    if (waiting_.size() < kMaxWaiting) waiting_.push_back(std::move(connection));
  }

  // The state's answer follows all its earlier deliveries to this client (core F1).
  void after_deliveries(Task done) {
    client_->status([done = std::move(done)](const node::Status&) mutable { done(); });
  }

  void open() {
    if (std::exchange(open_, true)) return;
    for (auto& connection : std::exchange(waiting_, {})) front_end_->accept(std::move(connection));
  }

  // `done` runs when no connection is left.
  void stop(Task done) {
    open_ = true;  // the front end closes new connections
    waiting_.clear();
    front_end_->stop(std::move(done));
  }

  void measure(env::MetricPage& page) { front_end_->measure(page); }

 private:
  static constexpr size_t kMaxWaiting = 1024;  // further connections are closed

  std::unique_ptr<node::Client> client_;
  std::unique_ptr<api::FrontEnd> front_end_;
  std::vector<std::unique_ptr<env::Connection>> waiting_;
  bool open_ = false;
};

}  // namespace witan::server
