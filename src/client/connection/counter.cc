#include "client/connection/counter.h"

#include <algorithm>
#include <string_view>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/planted.h"
#include "foundation/base/text.h"
#include "services/inventory/recipe_keys.h"

namespace witan::client {
namespace {

constexpr Duration kShortestTransaction = milliseconds(500);
constexpr int kPatience = 3;            // conflicts of a batch before its session asks the others to pause
constexpr Duration kCalm = seconds(4);  // the pauses are reset after this time without a waiting session
constexpr Revision kNoRevision = -1;    // no key has this mod revision
constexpr char kLeaseEnded[] = "the lease ended before the outcome of the increment was known";
constexpr size_t kLongestQuotation = 100;  // bytes of a key's value in an error text

// Returns the value of a counter from the response to a read of its key.
Result<int64_t> read_counter(const std::string& key, const RangeResponse& response) {
  if (response.kvs.empty()) return 0;
  const std::string_view text = response.kvs.front().value;
  if (const auto number = whole_text_as<int64_t>(text)) return *number;
  return fail(Code::Invalid,
              fmt::format("the key {} contains \"{}\", which is not a number", key, text.substr(0, kLongestQuotation)));
}

Revision revision_of(const RangeResponse& response) {
  return response.kvs.empty() ? 0 : response.kvs.front().mod_revision;
}

}  // namespace

Counter::Counter(Session& session, std::string key, Duration timeout)
    : session_(session), key_(std::move(key)), timeout_(timeout),
      listener_(session.listen({.on_lost = [this](LeaseId) { lease_ = 0; }, .on_granted = {}, .on_renewed = {}})) {}

Counter::~Counter() {
  session_.unlisten(listener_);
  session_.api().loop().cancel(timer_);
  if (lease_ == 0 || marker_revision_ == 0) return;
  TxnRequest request;
  request.compare = {Compare::mod_revision(marker_, CompareResult::Equal, marker_revision_)};
  request.success = {{DeleteRangeRequest{.key = marker_, .range_end = {}}}};
  session_.api().txn(request, timeout_, [](const Result<TxnResponse>&) {});
}

void Counter::value(Function<void(Result<int64_t>)> done) const {
  session_.api().range({.key = key_}, timeout_,
                       guard_.wrap([key = key_, done = std::move(done)](Result<RangeResponse> response) mutable {
                         if (!response) return done(std::move(response).error());
                         done(read_counter(key, *response));
                       }));
}

// ---- Batches ------------------------------------------------------------------------------------

void Counter::add(int64_t n, Function<void(Result<int64_t>)> done) {
  env::Loop& loop = session_.api().loop();
  queue_.push_back({.n = n, .deadline = loop.now() + timeout_, .done = std::move(done)});
  if (!std::exchange(busy_, true)) loop.post(guard_.wrap([this] { begin(); }));
}

void Counter::begin() {
  batch_ = std::exchange(queue_, {});
  busy_ = !batch_.empty();
  if (!busy_) return;
  ++batch_id_;
  unsure_ = changed_ = marker_lost_ = false;
  conflicts_ = 0;
  attempt();
}

void Counter::finish(int64_t before, Duration pause) {
  int64_t value = before;
  for (Add& add : std::exchange(batch_, {})) {
    value += add.n;
    if (add.done) add.done(value);
  }
  set_timer(pause, &Counter::begin);
}

// Fails the increments whose deadline is before `limit`. A failed increment stays in a batch that may have been
// applied, because the results of the other increments include its amount.
void Counter::fail_late(Instant limit, const Error& error) {
  for (Add& add : batch_) {
    if (add.done && add.deadline <= limit) {
      std::exchange(add.done, nullptr)(Error{unsure_ ? Code::Unknown : error.code, error.message});
    }
  }
  if (!unsure_) std::erase_if(batch_, [](const Add& add) { return !add.done; });
}

void Counter::fail_all(const Error& error) {
  fail_late(Instant::never(), error);
  batch_.clear();
  set_timer({}, &Counter::begin);
}

// Returns the deadline of the batch's first increment without a result; `never` if all increments have results.
Instant Counter::deadline() const {
  const auto first = std::ranges::find_if(batch_, [](const Add& add) { return static_cast<bool>(add.done); });
  return first == batch_.end() ? Instant::never() : first->deadline;
}

void Counter::set_timer(Duration pause, void (Counter::*step)()) {
  env::Loop& loop = session_.api().loop();
  timer_ = loop.call_at(loop.now() + pause, [this, step] {
    timer_ = 0;
    (this->*step)();
  });
}

// ---- Transactions -------------------------------------------------------------------------------
// A transaction writes the new value and a marker with the id of the batch, if the counter and the marker are
// unchanged. At most one copy of a transaction can therefore succeed, and the marker records the success:
// 1. The answer to a transaction is lost.
// 2. The retry fails, because the first transaction or another session has changed the counter.
// 3. If the marker has the id of the batch, the first transaction succeeded. Otherwise that transaction cannot succeed.
// The marker is deleted when its lease expires. A retry with a new marker is safe, because the retry succeeds only if
// the counter is unchanged. If the counter has changed, the outcome stays unknown. Test:
// CounterTest.AcknowledgedIncrementsCountOnce

void Counter::attempt() {
  const Duration rest = deadline() - session_.api().loop().now();
  if (rest <= Duration::zero()) {
    return on_error({Code::Unavailable, fmt::format("the time was up before the counter {} could be changed", key_)});
  }
  session_.with_lease(rest, guard_.wrap([this, rest](const Result<LeaseId>& lease) {
    if (!lease) return on_error(lease.error());
    *lease == checked_lease_ ? send(*lease) : read_restored(*lease, rest / 2);
  }));
}

// A restore that may have lost increments ends all leases, so one read for each lease finds every such restore.
void Counter::read_restored(LeaseId lease, Duration timeout) {
  auto on_read = [this, lease](const Result<RangeResponse>& response) {
    // The read has changed nothing, so its error must not leave the batch in doubt.
    if (!response && is_passing(response.error())) return on_error({Code::Unavailable, response.error().message});
    if (!response) return on_error(response.error());
    checked_lease_ = lease;
    // The next transaction then fails, and on_conflict() examines the stored value.
    if (std::exchange(restored_, response->restored) != response->restored) value_revision_ = kNoRevision;
    attempt();
  };
  session_.api().range({.key = key_, .count_only = true, .with_restored = true}, timeout, guard_.wrap(on_read));
}

void Counter::send(LeaseId lease) {
  if (lease != lease_) {
    marker_lost_ = unsure_;  // the marker is deleted together with its lease
    if (changed_) return fail_all({Code::Unknown, kLeaseEnded});
    lease_ = lease;
    marker_ = fmt::format("{}{}{:x}-{}", key_, inventory::counter::kAdds, lease, listener_);
    marker_revision_ = 0;
  }
  const std::optional<int64_t> new_value = sum();
  // Leaves time for another attempt with another member.
  const Duration rest = deadline() - session_.api().loop().now();
  const Duration timeout = std::min(rest, std::max(rest / 2, kShortestTransaction));
  session_.api().txn(request(new_value), timeout, guard_.wrap([this, new_value](const Result<TxnResponse>& response) {
    if (!response) return on_error(response.error());
    backoff_.reset();
    if (!response->succeeded) return on_conflict(*response);
    if (!new_value) return fail_all({Code::Refused, fmt::format("the counter {} would exceed 64 bits", key_)});
    on_added(*response, *new_value);
  }));
}

// Returns the value after the batch, if it fits into 64 bits.
std::optional<int64_t> Counter::sum() const {
  int64_t sum = value_;
  for (const Add& add : batch_) {
    if (__builtin_add_overflow(sum, add.n, &sum)) return std::nullopt;
  }
  return sum;
}

// After an overflow, the transaction only checks that the cached value of the counter is current.
TxnRequest Counter::request(std::optional<int64_t> sum) const {
  const std::string waiting = fmt::format("{}{}waiting", key_, inventory::counter::kAdds);
  TxnRequest request;
  request.compare = {Compare::mod_revision(key_, CompareResult::Equal, value_revision_),
                     Compare::mod_revision(marker_, CompareResult::Equal, marker_revision_)};
  if (sum) {
    request.success = {{PutRequest{.key = key_, .value = std::to_string(*sum)}},
                       {PutRequest{.key = marker_, .value = fmt::format("{} {}", batch_id_, value_), .lease = lease_}},
                       {RangeRequest{.key = waiting}}};
    // The marker is absent at the first increment of this object, and after a deletion of the whole prefix.
    if (marker_revision_ == 0)
      request.success.push_back({PutRequest{.key = key_ + std::string(inventory::counter::kMark), .value = {}}});
  }
  request.failure = {{RangeRequest{.key = key_}}, {RangeRequest{.key = marker_}}};
  if (conflicts_ >= kPatience) request.failure.push_back({PutRequest{.key = waiting, .value = {}, .lease = lease_}});
  return request;
}

void Counter::on_added(const TxnResponse& response, int64_t sum) {
  value_revision_ = response.header.revision;
  marker_revision_ = response.header.revision;
  restores_at_add_ = session_.api().restores();
  finish(std::exchange(value_, sum), yield(response.range(2)));
}

void Counter::on_conflict(const TxnResponse& response) {
  const RangeResponse* counter = response.range(0);
  const RangeResponse* marker = response.range(1);
  if (counter == nullptr || marker == nullptr) {
    return on_error({Code::Unknown, "the server's response does not fit the transaction"});
  }
  const Result<int64_t> value = read_counter(key_, *counter);
  value_ = value.value_or(0);
  value_revision_ = value ? revision_of(*counter) : 0;  // a text that is not a number is never overwritten
  marker_revision_ = revision_of(*marker);
  const std::string id = fmt::format("{} ", batch_id_);
  if (marker_revision_ != 0 && !planted(Bug::IncrementRepeated) && marker->kvs.front().value.starts_with(id)) {
    const auto before = whole_text_as<int64_t>(std::string_view(marker->kvs.front().value).substr(id.size()));
    if (before) return finish(*before, {});
  }
  if (marker_lost_) return fail_all({Code::Unknown, kLeaseEnded});
  if (marker_revision_ != 0) unsure_ = false;
  changed_ = unsure_;  // the lease may have expired unnoticed, which deletes the marker
  if (!value) return fail_all(value.error());
  // An absent counter may be younger than the backup, which only an object that has used the counter can know.
  const bool was_used = restores_at_add_ && *restores_at_add_ != session_.api().restores();
  if (value_revision_ == 0 ? was_used : value_revision_ <= restored_) {
    value_revision_ = kNoRevision;
    return fail_all(
        {Code::Refused, fmt::format("a restore may have rolled the counter {0} back to {1}, so it would repeat "
                                    "numbers: store the highest number that it may have given out, with "
                                    "`witan put {0} NUMBER`",
                                    key_, value_)});
  }
  ++conflicts_;
  attempt();
}

void Counter::on_error(const Error& error) {
  unsure_ = unsure_ || error.code == Code::Unknown;
  if (error.code == Code::NotFound) session_.check(lease_);
  const bool transient = error.code == Code::Unavailable || error.code == Code::NotFound;
  if (!transient && !unsure_) return fail_all(error);
  const Duration pause = session_.api().pause(backoff_);
  fail_late(session_.api().loop().now() + pause, error);
  if (deadline() == Instant::never()) return fail_all(error);
  set_timer(pause, &Counter::attempt);
}

// ---- Fairness -----------------------------------------------------------------------------------
// Prevents starvation. A session with high latency always conflicts with a fast session that increments continuously.
// After some conflicts, the failing transactions of the slow session write the key "<key>.adds/waiting". A successful
// session that sees a change of this key pauses before its next transaction, and longer each time. Increments that
// begin during the pause are combined. Test: CounterTest.DistantSessionIsNotStarved

Duration Counter::yield(const RangeResponse* waiting) {
  if (waiting == nullptr || waiting->kvs.empty()) return {};
  const KeyValue& other = waiting->kvs.front();
  if (other.lease == lease_ || other.mod_revision == waiting_revision_) return {};
  waiting_revision_ = other.mod_revision;
  const Instant now = session_.api().loop().now();
  if (now - std::exchange(waiting_seen_, now) > kCalm) yields_.reset();
  return std::min(session_.api().pause(yields_), timeout_ / 4);
}

}  // namespace witan::client
