// WatchState: a subscription that runs on the loop and notifies the user on the callback thread.
#pragma once

#include <atomic>
#include <memory>
#include <utility>

#include "client/connection/api.h"
#include "client/library/engine.h"
#include "foundation/base/function.h"
#include "witan/client.h"

namespace witan::library {

// An object on the loop that delivers changes until it is destroyed.
class Subscription {
 public:
  virtual ~Subscription() = default;
};

// A subscription that another object delivers. Runs `on_end` when its Watch is destroyed.
class ForeignSubscription final : public Subscription {
 public:
  explicit ForeignSubscription(Task on_end) : on_end_(std::move(on_end)) {}
  ~ForeignSubscription() override { on_end_(); }
  ForeignSubscription(const ForeignSubscription&) = delete;
  ForeignSubscription& operator=(const ForeignSubscription&) = delete;

 private:
  Task on_end_;
};

// Set when the handle is destroyed, so that queued callbacks are skipped.
using Cancelled = std::shared_ptr<std::atomic<bool>>;

// The callback of the user. All deliveries call the same object, because it may have state. Made by
// Engine::adopt().
template <class T>
using SharedCallback = std::shared_ptr<const Callback<T>>;

struct WatchState {
  WatchState(std::shared_ptr<Engine> engine, Cancelled flag,
             Function<std::unique_ptr<Subscription>(client::Api&)> create)
      : cancelled(std::move(flag)), subscription(std::move(engine), std::move(create)) {}
  ~WatchState() { *cancelled = true; }
  WatchState(const WatchState&) = delete;
  WatchState& operator=(const WatchState&) = delete;

  const Cancelled cancelled;
  OnLoop<Subscription> subscription;
};

}  // namespace witan::library
