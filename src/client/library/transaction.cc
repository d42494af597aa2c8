#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/messages.h"
#include "client/connection/session.h"
#include "client/library/access.h"
#include "client/library/engine.h"
#include "client/library/holding_state.h"
#include "client/library/session_state.h"
#include "client/library/transaction_state.h"
#include "witan/client.h"
#include "witan/holding.h"
#include "witan/session.h"

namespace witan {
namespace library {
namespace {

// Returns the reason why the conditions failed. The failure branch of a fenced transaction reads the holder's key.
Error explain(const client::TxnResponse& response, const std::optional<client::Place>& holding) {
  const client::RangeResponse* owner = holding ? response.range(0) : nullptr;
  const bool lost =
      owner != nullptr && (owner->kvs.empty() || owner->kvs.front().create_revision != holding->create_revision);
  return lost ? holding_lost(*holding)
              : Error{Code::Refused, "nothing was changed, because a condition of the transaction does not hold"};
}

// One call of commit().
struct Commit {
  Engine& engine;
  client::Api& api;
  client::TxnRequest request;
  std::vector<LeasedPut> leased_puts;  // without a lease so far
  std::optional<client::Place> holding;
  std::weak_ptr<HoldingState> holder;
  Instant deadline;
  Done<Revision> done;
};

void send(Commit commit) {
  Duration timeout = commit.deadline - commit.api.loop().now();
  const std::optional<client::Place> holding = std::move(commit.holding);
  if (holding) {
    // Checked when the request is sent, because the lease can end while the call waits for the loop.
    timeout = std::min(timeout, commit.engine.stops().remaining(holding->lease));
    if (timeout == Duration::zero()) return commit.done(holding_lost(*holding));
  }
  commit.api.txn(commit.request, timeout,
                 [holding, holder = commit.holder,
                  done = std::move(commit.done)](const Result<client::TxnResponse>& response) mutable {
                   if (!response && response.error().code == Code::NotFound) {
                     return done(Error{Code::Unavailable, "nothing was changed, because a session lost its lease"});
                   }
                   if (!response) return done(response.error());
                   if (response->succeeded) return done(response->header.revision);
                   Error error = explain(*response, holding);
                   if (const auto lost = holder.lock(); lost != nullptr && is_lost(error)) lost->release();
                   done(std::move(error));
                 });
}

// Waits until the sessions have leases, one after another, and sends the transaction.
void fill_in_leases(Commit commit) {
  if (commit.leased_puts.empty()) return send(std::move(commit));
  const LeasedPut put = std::move(commit.leased_puts.back());
  commit.leased_puts.pop_back();
  const std::shared_ptr<SessionState> session = put.session.lock();
  if (session == nullptr) return commit.done(Error{Code::Refused, "the session of a key has ended"});
  if (&session->engine() != &commit.engine) {
    return commit.done(Error{Code::Invalid, "the session of a key belongs to another Client"});
  }
  session->run([index = put.index, commit = std::move(commit)](client::Session& held) mutable {
    const Duration timeout = commit.deadline - commit.api.loop().now();
    held.with_lease(timeout, [index, commit = std::move(commit)](const Result<client::LeaseId>& lease) mutable {
      if (!lease) return commit.done(lease.error());
      std::get<client::PutRequest>(commit.request.success[index].request).lease = *lease;
      fill_in_leases(std::move(commit));
    });
  });
}

Call<Revision> commit_call(const TransactionState& state) {
  // A server may execute the release after this transaction, although the release was sent first.
  if (const auto holder = state.holder.lock(); state.holding && (holder == nullptr || holder->released())) {
    return [place = *state.holding](client::Api&, Done<Revision> done) { done(holding_lost(place)); };
  }
  return [request = state.request, leased_puts = state.leased_puts, holding = state.holding, holder = state.holder,
          &engine = *state.engine](client::Api& api, Done<Revision> done) {
    fill_in_leases({.engine = engine,
                    .api = api,
                    .request = request,
                    .leased_puts = leased_puts,
                    .holding = holding,
                    .holder = holder,
                    .deadline = api.loop().now() + engine.timeout(),
                    .done = std::move(done)});
  };
}

}  // namespace
}  // namespace library

using client::Compare;
using client::CompareResult;

Transaction::Transaction(std::unique_ptr<library::TransactionState> state) : state_(std::move(state)) {}
Transaction library::Access::transaction(std::unique_ptr<TransactionState> state) {
  return Transaction(std::move(state));
}
Transaction::~Transaction() = default;
Transaction::Transaction(Transaction&&) noexcept = default;
Transaction& Transaction::operator=(Transaction&&) noexcept = default;

Transaction& Transaction::if_unchanged(const Entry& entry) {
  state_->request.compare.push_back(Compare::mod_revision(entry.key, CompareResult::Equal, entry.mod_revision));
  return *this;
}

Transaction& Transaction::if_value(std::string key, std::string value) {
  state_->request.compare.push_back(Compare::value(std::move(key), CompareResult::Equal, std::move(value)));
  return *this;
}

Transaction& Transaction::if_exists(std::string key) {
  state_->request.compare.push_back(Compare::create_revision(std::move(key), CompareResult::Greater, 0));
  return *this;
}

Transaction& Transaction::if_absent(std::string key) {
  state_->request.compare.push_back(Compare::create_revision(std::move(key), CompareResult::Equal, 0));
  return *this;
}

Transaction& Transaction::put(std::string key, std::string value) {
  state_->request.success.push_back({client::PutRequest{.key = std::move(key), .value = std::move(value)}});
  return *this;
}

Transaction& Transaction::put(std::string key, std::string value, const Session& session) {
  state_->leased_puts.push_back({.index = state_->request.success.size(), .session = session.state_});
  return put(std::move(key), std::move(value));
}

Transaction& Transaction::erase(std::string key) {
  state_->request.success.push_back({client::DeleteRangeRequest{.key = std::move(key)}});
  return *this;
}

Transaction& Transaction::erase_all(std::string prefix) {
  library::Keys keys = library::keys_with(prefix);
  state_->request.success.push_back(
      {client::DeleteRangeRequest{.key = std::move(keys.first), .range_end = std::move(keys.end)}});
  return *this;
}

Result<Revision> Transaction::commit() { return state_->engine->wait(library::commit_call(*state_)); }

void Transaction::commit(Callback<Revision> done) {
  state_->engine->begin(library::commit_call(*state_), std::move(done));
}

Transaction Holding::transaction() const {
  const client::Place& place = watched(*state_).place;
  auto state = std::make_unique<library::TransactionState>(
      library::TransactionState{.engine = state_->session->shared_engine(), .holding = place, .holder = state_});
  state->request.compare.push_back(place.owns());
  state->request.failure.push_back({client::RangeRequest{.key = place.key, .keys_only = true}});
  return Transaction(std::move(state));
}

}  // namespace witan
