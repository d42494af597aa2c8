#include "api/etcd/server.h"

#include <algorithm>
#include <utility>

namespace witan::api::etcd {

Server::Server(env::Loop& loop, node::Client& client, const Options& options, Logger log)
    : loop_(loop), client_(client), service_(loop, client, *this, options, std::move(log)),
      connections_(loop, options.max_connections) {
  client_.listen(*this);
  trial_rounds_.set_running(service_.access().on_trial());
}

void Server::accept(std::unique_ptr<env::Connection> connection, PortKind port) {
  if (const std::string_view why = connections_.refusal(); !why.empty()) {
    service_.refusals().add(loop_.now(), connection->peer().remote, why);
    ++service_.counts().refused;
    return;
  }
  ++service_.counts().connections;
  connections_
      .add([&](uint32_t id) { return std::make_unique<Connection>(service_, *this, id, std::move(connection), port); })
      .start();
}

void Server::stop(Task done) {
  connections_.stop(service_.options().stop_grace, [](Connection& connection) { connection.stop(); }, std::move(done));
}

size_t Server::largest_backlog() const {
  size_t most = 0;
  connections_.for_each([&](const Connection& connection) { most = std::max(most, connection.backlog()); });
  return most;
}

// ---- answers ------------------------------------------------------------------------------------

void Server::send(CallKey call, Chain&& message) {
  if (Connection* c = find(call)) c->send(call.stream, std::move(message));
}
void Server::finish(CallKey call, const Status& status) {
  if (Connection* c = find(call)) c->finish(call.stream, status);
}
void Server::reply(CallKey call, Chain&& message) {
  if (Connection* c = find(call)) c->reply(call.stream, std::move(message));
}
void Server::reply(CallKey call, std::string_view message) {
  if (Connection* c = find(call)) c->reply(call.stream, message);
}
void Server::answer(CallKey call, const wire::PlainAnswer& answer) {
  if (Connection* c = find(call)) c->answer(call.stream, answer);
}
size_t Server::pending(CallKey call) const {
  const Connection* c = find(call);
  return c == nullptr ? 0 : c->pending(call.stream);
}
std::optional<std::weak_ptr<const void>> Server::wanted(CallKey call) const {
  const Connection* c = find(call);
  return c == nullptr ? std::nullopt : c->wanted(call.stream);
}
MemoryAccount* Server::account(CallKey call) {
  Connection* c = find(call);
  return c == nullptr ? nullptr : &c->account();
}
void Server::hold(CallKey call, env::MemoryShare& share) {
  if (Connection* c = find(call)) c->hold(share);
}
void Server::pause_reading(CallKey call, bool paused) {
  if (Connection* c = find(call)) c->pause_reading(call.stream, paused);
}
std::string_view Server::subject(CallKey call) const {
  const Connection* c = find(call);
  return c == nullptr ? std::string_view() : c->subject(call.stream);
}
std::string_view Server::remote(CallKey call) const {
  const Connection* c = find(call);
  return c == nullptr ? std::string_view() : c->remote();
}
bool Server::has_tls(CallKey call) const {
  const Connection* c = find(call);
  return c != nullptr && c->has_tls();
}
auth::TriedCaller Server::tried_caller(CallKey call) {
  Connection* c = connections_.find(call.connection);
  return c == nullptr ? auth::TriedCaller{.subject = std::string(auth::kMemberSubject)}
                      : c->callers().tried_caller(call.stream);
}
void Server::keep_login(CallKey call, const AccessControl::Login& login) {
  if (Connection* c = connections_.find(call.connection)) c->callers().keep_login(login);
}
void Server::set_audit_target(CallKey call, std::string_view target) {
  if (Connection* c = connections_.find(call.connection)) c->callers().set_audit_target(call.stream, target);
}
bool Server::has_invalid_token(CallKey call) const {
  const Connection* c = find(call);
  return c != nullptr && c->has_invalid_token(call.stream);
}
node::Requester Server::requester(CallKey call) {
  Connection* c = find(call);
  return c == nullptr ? node::RequesterSource::departed() : c->requester(call.stream);
}
StreamHandler* Server::handler(CallKey call) {
  Connection* c = find(call);
  return c == nullptr ? nullptr : c->handler(call.stream);
}

void Server::measure(env::MetricPage& page) {
  using enum env::MetricKind;
  constexpr env::Metric kOpen{"witan_etcd_connections", Gauge, "Open connections of clients of the etcd API."};
  constexpr env::Metric kWatchers{"etcd_debugging_mvcc_watcher_total", Gauge,
                                  "Open watches of clients of the etcd API."};
  page.add(kOpen, static_cast<double>(connections_.size()));
  page.add(kWatchers, static_cast<double>(service_.watches().size()));
  service_.accounts().measure(page);
  service_.counts().measure(page, loop_.now());
}

// ---- node::ChangeListener -----------------------------------------------------------------------

void Server::on_changes(std::span<const store::ChangeBatchPtr> batches) { service_.watches().on_changes(batches); }

void Server::on_gap(store::Revision from, store::Revision to) { service_.watches().on_gap(from, to); }

void Server::on_access() {
  trial_rounds_.set_running(service_.access().on_trial());
  connections_.for_each([](Connection& connection) { connection.on_access(); });
}

void Server::on_view(const node::View& view) {
  const bool had_leader = std::exchange(has_leader_, view.leader != kNoMember);
  if (had_leader && !has_leader_) service_.on_leader_lost();
}

}  // namespace witan::api::etcd
