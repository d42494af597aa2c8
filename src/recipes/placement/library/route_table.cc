#include "recipes/placement/library/route_table.h"

#include <numeric>
#include <utility>

#include "client/connection/range_follower.h"
#include "client/library/access.h"
#include "foundation/env/timer.h"
#include "recipes/placement/library/conversions.h"

namespace witan::library {
namespace {

constexpr Duration kFollowRoutesAgain = seconds(1);  // after a refusal

template <class Test>
void wait_for_routes(std::condition_variable_any& changed, std::unique_lock<std::mutex>& lock, const Wait& wait,
                     Test test) {
  if (wait.limit() > Duration::zero()) changed.wait_for(lock, wait.stop(), wait.limit(), test);
}

}  // namespace

// Keeps a table current. A new listing goes into another table, which replaces the old one when it is complete. Lives
// on the loop.
class RouteFeed {
 public:
  RouteFeed(client::Api& api, Engine& engine, placement::Keys keys, std::shared_ptr<RouteTable> table)
      : api_(api), engine_(engine), keys_(std::move(keys)), table_(std::move(table)), timer_(api.loop()) {
    follow();
  }

  // Queues the callback of a subscriber, unless it is queued. Requires the mutex of the table.
  static void notify(Engine& engine, const std::shared_ptr<RouteTable>& table,
                     std::shared_ptr<RouteTable::Subscriber> to) {
    if (to->queued) return;
    to->queued = true;
    engine.call_back([table, to = std::move(to)] {
      std::unique_lock lock(table->mutex_);
      const Result<const placement::Definition*> definition = table->definition();
      const std::set<placement::PartitionId> changed = std::exchange(to->changed, {});
      const auto all = static_cast<size_t>(definition ? (*definition)->partitions : 0);
      const bool wants_all = std::exchange(to->all, !definition);
      to->queued = false;
      lock.unlock();
      std::vector<int> partitions(changed.begin(), changed.lower_bound(static_cast<placement::PartitionId>(all)));
      if (wants_all) partitions.resize(all);
      if (wants_all) std::iota(partitions.begin(), partitions.end(), 0);
      if (*to->cancelled) return;
      definition ? run_callback(*to->callback, std::move(partitions)) : run_callback(*to->callback, definition.error());
    });
  }

 private:
  void follow() {
    const placement::Routes* old = table_->routes_.get();
    next_ = std::make_unique<placement::Routes>(
        keys_, old != nullptr && old->definition() ? std::optional(*old->definition()) : std::nullopt);
    follower_.emplace(
        api_, keys_.views(), client::prefix_end(keys_.views()),
        client::RangeFollower::Handlers{.on_change = [this](const client::Event& change) { on_change(change); },
                                        .on_current = [this] { on_current(); },
                                        .on_stale = [this] { timer_.start(Duration::zero(), [this] { follow(); }); },
                                        .on_error = [this](const Error& error) { on_error(error); },
                                        .ends_at_refusal = true});
  }

  void on_change(const client::Event& change) {
    if (next_ != nullptr) return next_->apply(change);
    const std::lock_guard lock(table_->mutex_);
    const bool was_defined = table_->routes_->definition().has_value();
    table_->routes_->apply(change);
    replaced_ = replaced_ || was_defined != table_->routes_->definition().has_value();
  }

  void on_current() {
    const std::lock_guard lock(table_->mutex_);
    if (next_ != nullptr) {
      engine_.call_back([old = std::exchange(table_->routes_, std::move(next_))] {});  // freed off the loop
      replaced_ = true;
    }
    const std::set<placement::PartitionId> changed = table_->routes_->take_changed();
    const bool all = std::exchange(replaced_, false);
    if (!all && (changed.empty() || !table_->routes_->definition())) return;
    table_->changed_.notify_all();
    for (const auto& subscriber : table_->subscribers_) {
      subscriber->all = subscriber->all || all;
      if (!subscriber->all) subscriber->changed.insert(changed.begin(), changed.end());
      notify(engine_, table_, subscriber);
    }
  }

  void on_error(const Error& error) {
    timer_.start(kFollowRoutesAgain, [this] { follow(); });
    const std::lock_guard lock(table_->mutex_);
    if (table_->routes_ != nullptr) return;
    if (api_.resumption().waits(error, client::Life::Starting)) {
      table_->obstacle_ = error.message;
      return;
    }
    const bool was_refused = table_->refusal_.has_value();
    table_->refusal_ = error;
    if (was_refused) return;
    table_->changed_.notify_all();
    for (const auto& subscriber : table_->subscribers_) notify(engine_, table_, subscriber);
  }

  client::Api& api_;
  Engine& engine_;
  const placement::Keys keys_;
  const std::shared_ptr<RouteTable> table_;
  std::unique_ptr<placement::Routes> next_;  // during a listing
  bool replaced_ = false;                    // all partitions have changed since the last on_current()
  env::Timer timer_;
  std::optional<client::RangeFollower> follower_;
};

// ---- RouteTable ---------------------------------------------------------------------------------

Result<const placement::Definition*> RouteTable::definition() const {
  if (routes_ == nullptr) return refusal_.value_or(Error{Code::Unavailable, "the placement is unknown: " + obstacle_});
  if (!routes_->definition()) return routes_->definition().error();
  return &*routes_->definition();
}

Result<uint32_t> RouteTable::partitions(const Wait& wait) {
  std::unique_lock lock(mutex_);
  wait_for_routes(changed_, lock, wait, [this] { return routes_ != nullptr || refusal_; });
  return static_cast<uint32_t>(TRY(definition())->partitions);
}

Result<std::vector<Route>> RouteTable::routes(int partition, std::optional<std::string_view> worst, const Wait& wait) {
  const auto look = [&]() -> Result<std::vector<Route>> {
    const placement::Definition& known = *TRY(definition());
    TRY(check_partition(known, partition));
    const placement::StateId state = worst ? TRY(serving_state(known.model, *worst)) : known.model.initial();
    std::vector<Route> found;
    for (placement::Route& route : routes_->find(static_cast<placement::PartitionId>(partition), state)) {
      found.push_back(
          {partition, std::move(route.id), std::move(route.address), known.model.name(route.state), route.token});
    }
    return found;
  };
  std::unique_lock lock(mutex_);
  Result<std::vector<Route>> found = look();
  if (found && found->empty()) {
    wait_for_routes(changed_, lock, wait, [&] { return found = look(), !found || !found->empty(); });
  }
  return found;
}

// ---- RouterState --------------------------------------------------------------------------------

RouterState::RouterState(const std::shared_ptr<Engine>& engine, const std::string& name)
    : engine_(engine), keys_(placement_keys(name)) {
  if (!table()) return;
  feed_ =
      std::make_unique<OnLoop<RouteFeed>>(engine, [&owner = *engine, keys = *keys_, table = table_](client::Api& api) {
        return std::make_unique<RouteFeed>(api, owner, keys, table);
      });
}

RouterState::~RouterState() = default;

Result<std::shared_ptr<RouteTable>> RouterState::table() const {
  if (auto refused = engine_->refusal()) return *std::move(refused);
  if (!keys_) return keys_.error();
  return table_;
}

Watch RouterState::subscribe(Callback<std::vector<int>> on_change) {
  if (engine_->refuse(on_change)) return {};
  if (!keys_)
    return engine_->call_back(
               [on_change = std::move(on_change), error = keys_.error()] { run_callback(on_change, error); }),
           Watch();
  const auto subscriber = std::make_shared<RouteTable::Subscriber>(engine_->adopt(std::move(on_change)),
                                                                   std::make_shared<std::atomic<bool>>(false));
  {
    const std::lock_guard lock(table_->mutex_);
    table_->subscribers_.push_back(subscriber);
    if (table_->routes_ != nullptr || table_->refusal_) RouteFeed::notify(*engine_, table_, subscriber);
  }
  return Access::watch(
      std::make_shared<WatchState>(engine_, subscriber->cancelled, [table = table_, subscriber](client::Api&) {
        return std::make_unique<ForeignSubscription>([table, subscriber] {
          const std::lock_guard lock(table->mutex_);
          std::erase(table->subscribers_, subscriber);
        });
      }));
}

}  // namespace witan::library
