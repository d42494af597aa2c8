// Router: finds the participant that serves a key, from a watched table of routes, and calls it through a Messenger.
// call() goes to the partition of one key. scatter() groups many keys by partition, and calls each partition.
#include "witan/router.h"

#include <utility>

#include <fmt/format.h>

#include "client/library/access.h"
#include "recipes/messaging/format.h"
#include "recipes/messaging/library/calls.h"
#include "recipes/placement/library/route_table.h"
#include "recipes/placement/routed_call.h"

namespace witan {
namespace library {
namespace {

using RoutedParts = std::vector<placement::RoutedPart>;

// A call by partition whose arguments are checked.
struct RoutedCall {
  std::shared_ptr<MessengerCalls> calls;
  std::shared_ptr<RouteTable> table;
  placement::RoutedSpec spec;
  size_t bytes = 0;
};

Result<RoutedCall> check_routed_call(RouterState& router, const Messenger& messenger, placement::RoutedSpec spec,
                                     RouteOptions options) {
  RoutedCall call{.calls = TRY(calls_of(messenger)), .table = {}, .spec = std::move(spec)};
  call.table = TRY(router.table());
  TRY(messaging::check_name("method", call.spec.method));
  TRY(messaging::check_size("body", call.spec.body.size(), kMaxCallBody));
  call.spec.placement = router.name();
  call.spec.state = std::move(options.state);
  call.spec.idempotent = options.idempotent;
  call.spec.turn = router.next_turn();
  call.bytes = call.spec.body.size();
  for (const std::string& key : call.spec.keys) call.bytes += key.size();
  return call;
}

placement::RouteLookup route_lookup(const std::shared_ptr<RouteTable>& table) {
  const auto ids = [table](placement::PartitionId partition,
                           const std::string& state) -> Result<std::vector<std::string>> {
    std::vector<Route> routes = TRY(table->routes(static_cast<int>(partition), state, Duration::zero()));
    std::vector<std::string> found;
    found.reserve(routes.size());
    for (Route& route : routes) found.push_back(std::move(route.id));
    return found;
  };
  return {[table] { return table->partitions(Duration::zero()); }, ids};
}

Result<Reply> reply_of(placement::RoutedPart& part) {
  return Reply{std::move(part.member), TRY(std::move(part.reply))};
}

Result<Reply> only_reply(RoutedParts parts) { return reply_of(parts.front()); }

Result<Scattered> all_replies(RoutedParts parts) {
  Scattered all;
  for (placement::RoutedPart& part : parts) {
    if (!part.reply) all.missing.insert(all.missing.end(), part.keys.begin(), part.keys.end());
    all.parts.emplace(static_cast<int>(part.partition), Scattered::Part{std::move(part.keys), reply_of(part)});
  }
  return all;
}

template <class T>
MessengerCalls::Operation<T> routed_operation(RoutedCall& call, Result<T> (*convert)(RoutedParts)) {
  return [table = call.table, spec = std::move(call.spec), convert](messaging::Caller& caller, Instant deadline,
                                                                    Done<T> done) mutable {
    spec.deadline = deadline;
    return placement::call_partitions(caller, route_lookup(table), std::move(spec),
                                      [convert, done = std::move(done)](Result<RoutedParts> parts) mutable {
                                        parts ? done(convert(*std::move(parts))) : done(std::move(parts).error());
                                      });
  };
}

template <class T>
Result<T> wait_for_routed(Result<RoutedCall> call, Result<T> (*convert)(RoutedParts), const Wait& wait) {
  if (!call) return std::move(call).error();
  return call->calls->wait<T>(routed_operation(*call, convert), wait);
}

template <class T>
void begin_routed(Engine& engine, Result<RoutedCall> call, Result<T> (*convert)(RoutedParts), const Wait& wait,
                  Callback<T> done) {
  if (engine.refuse(done)) return;
  if (!call) return engine.call_back([done = std::move(done), error = call.error()] { run_callback(done, error); });
  call->calls->begin<T>(routed_operation(*call, convert), call->bytes, wait, std::move(done));
}

placement::RoutedSpec routed_spec(std::vector<std::string> keys, std::string method, std::string body) {
  return {.keys = std::move(keys), .method = std::move(method), .body = std::move(body)};
}

}  // namespace
}  // namespace library

Router::Router(const Client& client, const std::string& name)
    : state_(std::make_shared<library::RouterState>(library::Access::engine(client), name)) {}

Result<int> Router::partitions() const {
  const std::shared_ptr<library::RouteTable> table = TRY(state_->table());
  return static_cast<int>(TRY(table->partitions(state_->engine().timeout())));
}

Result<int> Router::partition_of(std::string_view key) const { return witan::partition_of(key, TRY(partitions())); }

Result<Route> Router::find(std::string_view key) const { return find(key, state_->engine().timeout()); }

Result<Route> Router::find(std::string_view key, const Wait& wait) const {
  const std::shared_ptr<library::RouteTable> table = TRY(state_->table());
  const Instant deadline = library::boot_now() + wait.limit();
  const int partition = witan::partition_of(key, static_cast<int>(TRY(table->partitions(wait))));
  std::vector<Route> routes = TRY(table->routes(partition, "", {deadline - library::boot_now(), wait.stop()}));
  if (!routes.empty()) return std::move(routes[state_->next_turn() % routes.size()]);
  return fail(Code::Timeout, fmt::format("the wait ended while partition {} of {} had no replica in the first state",
                                         partition, state_->name()));
}

Result<std::vector<Route>> Router::replicas(int partition) const {
  TRY(partitions());
  return TRY(state_->table())->routes(partition, std::nullopt, Duration::zero());
}

Watch Router::subscribe(Callback<std::vector<int>> on_change) const { return state_->subscribe(std::move(on_change)); }

Result<Reply> Router::call(const Messenger& messenger, std::string key, std::string method, std::string body,
                           const Wait& wait, RouteOptions options) const {
  auto spec = library::routed_spec({std::move(key)}, std::move(method), std::move(body));
  return library::wait_for_routed(library::check_routed_call(*state_, messenger, std::move(spec), std::move(options)),
                                  library::only_reply, wait);
}

void Router::call(const Messenger& messenger, std::string key, std::string method, std::string body, const Wait& wait,
                  RouteOptions options, Callback<Reply> done) const {
  auto spec = library::routed_spec({std::move(key)}, std::move(method), std::move(body));
  library::begin_routed(state_->engine(),
                        library::check_routed_call(*state_, messenger, std::move(spec), std::move(options)),
                        library::only_reply, wait, std::move(done));
}

Result<Scattered> Router::scatter(const Messenger& messenger, std::vector<std::string> keys, std::string method,
                                  std::string body, const Wait& wait, RouteOptions options) const {
  auto spec = library::routed_spec(std::move(keys), std::move(method), std::move(body));
  return library::wait_for_routed(library::check_routed_call(*state_, messenger, std::move(spec), std::move(options)),
                                  library::all_replies, wait);
}

void Router::scatter(const Messenger& messenger, std::vector<std::string> keys, std::string method, std::string body,
                     const Wait& wait, RouteOptions options, Callback<Scattered> done) const {
  auto spec = library::routed_spec(std::move(keys), std::move(method), std::move(body));
  library::begin_routed(state_->engine(),
                        library::check_routed_call(*state_, messenger, std::move(spec), std::move(options)),
                        library::all_replies, wait, std::move(done));
}

}  // namespace witan
