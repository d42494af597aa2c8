// Server: the etcd API of one member on one API loop. It owns the client connections of the loop and receives changes
// and the node's state through node::ChangeListener.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "api/etcd/connection.h"
#include "api/etcd/options.h"
#include "api/etcd/service.h"
#include "core/node/client.h"
#include "core/serving/access/trial_rounds.h"
#include "core/serving/connection_table.h"
#include "core/serving/front_end.h"
#include "core/serving/send_away.h"
#include "foundation/base/log.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"

namespace witan::api::etcd {

// All methods run on `loop`. `loop` and `client` must outlive the server, and no callback of the client may run after
// the server is destroyed. Usual order: construct it, accept() connections, stop(done), destroy it in or after `done`.
class Server final : public FrontEnd, public Transport, public node::ChangeListener, public ConnectionOwner {
 public:
  // Registers itself as the client's listener.
  Server(env::Loop& loop, node::Client& client, const Options& options, Logger log);
  // Closes all open connections.
  ~Server() override = default;

  // Serves a connection. The connection is closed at once if the server is stopping or has Options::max_connections.
  void accept(std::unique_ptr<env::Connection> connection) override {
    accept(std::move(connection), PortKind::Clients);
  }
  void accept(std::unique_ptr<env::Connection> connection, PortKind port);
  // Sends GOAWAY, ends streams and lets unary calls finish for Options::stop_grace, then closes the remaining
  // connections. `done` runs on the loop when no connection is left. Each further call adds its `done`.
  void stop(Task done) override;

  size_t connections() const { return connections_.size(); }
  // Bytes that are kept for the connection whose client takes them most slowly.
  size_t largest_backlog() const;
  // Appends the counters of this loop to `page`.
  void measure(env::MetricPage& page) override;

 private:
  // Transport
  void send(CallKey call, Chain&& message) override;
  void finish(CallKey call, const Status& status) override;
  void reply(CallKey call, Chain&& message) override;
  void reply(CallKey call, std::string_view message) override;
  void answer(CallKey call, const wire::PlainAnswer& answer) override;
  size_t pending(CallKey call) const override;
  std::optional<std::weak_ptr<const void>> wanted(CallKey call) const override;
  MemoryAccount* account(CallKey call) override;
  void hold(CallKey call, env::MemoryShare& share) override;
  void pause_reading(CallKey call, bool paused) override;
  std::string_view subject(CallKey call) const override;
  std::string_view remote(CallKey call) const override;
  bool has_tls(CallKey call) const override;
  auth::TriedCaller tried_caller(CallKey call) override;
  void keep_login(CallKey call, const AccessControl::Login& login) override;
  void set_audit_target(CallKey call, std::string_view target) override;
  bool has_invalid_token(CallKey call) const override;
  node::Requester requester(CallKey call) override;
  StreamHandler* handler(CallKey call) override;

  // node::ChangeListener
  void on_changes(std::span<const store::ChangeBatchPtr> batches) override;
  void on_unwatched_changes(std::span<const store::ChangeBatchPtr> /*batches*/) override {}
  void on_gap(store::Revision from, store::Revision to) override;
  void on_view(const node::View& view) override;
  void on_access() override;
  void on_progress() override { send_away_.on_progress(); }
  void on_stop() override {
    stop([] {});
  }

  // ConnectionOwner
  void flush_later(uint32_t connection) override { connections_.flush_later(connection); }
  void closed(uint32_t connection) override { connections_.remove_later(connection); }
  bool may_send_away(Instant accepted) override { return send_away_.may_close(accepted); }

  Connection* find(CallKey call) const { return connections_.find(call.connection); }

  env::Loop& loop_;
  node::Client& client_;
  Service service_;
  ConnectionTable<Connection> connections_;
  bool has_leader_ = true;  // in the last view; the election before the first view counts like any other
  SendAway send_away_{loop_, client_, service_.options().port, [this] {
                        connections_.for_each([](Connection& connection) { connection.end_unserved_calls(); });
                      }};
  TrialRounds trial_rounds_{loop_, [this] { return connections_.sorted_ids(); },
                            [this](uint32_t id) {
                              if (Connection* const connection = connections_.find(id)) connection->try_out();
                            }};
};

}  // namespace witan::api::etcd
