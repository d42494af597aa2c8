#include "witan/cache.h"

#include <atomic>
#include <cstddef>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connection/cache.h"
#include "client/connection/login.h"
#include "client/library/access.h"
#include "client/library/boot_clock.h"
#include "client/library/engine.h"
#include "client/library/transaction_state.h"
#include "client/library/watch_state.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"

namespace witan {
namespace library {
namespace {

using OnChanges = Callable<void(const Changes&)>;

Entry entry_of(const client::Item& item) {
  return {std::string(item.key()), std::string(item.value()), item.create_revision(), item.mod_revision(),
          item.version()};
}

// A call of Cache::wait_for(). All fields are used on the loop only.
struct CacheWait {
  std::promise<Result<>> promise;
  client::Cache::WaitId id = 0;
  bool ended = false;

  void end(Result<> result) {
    if (!std::exchange(ended, true)) promise.set_value(std::move(result));
  }
};

}  // namespace

// The state of a cache at one revision. Copies share their memory.
struct CacheView {
  client::Table table;
  client::Revision revision = 0;
  Instant confirmed;
  std::optional<Error> refusal;  // if set, the view is empty and has no revision
};

// The latest view, written by the loop and read by user threads.
class LatestCacheView {
 public:
  CacheView get() const {
    const std::lock_guard lock(mutex_);
    return view_;
  }
  // Destroys the old view after the mutex is released.
  void set(CacheView view) {
    const std::lock_guard lock(mutex_);
    std::swap(view_, view);
  }

 private:
  mutable std::mutex mutex_;
  CacheView view_;
};

// Owns the cache and delivers its changes to the user. Lives on the loop.
class CacheFollower {
 public:
  CacheFollower(client::Api& api, Keys keys, Engine& engine, std::shared_ptr<LatestCacheView> latest,
                Cancelled cancelled, std::shared_ptr<const OnChanges> on_changes)
      : engine_(engine), latest_(std::move(latest)), cancelled_(std::move(cancelled)),
        on_changes_(std::move(on_changes)), keys_(std::move(keys)),
        cache_(api, keys_.first, keys_.end, [this](client::CacheUpdate& update) { on_update(update); }) {
    cache_.on_refusal([this](const Error& error) { on_refusal(error); });
    cache_.resume_waits();
  }

  client::Cache& cache() { return cache_; }

 private:
  static constexpr size_t kMostUndelivered = size_t{16} << 20;  // bytes of keys and values

  // The first refusal may be that of a watch at a member that is behind. The next one is that of a linearizable read.
  void on_refusal(const Error& error) {
    if (was_refused_ && client::Login::is_loss_of_access(error)) latest_->set({.refusal = error});
    was_refused_ = true;
  }

  void on_update(client::CacheUpdate& update) {
    was_refused_ = false;
    latest_->set({cache_.table(), cache_.revision(), cache_.confirmed()});
    if (!*on_changes_ || behind_ || (began_ && update.changes.empty())) return;
    if (undelivered_ > kMostUndelivered) {
      behind_ = true;
    } else {
      deliver(update.bytes, [changes = std::move(update.changes)]() mutable { return std::move(changes); });
    }
  }

  // `take` runs on the callback thread, because its time grows with the number of changes.
  void deliver(size_t size, Function<std::vector<client::TableChange>()> take) {
    began_ = true;
    delivered_ = cache_.table();
    undelivered_ += size;
    engine_.call_back([&engine = engine_, cancelled = cancelled_, on_changes = on_changes_, take = std::move(take),
                       revision = cache_.revision(),
                       done = guard_.wrap([this, size] { on_delivered(size); })]() mutable {
      if (*cancelled) return;
      Changes changes{.changes = {}, .revision = revision};
      for (const client::TableChange& change : take())
        changes.changes.push_back({entry_of(change.item), change.deleted});
      run_callback(*on_changes, changes);
      engine.post([done = std::move(done)](client::Api&) mutable { done(); });
    });
  }

  // Skipped updates are delivered as one difference to the current state.
  void on_delivered(size_t size) {
    undelivered_ -= size;
    if (undelivered_ != 0 || !std::exchange(behind_, false)) return;
    deliver(0, [keys = keys_, before = std::move(delivered_), after = cache_.table(), revision = cache_.revision()] {
      return client::difference(before.list(keys.first, keys.end), after.list(keys.first, keys.end), revision);
    });
  }

  Engine& engine_;
  const std::shared_ptr<LatestCacheView> latest_;
  const Cancelled cancelled_;
  const std::shared_ptr<const OnChanges> on_changes_;  // may be an empty function
  const Keys keys_;
  client::Table delivered_;   // the state after the last update that was passed to the user
  bool was_refused_ = false;  // since the last update
  bool began_ = false;        // an update was passed to the user
  bool behind_ = false;       // later updates were left out
  size_t undelivered_ = 0;    // bytes queued for the user's callback
  Guard guard_;
  client::Cache cache_;
};

// All functions may be called from any thread.
class CacheState {
 public:
  CacheState(const std::shared_ptr<Engine>& engine, std::string prefix, OnChanges on_changes)
      : prefix_(std::move(prefix)),
        follower_(engine, [keys = keys_with(prefix_), &engine = *engine, latest = latest_, cancelled = cancelled_,
                           on_changes = engine->adopt(std::move(on_changes))](client::Api& api) {
          return std::make_unique<CacheFollower>(api, keys, engine, latest, cancelled, on_changes);
        }) {}
  ~CacheState() { *cancelled_ = true; }
  CacheState(const CacheState&) = delete;
  CacheState& operator=(const CacheState&) = delete;

  Engine& engine() const { return follower_.engine(); }
  CacheView view() const { return engine().forked() ? CacheView() : latest_->get(); }

  // Returns the view for a read of keys that start with `prefix`.
  Result<CacheView> read(std::string_view prefix) const {
    if (auto refused = engine().refusal()) return *std::move(refused);
    if (!prefix.starts_with(prefix_)) {
      return Error{Code::Invalid, fmt::format("the cache has only keys that start with {}, not {}", prefix_, prefix)};
    }
    CacheView view = latest_->get();
    if (view.refusal) return *view.refusal;
    if (view.revision == 0) return Error{Code::Unavailable, fmt::format("the keys {}* are not read yet", prefix_)};
    return view;
  }
  Result<> wait_for(client::Revision revision, const Wait& wait);

  const std::string& prefix() const { return prefix_; }
  const OnLoop<CacheFollower>& follower() const { return follower_; }

 private:
  const std::string prefix_;
  const std::shared_ptr<LatestCacheView> latest_ = std::make_shared<LatestCacheView>();
  const Cancelled cancelled_ = std::make_shared<std::atomic<bool>>(false);
  OnLoop<CacheFollower> follower_;
};

Result<> CacheState::wait_for(client::Revision revision, const Wait& wait) {
  if (auto refused = engine().refusal()) return *std::move(refused);
  const client::Revision reached = latest_->get().revision;
  if (reached != 0 && reached >= revision) return {};
  const Instant limit = wait.limit() == Wait::kForever ? Instant::never() : boot_now() + wait.limit();
  const auto waiting = std::make_shared<CacheWait>();
  std::future<Result<>> result = waiting->promise.get_future();
  follower_.run([waiting, revision, limit](CacheFollower& follower) {
    waiting->id =
        follower.cache().wait_for(revision, limit, [waiting](Result<> each) { waiting->end(std::move(each)); });
  });
  // The cancellation is posted after the wait, so the id of the wait is already set.
  const std::stop_callback stopped(wait.stop(), [this, waiting] {
    follower_.run([waiting](CacheFollower& follower) {
      follower.cache().stop_waiting(waiting->id);
      waiting->end(Error{Code::Timeout, "the wait was stopped before the cache had the revision"});
    });
  });
  return result.get();
}

}  // namespace library

Cache::Cache(const Client& client, std::string prefix, Callable<void(const Changes&)> on_changes)
    : state_(std::make_shared<library::CacheState>(client.engine_, std::move(prefix), std::move(on_changes))) {}

Result<Entry> Cache::get(std::string_view key) const {
  const library::CacheView view = TRY(state_->read(key));
  const client::Item* item = view.table.find(key);
  if (item == nullptr) return Error{Code::NotFound, fmt::format("the key {} does not exist", key)};
  return library::entry_of(*item);
}

Result<Listing> Cache::list(std::string_view prefix) const {
  if (prefix.empty()) prefix = state_->prefix();
  const library::CacheView view = TRY(state_->read(prefix));
  const library::Keys keys = library::keys_with(std::string(prefix));
  Listing listing{.entries = {}, .revision = view.revision};
  for (const client::Item& item : view.table.list(keys.first, keys.end)) {
    listing.entries.push_back(library::entry_of(item));
  }
  return listing;
}

Revision Cache::revision() const { return state_->view().revision; }

std::chrono::nanoseconds Cache::age() const {
  const library::CacheView view = state_->view();
  return view.revision == 0 ? Wait::kForever : library::boot_now() - view.confirmed;
}

Result<> Cache::wait_for(Revision revision, const Wait& wait) const { return state_->wait_for(revision, wait); }

Watch Cache::on_revision(Revision revision, Callback<void> done) const {
  library::Engine& engine = state_->engine();
  if (engine.refuse(done)) return {};
  const auto cancelled = std::make_shared<std::atomic<bool>>(false);
  auto deliver = [&engine, cancelled, callback = engine.adopt(std::move(done))](const Result<>& result) {
    engine.call_back([cancelled, callback, result] {
      if (!*cancelled) library::run_callback(*callback, result);
    });
  };
  auto subscribe = [state = state_, revision, deliver = std::move(deliver)](client::Api&) {
    client::Cache& cache = state->follower().object().cache();
    const client::Cache::WaitId id = cache.wait_for(revision, Instant::never(), deliver);
    return std::make_unique<library::ForeignSubscription>([state, &cache, id] { cache.stop_waiting(id); });
  };
  return library::Access::watch(
      std::make_shared<library::WatchState>(state_->follower().shared_engine(), cancelled, std::move(subscribe)));
}

}  // namespace witan
