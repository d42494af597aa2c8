// ConnectionTable: the client connections of one API on one loop. It limits their number, flushes them once in each
// turn, and closes them when the member stops.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/once_per_turn.h"

namespace witan::api {

// Connection must have a method flush(). All calls run on `loop`, which must outlive the table. Connections may use the
// objects of their server until they are destroyed, so the server declares its table after these objects.
template <class Connection>
class ConnectionTable {
 public:
  // `on_removed` is called with the id of each connection before the connection is destroyed. It may be null.
  ConnectionTable(env::Loop& loop, size_t max_connections, Function<void(uint32_t, Connection&)> on_removed = nullptr)
      : loop_(loop), max_connections_(max_connections), on_removed_(std::move(on_removed)),
        flush_(loop, [this] { flush_changed(); }) {}
  ~ConnectionTable() { close_all(); }
  ConnectionTable(const ConnectionTable&) = delete;
  ConnectionTable& operator=(const ConnectionTable&) = delete;

  // Returns the reason to reject a new connection: "stopping" or "too many connections". Empty if add() may be called.
  std::string_view refusal() const {
    if (stopping_) return "stopping";
    return connections_.size() < max_connections_ ? "" : "too many connections";
  }
  // Adds the connection that `make` creates for its id. Ids are not 0 and differ between all present connections. They
  // rise until the counter wraps around.
  template <class Make>
  Connection& add(Make make) {
    do ++last_id_;
    while (last_id_ == 0 || connections_.contains(last_id_));
    const uint32_t id = last_id_;
    std::unique_ptr<Connection> made = make(id);
    Connection& connection = *made;
    connections_.emplace(id, std::move(made));
    return connection;
  }

  // Returns null if there is no such connection.
  Connection* find(uint32_t id) const {
    const auto it = connections_.find(id);
    return it == connections_.end() ? nullptr : it->second.get();
  }
  // Calls `visit` for each connection, in the order of ids.
  template <class Visit>
  void for_each(Visit visit) const {
    for (const uint32_t id : sorted_ids()) {
      if (Connection* connection = find(id)) visit(*connection);
    }
  }
  std::vector<uint32_t> sorted_ids() const {
    std::vector<uint32_t> ids;
    ids.reserve(connections_.size());
    for (const auto& [id, connection] : connections_) ids.push_back(id);
    std::ranges::sort(ids);
    return ids;
  }
  size_t size() const { return connections_.size(); }
  bool stopping() const { return stopping_; }

  // Calls flush() of this connection in the next turn of the loop. Connections are flushed once, in the order of ids,
  // so that all answers of a turn are written together.
  void flush_later(uint32_t id) {
    if (changed_.empty() || changed_.back() != id) changed_.push_back(id);
    flush_.schedule();
  }

  // The connection has ended. Destroys it in a later turn, because the caller may be the connection.
  void remove_later(uint32_t id) {
    loop_.post(guard_.wrap([this, id] {
      remove(id);
      check_stopped();
    }));
  }

  // Refuses new connections, and calls `close` for each present one. Connections that are left after `grace` are
  // destroyed. `done` runs on the loop when no connection is left, and may destroy the table. A further call only adds
  // its `done`.
  template <class Close>
  void stop(Duration grace, Close close, Task done) {
    on_stopped_.push_back(std::move(done));
    if (!std::exchange(stopping_, true)) {
      for_each(std::move(close));
      stop_timer_ = loop_.call_at(loop_.now() + grace, [this] {
        stop_timer_ = 0;
        close_all();
        check_stopped();
      });
    }
    loop_.post(guard_.wrap([this] { check_stopped(); }));
  }
  // Refuses new connections, and destroys the present ones at once. Must not be called by a connection.
  void close_all() {
    stopping_ = true;
    loop_.cancel(std::exchange(stop_timer_, 0));
    for (const uint32_t id : sorted_ids()) remove(id);
  }

 private:
  void flush_changed() {
    std::vector<uint32_t> ids = std::exchange(changed_, {});
    std::ranges::sort(ids);
    ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
    for (const uint32_t id : ids) {
      if (Connection* connection = find(id)) connection->flush();
    }
  }

  // Erases the table entry first, because the connection's destructor may cancel calls whose callbacks call find().
  void remove(uint32_t id) {
    const auto it = connections_.find(id);
    if (it == connections_.end()) return;
    const std::unique_ptr<Connection> connection = std::move(it->second);
    connections_.erase(it);
    if (on_removed_) on_removed_(id, *connection);
  }

  void check_stopped() {
    if (!stopping_ || !connections_.empty()) return;
    loop_.cancel(std::exchange(stop_timer_, 0));
    std::vector<Task> tasks = std::exchange(on_stopped_, {});
    for (Task& task : tasks) task();  // the last task may destroy the table
  }

  env::Loop& loop_;
  const size_t max_connections_;
  Function<void(uint32_t, Connection&)> on_removed_;
  absl::flat_hash_map<uint32_t, std::unique_ptr<Connection>> connections_;
  uint32_t last_id_ = 0;
  std::vector<uint32_t> changed_;  // ids of connections to flush; may contain duplicates
  env::OncePerTurn flush_;
  bool stopping_ = false;
  std::vector<Task> on_stopped_;
  env::TimerId stop_timer_ = 0;
  Guard guard_;
};

}  // namespace witan::api
