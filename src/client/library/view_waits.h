// ViewWaits: the callbacks that wait for the next view of a group or a service, without a thread for each.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "client/library/access.h"
#include "client/library/engine.h"
#include "client/library/watch_state.h"

namespace witan::library {

class ViewWaits {
 public:
  // Calls `done` once with the result of `read`, as soon as `is_ready` holds. `is_ready` runs on the loop. `read` runs
  // on the callback thread, because its time grows with the view. May be called from any thread.
  template <class T>
  Watch add(const std::shared_ptr<Engine>& engine, std::function<bool()> is_ready, std::function<Result<T>()> read,
            Callback<T> done) const {
    if (engine->refuse(done)) return {};
    const auto cancelled = std::make_shared<std::atomic<bool>>(false);
    auto deliver = [cancelled, read = std::move(read), callback = engine->adopt(std::move(done))] {
      if (!*cancelled) run_callback(*callback, read());
    };
    Waiter waiter{std::move(is_ready), [&threads = *engine, deliver] { threads.call_back(deliver); }};
    auto subscribe = [all = waiters_, waiter = std::move(waiter)](client::Api&) {
      const uint64_t id = ++all->last_id;
      if (waiter.is_ready()) {
        waiter.deliver();
      } else {
        all->by_id.emplace(id, waiter);
      }
      return std::make_unique<ForeignSubscription>([all, id] { all->by_id.erase(id); });
    };
    return Access::watch(std::make_shared<WatchState>(engine, cancelled, std::move(subscribe)));
  }

  // Called on the loop after each change of the view.
  void notify() const {
    for (auto next = waiters_->by_id.begin(); next != waiters_->by_id.end();) {
      const auto waiter = next++;
      if (waiter->second.is_ready()) waiters_->by_id.extract(waiter).mapped().deliver();
    }
  }

 private:
  struct Waiter {
    std::function<bool()> is_ready;
    std::function<void()> deliver;
  };
  struct Waiters {
    std::map<uint64_t, Waiter> by_id;
    uint64_t last_id = 0;
  };

  const std::shared_ptr<Waiters> waiters_ = std::make_shared<Waiters>();  // used on the loop only
};

}  // namespace witan::library
