#include "client/connection/election.h"

#include <utility>

namespace witan::client {
namespace {

constexpr Duration kReadTimeout = seconds(5);

}  // namespace

void Election::proclaim(const Place& leadership, std::string value, Duration timeout, Function<void(Result<>)> done) {
  if (!session_.holds(leadership.lease)) {
    return session_.api().loop().post(
        [done = std::move(done)]() mutable { done(fail(Code::Refused, "the leadership was lost with its lease")); });
  }
  TxnRequest request;
  request.compare = {leadership.owns()};
  request.success = {{PutRequest{.key = leadership.key, .value = std::move(value), .lease = leadership.lease}}};
  session_.api().txn(request, timeout, [done = std::move(done)](Result<TxnResponse> response) mutable {
    if (!response) return done(std::unexpected(std::move(response).error()));
    if (!response->succeeded) return done(fail(Code::Refused, "the leadership was lost: its key was deleted"));
    done({});
  });
}

// ---- Observer -----------------------------------------------------------------------------------

Observer::Observer(Api& api, const std::string& name, Function<void(std::optional<Leader>)> on_change,
                   Function<void(Error)> on_error)
    : api_(api), prefix_(name + "/"), on_change_(std::move(on_change)), on_error_(std::move(on_error)) {
  read();
}

Observer::~Observer() { api_.loop().cancel(timer_); }

void Observer::read() {
  timer_ = 0;
  watch_.reset();
  const RangeRequest request{.key = prefix_,
                             .range_end = prefix_end(prefix_),
                             .limit = 1,
                             .sort_order = SortOrder::Ascend,
                             .sort_target = SortTarget::Create};
  api_.range(request, kReadTimeout, guard_.wrap([this](const Result<RangeResponse>& response) { on_read(response); }));
}

void Observer::on_read(const Result<RangeResponse>& response) {
  if (!response) {
    const Life life = reported_ ? Life::Running : Life::Starting;
    if (!api_.resumption().waits(response.error(), life)) return end(response.error());
    timer_ = api_.loop().call_at(api_.loop().now() + api_.pause(backoff_), [this] { read(); });
    return;
  }
  backoff_.reset();
  const Revision next = response->header.revision + 1;
  if (response->kvs.empty()) {
    watch(prefix_, prefix_end(prefix_), next);
    return report(std::nullopt);
  }
  const KeyValue& first = response->kvs.front();
  watch(first.key, {}, next);
  report(Leader{.key = first.key, .value = first.value, .token = first.create_revision});
}

// Watches the key of the leader, or the whole queue while there is no leader.
void Observer::watch(std::string key, std::string range_end, Revision start) {
  Watch::Handlers handlers;
  handlers.on_batch = [this](const WatchBatch& batch) { on_batch(batch); };
  handlers.on_end = [this](const WatchEnd& end_of_watch) {
    if (end_of_watch.error.code == Code::OutOfRange) return read();
    end(end_of_watch.error);
  };
  watch_ = std::make_unique<Watch>(
      api_, WatchOptions{.key = std::move(key), .range_end = std::move(range_end), .start = start, .resumes = true},
      std::move(handlers));
}

void Observer::on_batch(const WatchBatch& batch) {
  if (batch.events.empty()) return;
  const Event& last = batch.events.back();
  const bool same_leader = reported_ && *reported_ && last.type == EventType::Put && last.kv.key == (*reported_)->key &&
                           last.kv.create_revision == (*reported_)->token;
  if (!same_leader) return read();
  report(Leader{.key = last.kv.key, .value = last.kv.value, .token = last.kv.create_revision});
}

void Observer::report(std::optional<Leader> leader) {
  if (reported_ && *reported_ == leader) return;
  reported_ = leader;
  // The callback may destroy the observer, which owns the callback.
  const auto alive = guard_.watch();
  auto on_change = std::move(on_change_);
  on_change(std::move(leader));
  if (!alive.expired()) on_change_ = std::move(on_change);
}

void Observer::end(Error error) {
  auto on_error = std::move(on_error_);
  on_error(std::move(error));
}

}  // namespace witan::client
