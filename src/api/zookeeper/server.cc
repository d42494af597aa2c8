#include "api/zookeeper/server.h"

#include <algorithm>
#include <utility>

#include "api/zookeeper/ip_pattern.h"

#include "core/serving/request_metrics.h"

namespace witan::api::zookeeper {

Server::Server(env::Loop& loop, node::Client& client, const Options& options, Logger log)
    : loop_(loop), client_(client),
      context_(loop, client, options, std::move(log), {.owner = *this, .watches = *this, .liveness = *this}),
      connections_(loop, options.max_connections,
                   [this](uint32_t id, Connection& connection) { on_removed(id, connection); }) {
  client_.listen(*this);
  trial_rounds_.set_running(context_.access.on_trial());
}

Server::~Server() { loop_.cancel(leaderless_timer_); }

// ---- connections --------------------------------------------------------------------------------

bool Server::bounds_addresses() const {
  return addresses_ != nullptr && context_.options.max_connections_per_address > 0;
}

// Returns why a connection is not accepted; empty: it is accepted. The address is counted last, because only accepted
// connections are counted.
std::string_view Server::refusal(std::string_view address) {
  if (const std::string_view why = connections_.refusal(); !why.empty()) return why;
  if (!bounds_addresses()) return "";
  const bool fits = addresses_->enter(address, context_.options.max_connections_per_address);
  return fits ? "" : "too many connections from this address";
}

void Server::accept(std::unique_ptr<env::Connection> connection) {
  if (const std::string_view why = refusal(host_of(connection->peer().remote)); !why.empty()) {
    ++context_.counters.connections_refused;
    return log_refusal(*connection, why);
  }
  ++context_.counters.connections_accepted;
  connections_.add([&](uint32_t id) { return std::make_unique<Connection>(context_, id, std::move(connection)); })
      .start();
}

// Logs at most one line a second, so that a flood of connections does not flood the log.
void Server::log_refusal(const env::Connection& connection, std::string_view why) {
  ++unlogged_refusals_;
  if (loop_.now() < next_refusal_log_) return;
  next_refusal_log_ = loop_.now() + seconds(1);
  context_.log.warn("refused {} connections, the last one from {}: {}", std::exchange(unlogged_refusals_, 0),
                    connection.peer().remote, why);
}

void Server::on_removed(uint32_t id, const Connection& connection) {
  if (bounds_addresses()) addresses_->leave(connection.address());
  const auto session = sessions_.find(connection.session());
  if (session != sessions_.end() && session->second == id) sessions_.erase(session);
}

void Server::stop(Task done) {
  connections_.stop(
      context_.options.stop_grace, [](Connection& connection) { connection.close("this member is stopping"); },
      std::move(done));
}

void Server::session_opened(uint32_t connection, store::LeaseId session) { sessions_[session] = connection; }

// ---- events of the member -----------------------------------------------------------------------

void Server::on_changes(std::span<const store::ChangeBatchPtr> batches) {
  interest_.on_changes({.batches = batches.size(), .watchers = context_.watches.watches()});
  context_.watches.on_changes(batches);
}

void Server::on_event(const WatchEvent& event, std::span<const uint32_t> connections) {
  const auto path = context_.root.to_client(event.path);
  if (!path) return;
  Chain packet;
  encode_event(packet, event.revision.value, {.type = event.type, .path = *path});
  const std::string bytes = packet.flatten();
  for (const uint32_t id : connections) {
    if (Connection* connection = find(id)) connection->on_event(event, bytes);
  }
}

void Server::on_gap(store::Revision /*from*/, store::Revision /*to*/) {
  connections_.for_each([](Connection& connection) { connection.on_gap(); });
}

void Server::on_access() {
  trial_rounds_.set_running(context_.access.on_trial());
  connections_.for_each([](Connection& connection) { connection.on_access(); });
}

// Core G4. The sessions of a member that is behind would read old data and miss their events. Without a leader they
// stay, as far as core L6a allows. No port refuses, because each client has a list of members.
void Server::on_progress() {
  if (!client_.progress().is_behind()) return;
  connections_.for_each([](Connection& connection) {
    if (connection.needs_cluster()) connection.close("this member makes no progress");
  });
}

void Server::on_session(const node::SessionNews& news) {
  const auto it = sessions_.find(news.id);
  if (it == sessions_.end()) return;
  if (Connection* connection = find(it->second)) connection->on_session(news.generation);
}

void Server::on_session_ended(store::LeaseId session) { on_session({.id = session, .generation = 0}); }

void Server::on_ping_confirmed(RequestKey ping) {
  if (Connection* connection = find(ping.connection)) connection->on_ping_confirmed(ping.request);
}

// Closes connections early enough for their clients to find another member before their sessions expire (core L6).
bool Server::on_unacknowledged(Duration until_next_call) {
  size_t closed = 0;
  size_t left = 0;
  connections_.for_each([&](Connection& connection) {
    if (connection.session().value == 0 || connection.is_read_only()) return;
    const bool waits = connection.can_wait(until_next_call);
    ++(waits ? left : closed);
    if (!waits) connection.close("this member has lost the leader");
  });
  if (closed == 0) return left > 0;
  context_.log.warn(
      "the leader does not acknowledge sessions: closed {} connections, so that their clients can use another member",
      closed);
  return left > 0;
}

void Server::on_view(const node::View& view) {
  context_.config.refresh();
  if (view.leader != kNoMember) context_.root_znode.ensure_exists();
  if (view.leader == kNoMember) {
    if (!context_.options.read_only || context_.read_only || leaderless_timer_ != 0) return;
    leaderless_timer_ = loop_.call_at(loop_.now() + context_.options.read_only_after, [this] { become_read_only(); });
    return;
  }
  loop_.cancel(std::exchange(leaderless_timer_, 0));
  if (!std::exchange(context_.read_only, false)) return;
  connections_.for_each([](Connection& connection) {
    if (connection.is_read_only()) connection.close("there is a leader again");
  });
}

void Server::become_read_only() {
  leaderless_timer_ = 0;
  context_.read_only = true;
  context_.log.warn("no leader: only read-only clients are served");
  connections_.for_each([](Connection& connection) { connection.close("no leader"); });
}

// ---- for operators ------------------------------------------------------------------------------

std::string_view Server::mode() const {
  if (connections_.stopping()) return "null";
  if (context_.read_only) return "ro";
  return client_.view().leader == kNoMember || client_.progress().is_behind() ? "null" : "rw";
}

ServerStatistics Server::statistics() const {
  ServerStatistics out = context_.counters;
  out.connections = connections_.size();
  connections_.for_each([&](const Connection& connection) {
    if (connection.session().value != 0) ++(connection.is_read_only() ? out.read_only_sessions : out.sessions);
    out.outstanding += connection.statistics().outstanding;
  });
  out.watches = context_.watches.watches();
  out.watched_paths = context_.watches.paths();
  out.watching_connections = context_.watches.connections().size();
  return out;
}

std::vector<ConnectionStatistics> Server::connection_statistics() const {
  std::vector<ConnectionStatistics> out;
  connections_.for_each([&](const Connection& connection) { out.push_back(connection.statistics()); });
  return out;
}

size_t Server::largest_backlog() const {
  size_t most = 0;
  connections_.for_each([&](const Connection& connection) { most = std::max(most, connection.unsent()); });
  return most;
}

void Server::measure_requests(env::MetricPage& page) const {
  add_request_times(page, "zookeeper", "read", context_.times.reads);
  add_request_times(page, "zookeeper", "write", context_.times.writes);
  context_.accounts.measure(page);
  context_.clients.report(context_.loop.now(), "zookeeper ", page.activity.clients);
}

void Server::reset_statistics() {
  ServerStatistics& counters = context_.counters;
  counters.received_before += std::exchange(counters.received, 0);
  counters.sent_before += std::exchange(counters.sent, 0);
  counters.bytes_received_before += std::exchange(counters.bytes_received, 0);
  counters.latency = {};
}

void Server::reset_connection_statistics() {
  connections_.for_each([](Connection& connection) { connection.reset_statistics(); });
}

WatchListing Server::watch_listing() const {
  WatchListing out;
  for (const uint32_t id : context_.watches.connections()) {
    const Connection* const connection = connections_.find(id);
    if (connection == nullptr) continue;
    WatchListing::Item item{.session = connection->session(), .paths = {}};
    for (const std::string_view path : context_.watches.listing(id, kDataTable)) {
      if (const auto client_path = context_.root.to_client(path)) item.paths.emplace_back(*client_path);
    }
    if (!item.paths.empty()) out.sessions.push_back(std::move(item));
  }
  return out;
}

}  // namespace witan::api::zookeeper
