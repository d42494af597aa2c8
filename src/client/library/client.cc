#include "witan/client.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "client/connection/api.h"
#include "client/connection/listing.h"
#include "client/connection/messages.h"
#include "client/library/change_subscription.h"
#include "client/library/engine.h"
#include "client/library/entries.h"
#include "client/library/transaction_state.h"

namespace witan {
namespace library {
namespace {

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
  return watch({.key = std::move(prefix), .is_prefix = true, .start = start}, std::move(on_changes));
}

Watch Client::watch(const WatchQuery& query, Callback<Changes> on_changes) const {
  const library::Keys keys = query.is_prefix ? library::keys_with(query.key) : library::Keys{query.key, ""};
  return library::watch_changes(
      engine_, {.key = keys.first, .range_end = keys.end, .start = query.start, .prev_kv = query.previous},
      std::move(on_changes));
}

}  // namespace witan
