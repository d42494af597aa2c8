// ChangeSubscription: the watch behind Client::watch().
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>

#include "client/connection/api.h"
#include "client/connection/watch.h"
#include "client/library/access.h"
#include "client/library/engine.h"
#include "client/library/entries.h"
#include "client/library/watch_state.h"
#include "foundation/base/guard.h"

namespace witan::library {

// Delivers the changes of a range to the user. Lives on the loop. While the user is slow, the watch pauses, and later
// continues from the next revision.
class ChangeSubscription final : public Subscription {
 public:
  ChangeSubscription(client::Api& api, client::WatchOptions options, Engine& engine, Cancelled cancelled,
                     SharedCallback<Changes> on_changes)
      : api_(api), engine_(engine), options_(std::move(options)), cancelled_(std::move(cancelled)),
        on_changes_(std::move(on_changes)) {
    options_.resumes = true;
    watch();
  }

 private:
  static constexpr size_t kMostUndelivered = size_t{16} << 20;  // bytes of keys and values

  void watch() {
    watch_ = std::make_unique<client::Watch>(
        api_, options_,
        client::Watch::Handlers{.on_batch = [this](client::WatchBatch batch) { on_batch(std::move(batch)); },
                                .on_end = [this](client::WatchEnd end) { deliver(std::move(end.error), 0); },
                                .on_start = [this](client::Revision revision) { on_start(revision); }});
  }

  // Notifies the user of the revision at which a new watch starts.
  void on_start(client::Revision revision) {
    if (started_) return;
    started_ = true;
    deliver(Changes{.revision = revision}, 0);
  }

  void on_batch(client::WatchBatch batch) {
    options_.start = batch.revision + 1;
    options_.restores = api_.restores();
    if (batch.events.empty()) return;
    Changes changes{.revision = batch.revision};
    size_t size = 0;
    for (client::Event& event : batch.events) {
      size += event.kv.key.size() + event.kv.value.size();
      if (event.prev_kv) size += event.prev_kv->key.size() + event.prev_kv->value.size();
      add_event(changes, std::move(event));
    }
    undelivered_ += size;
    deliver(std::move(changes), size);
    if (undelivered_ > kMostUndelivered) watch_.reset();
  }

  void deliver(Result<Changes> changes, size_t size) {
    engine_.call_back([&engine = engine_, cancelled = cancelled_, on_changes = on_changes_,
                       changes = std::move(changes),
                       delivered = guard_.wrap([this, size] { on_delivered(size); })]() mutable {
      if (*cancelled) return;
      run_callback(*on_changes, std::move(changes));
      engine.post([delivered = std::move(delivered)](client::Api&) mutable { delivered(); });
    });
  }

  void on_delivered(size_t size) {
    undelivered_ -= size;
    if (watch_ == nullptr && undelivered_ == 0) watch();
  }

  client::Api& api_;
  Engine& engine_;
  client::WatchOptions options_;  // `start` is the next revision, once there was a batch
  const Cancelled cancelled_;
  const SharedCallback<Changes> on_changes_;
  std::unique_ptr<client::Watch> watch_;  // null while the user is slow
  size_t undelivered_ = 0;                // bytes queued for the user's callback
  bool started_ = false;
  Guard guard_;
};

inline Watch watch_changes(const std::shared_ptr<Engine>& engine, client::WatchOptions options,
                           Callback<Changes> on_changes) {
  if (engine->refuse(on_changes)) return {};
  const auto cancelled = std::make_shared<std::atomic<bool>>(false);
  auto subscribe = [options = std::move(options), &threads = *engine, cancelled,
                    callback = engine->adopt(std::move(on_changes))](client::Api& api) {
    return std::make_unique<ChangeSubscription>(api, options, threads, cancelled, callback);
  };
  return Access::watch(std::make_shared<WatchState>(engine, cancelled, std::move(subscribe)));
}

}  // namespace witan::library
