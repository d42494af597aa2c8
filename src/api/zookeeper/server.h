// Server: the ZooKeeper API of one member on one loop. Owns the connections that the loop has accepted, and passes
// events of the member to them.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "api/zookeeper/connection.h"
#include "api/zookeeper/options.h"
#include "api/zookeeper/server_context.h"
#include "core/node/client.h"
#include "core/serving/access/trial_rounds.h"
#include "core/serving/change_interest.h"
#include "core/serving/connection_table.h"
#include "foundation/base/log.h"
#include "foundation/env/connection_counts.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"

namespace witan::api::zookeeper {

// All calls run on the thread of `loop`. `loop` and `client` must outlive the server, and no callback of the client may
// run after the server is destroyed. Usual order: create, accept(), ..., stop(done), destroy in or after `done`.
class Server final : public node::ChangeListener, private ConnectionOwner, private WatchSink, private LivenessSink {
 public:
  // Registers itself as the client's listener.
  Server(env::Loop& loop, node::Client& client, const Options& options, Logger log);
  // Closes all connections at once. Their sessions continue until they expire.
  ~Server() override;

  // Serves a connection. Closes it at once if the server is stopping, or has too many connections in total or from this
  // address.
  void accept(std::unique_ptr<env::Connection> connection);
  // Closes all connections, and sends encoded replies for at most Options::stop_grace. Sessions continue, so that
  // clients can attach them on another member. `done` runs on the loop when all connections are closed. Each call adds
  // its `done`.
  void stop(Task done);
  // Enables four-letter words. `words` must outlive the server.
  void serve_words(FourLetterHandler& words) { context_.words = &words; }
  // Counts the connections of each address in `counts`, together with those of other servers. Without this call, the
  // connections of an address are not limited. `counts` must outlive the server. Requires: no connection was accepted
  // yet.
  void share_addresses(env::ConnectionCounts& counts) { addresses_ = &counts; }

  // ---- for operators
  const AccessControl& access() const { return context_.access; }
  // The largest number of unsent bytes of any connection.
  size_t largest_backlog() const;
  // "rw", "ro", or "null" if no client is served.
  std::string_view mode() const;
  ServerStatistics statistics() const;
  // In the order in which the connections were accepted.
  std::vector<ConnectionStatistics> connection_statistics() const;
  // Adds the times of the requests and the busiest clients.
  void measure_requests(env::MetricPage& page) const;
  void reset_statistics();
  void reset_connection_statistics();
  WatchListing watch_listing() const;

 private:
  // node::ChangeListener
  void on_changes(std::span<const store::ChangeBatchPtr> batches) override;
  void on_unwatched_changes(std::span<const store::ChangeBatchPtr> /*batches*/) override {}
  void on_gap(store::Revision from, store::Revision to) override;
  void on_view(const node::View& view) override;
  void on_session(const node::SessionNews& news) override;
  void on_access() override;
  void on_progress() override;
  void on_stop() override {
    stop([] {});
  }

  // ConnectionOwner
  Connection* find(uint32_t connection) override { return connections_.find(connection); }
  void flush_later(uint32_t connection) override { connections_.flush_later(connection); }
  void closed(uint32_t connection) override { connections_.remove_later(connection); }
  void session_opened(uint32_t connection, store::LeaseId session) override;

  // WatchSink
  void on_event(const WatchEvent& event, std::span<const uint32_t> connections) override;
  void on_watch_added(const store::KeyRange& paths) override { interest_.on_watcher(paths); }

  // LivenessSink
  void on_ping_confirmed(RequestKey ping) override;
  void on_session_ended(store::LeaseId session) override;
  bool on_unacknowledged(Duration until_next_call) override;

  bool bounds_addresses() const;
  std::string_view refusal(std::string_view address);
  void log_refusal(const env::Connection& connection, std::string_view why);
  void on_removed(uint32_t id, const Connection& connection);
  void become_read_only();

  env::Loop& loop_;
  node::Client& client_;
  ChangeInterest interest_{client_, [this](ChangeInterest::Visit& visit) { context_.watches.list_ranges(visit); }};
  ServerContext context_;
  absl::flat_hash_map<store::LeaseId, uint32_t> sessions_;  // session -> its newest connection
  env::ConnectionCounts* addresses_ = nullptr;
  ConnectionTable<Connection> connections_;
  uint64_t unlogged_refusals_ = 0;
  Instant next_refusal_log_{};
  env::TimerId leaderless_timer_ = 0;
  TrialRounds trial_rounds_{loop_, [this] { return connections_.sorted_ids(); },
                            [this](uint32_t id) {
                              if (Connection* const connection = connections_.find(id)) connection->try_out();
                            }};
};

}  // namespace witan::api::zookeeper
