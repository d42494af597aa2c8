#include "witan/client.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>

#include "client/connection/api.h"
#include "client/connection/listing.h"
#include "client/connection/messages.h"
#include "client/connection/watch.h"
#include "client/library/engine.h"
#include "client/library/transaction_state.h"
#include "client/library/watch_state.h"
#include "foundation/base/guard.h"

namespace witan {
namespace library {
namespace {

Entry to_entry(client::KeyValue kv) {
  return {std::move(kv.key), std::move(kv.value), kv.create_revision, kv.mod_revision, kv.version};
}

Call<Entry> get_call(std::string key, Duration timeout) {
  return [key = std::move(key), timeout](client::Api& api, Done<Entry> done) {
    api.range({.key = key}, timeout, [key, done = std::move(done)](Result<client::RangeResponse> response) mutable {
      if (!response) return done(std::move(response).error());
      if (response->kvs.empty()) return done(Error{Code::NotFound, "the key " + key + " does not exist"});
      done(to_entry(std::move(response->kvs.front())));
    });
  };
}

Call<Listing> list_call(const std::string& prefix, Duration timeout) {
  return [keys = keys_with(prefix), timeout](client::Api& api, Done<Listing> done) {
    client::read_all(api, keys.first, keys.end, timeout,
                     [done = std::move(done)](Result<client::Listing> read) mutable {
                       if (!read) return done(std::move(read).error());
                       Listing listing{.revision = read->revision};
                       listing.entries.reserve(read->kvs.size());
                       for (client::KeyValue& kv : read->kvs) listing.entries.push_back(to_entry(std::move(kv)));
                       done(std::move(listing));
                     });
  };
}

Call<Revision> put_call(std::string key, std::string value, Duration timeout) {
  return [request = client::PutRequest{.key = std::move(key), .value = std::move(value)}, timeout](
             client::Api& api, Done<Revision> done) {
    api.put(request, timeout, [done = std::move(done)](Result<client::PutResponse> response) mutable {
      if (!response) return done(std::move(response).error());
      done(response->header.revision);
    });
  };
}

Call<bool> erase_call(std::string key, Duration timeout) {
  return [key = std::move(key), timeout](client::Api& api, Done<bool> done) {
    api.delete_range({.key = key}, timeout,
                     [done = std::move(done)](Result<client::DeleteRangeResponse> response) mutable {
                       if (!response) return done(std::move(response).error());
                       done(response->deleted > 0);
                     });
  };
}

// Delivers the changes of a range to the user. Lives on the loop. While the user is slow, the watch pauses, and later
// continues from the next revision.
class ChangeSubscription final : public Subscription {
 public:
  ChangeSubscription(client::Api& api, client::WatchOptions options, Engine& engine, Cancelled cancelled,
                     SharedCallback<Changes> on_changes)
      : api_(api), engine_(engine), options_(std::move(options)), cancelled_(std::move(cancelled)),
        on_changes_(std::move(on_changes)) {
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
    if (std::exchange(started_, true)) return;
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
      changes.changes.push_back({to_entry(std::move(event.kv)), event.type == client::EventType::Delete});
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
      (*on_changes)(std::move(changes));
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

}  // namespace
}  // namespace library

Watch::Watch(std::shared_ptr<library::WatchState> state) : state_(std::move(state)) {}
Watch::~Watch() = default;
Watch::Watch(Watch&&) noexcept = default;
Watch& Watch::operator=(Watch&&) noexcept = default;

Client::Client(const std::string& endpoints, ClientOptions options)
    : engine_(library::Engine::start(endpoints, options)) {}

Result<Entry> Client::get(std::string key) const {
  return engine_->wait(library::get_call(std::move(key), engine_->timeout()));
}
void Client::get(std::string key, Callback<Entry> done) const {
  engine_->begin(library::get_call(std::move(key), engine_->timeout()), std::move(done));
}

Result<Listing> Client::list(std::string prefix) const {
  return engine_->wait(library::list_call(prefix, engine_->timeout()));
}
void Client::list(std::string prefix, Callback<Listing> done) const {
  engine_->begin(library::list_call(prefix, engine_->timeout()), std::move(done));
}

Result<Revision> Client::put(std::string key, std::string value) const {
  return engine_->wait(library::put_call(std::move(key), std::move(value), engine_->timeout()));
}
void Client::put(std::string key, std::string value, Callback<Revision> done) const {
  engine_->begin(library::put_call(std::move(key), std::move(value), engine_->timeout()), std::move(done));
}

Result<Revision> Client::put(std::string key, std::string value, const Session& session) const {
  return transaction().put(std::move(key), std::move(value), session).commit();
}
void Client::put(std::string key, std::string value, const Session& session, Callback<Revision> done) const {
  transaction().put(std::move(key), std::move(value), session).commit(std::move(done));
}

Result<bool> Client::erase(std::string key) const {
  return engine_->wait(library::erase_call(std::move(key), engine_->timeout()));
}
void Client::erase(std::string key, Callback<bool> done) const {
  engine_->begin(library::erase_call(std::move(key), engine_->timeout()), std::move(done));
}

Transaction Client::transaction() const {
  return Transaction(std::make_unique<library::TransactionState>(library::TransactionState{.engine = engine_}));
}

Watch Client::watch(std::string prefix, Callback<Changes> on_changes, Revision start) const {
  if (engine_->refuse(on_changes)) return {};
  const auto cancelled = std::make_shared<std::atomic<bool>>(false);
  const library::Keys keys = library::keys_with(prefix);
  return Watch(std::make_shared<library::WatchState>(
      engine_, cancelled,
      [options = client::WatchOptions{.key = keys.first, .range_end = keys.end, .start = start}, &engine = *engine_,
       cancelled, on_changes = engine_->adopt(std::move(on_changes))](client::Api& api) mutable {
        return std::make_unique<library::ChangeSubscription>(api, std::move(options), engine, cancelled,
                                                             std::move(on_changes));
      }));
}

}  // namespace witan
