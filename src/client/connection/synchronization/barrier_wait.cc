#include "client/connection/synchronization/barrier_wait.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include <fmt/format.h>

#include "client/connection/api.h"
#include "client/connection/busy.h"
#include "client/connection/synchronization/rules.h"

namespace witan::client {
namespace {

constexpr Duration kBarrierRequestTimeout = seconds(5);
// One key shows that a barrier is closed. The newest of several keys is likely to stay longest.
constexpr int64_t kBarrierKeysOfRead = 128;

std::string left_value(const RoundPlace& round) { return fmt::format("left {}", round.place.granted); }

}  // namespace

BarrierWait::BarrierWait(Session& session, const std::string& name, Instant limit, Function<void(Result<>)> done)
    : session_(session), family_(barrier_family(name)), done_(std::move(done)) {
  begin(limit);
}

BarrierWait::BarrierWait(Session& session, const std::string& name, RoundPlace round, Instant limit,
                         Function<void(Result<>)> done)
    : session_(session), family_(double_barrier_family(name, round.count)), round_(std::move(round)),
      done_(std::move(done)) {
  begin(limit);
}

BarrierWait::~BarrierWait() {
  session_.unlisten(listener_);
  session_.api().loop().cancel(limit_timer_);
  session_.api().loop().cancel(timer_);
}

void BarrierWait::begin(Instant limit) {
  env::Loop& loop = session_.api().loop();
  patient_ = limit > loop.now();
  if (!patient_) limit = loop.now() + kBarrierRequestTimeout;
  if (limit != Instant::never()) limit_timer_ = loop.call_at(limit, [this] { time_out(watch_ != nullptr); });
  listener_ = session_.listen({.on_lost = [this](LeaseId) { on_lost(); }, .on_granted = {}, .on_renewed = {}});
  begin_step();
  session_.queue().after_releases(family_.prefix, step_->wrap([this] { round_ ? mark() : read(); }));
}

// The cause may be a restore, after which the known revisions mean nothing.
void BarrierWait::on_lost() { round_ ? end(round_->lost) : read_present(); }

// The compare fails for a late or repeated copy of the request.
void BarrierWait::mark() {
  const Place& place = round_->place;
  if (!session_.holds(place.lease)) return end(round_->lost);
  TxnRequest request;
  request.compare = {Compare::mod_revision(place.key, CompareResult::Equal, place.granted)};
  request.success = {{PutRequest{.key = place.key, .value = left_value(*round_), .lease = place.lease}}};
  request.failure = {{RangeRequest{.key = place.key}}};
  begin_step();
  session_.api().txn(request, kBarrierRequestTimeout, step_->wrap([this](const Result<TxnResponse>& response) {
    response ? on_marked(*response) : on_error(response.error(), &BarrierWait::mark);
  }));
}

void BarrierWait::on_marked(const TxnResponse& response) {
  revision_ = response.header.revision;
  if (!response.succeeded) {
    const RangeResponse* own = response.range(0);
    if (own == nullptr || own->kvs.empty() || own->kvs.front().value != left_value(*round_)) return end(round_->lost);
    revision_ = own->kvs.front().mod_revision;
  }
  read();
}

void BarrierWait::read() {
  if (session_.closed()) return end(Error{Code::Unavailable, "the session was closed"});
  begin_step();
  // Only a new wait looks for foreign keys, so that such a key does not end the waits that have begun.
  const std::string prefix = round_ || revision_ != 0 ? family_.prefix : family_.name + "/";
  const RangeRequest request{.key = prefix,
                             .range_end = prefix_end(prefix),
                             .limit = round_ ? 0 : kBarrierKeysOfRead,
                             .revision = revision_,
                             .keys_only = !round_,
                             .max_create_revision = round_ ? round_->place.granted : 0};
  session_.api().range(request, kBarrierRequestTimeout, step_->wrap([this](const Result<RangeResponse>& response) {
    if (response) return on_read(*response);
    const bool compacted = response.error().code == Code::OutOfRange && revision_ != 0;
    compacted ? read_present() : on_error(response.error(), &BarrierWait::read);
  }));
}

void BarrierWait::on_read(const RangeResponse& response) {
  if (!refusal_) backoff_.reset();  // the next watch may be refused again
  refusal_.reset();
  if (revision_ == 0) revision_ = response.header.revision;
  const KeyValue* newest = nullptr;
  for (const KeyValue& kv : response.kvs) {
    if (round_ && kv.mod_revision != round_->place.granted) continue;  // has left, or belongs to another round
    if (Result<> checked = check_family(family_, kv); !checked) return end(std::move(checked));
    if (newest == nullptr || kv.create_revision > newest->create_revision) newest = &kv;
  }
  if (newest == nullptr) return end(outcome(response));
  patient_ ? watch(newest->key) : time_out(true);
}

// The result of a wait that has no key in its way.
Result<> BarrierWait::outcome(const RangeResponse& response) const {
  if (!round_) return {};
  const auto left = static_cast<size_t>(std::ranges::count(response.kvs, left_value(*round_), &KeyValue::value));
  if (left == round_->count) return {};
  if (skipped_) {
    return Error{Code::Unknown, fmt::format("the round of {} has ended, but the history that shows whether all "
                                            "participants finished was compacted: check their work",
                                            family_.name)};
  }
  return Error{Code::Refused, fmt::format("only {} of {} participants stayed until the end of the round of {}; the "
                                          "others died or gave up, and their work may be incomplete",
                                          left, round_->count, family_.name)};
}

void BarrierWait::watch(const std::string& key) {
  begin_step();
  Watch::Handlers handlers;
  handlers.on_batch = [this](const WatchBatch& batch) {
    if (batch.events.empty()) return;
    revision_ = batch.events.front().kv.mod_revision;
    read();
  };
  handlers.on_end = [this](const WatchEnd& ended) {
    ended.error.code == Code::OutOfRange ? read_present() : on_error(ended.error, &BarrierWait::read);
  };
  watch_ = std::make_unique<Watch>(session_.api(), WatchOptions{.key = key, .range_end = {}, .start = revision_ + 1},
                                   std::move(handlers));
  // A session without a lease reports its closing only to with_lease().
  if (session_.lease() != 0) return;
  session_.with_lease(kBarrierRequestTimeout, step_->wrap([this](const Result<LeaseId>&) { read(); }));
}

void BarrierWait::read_present() {
  skipped_ = true;
  revision_ = 0;
  read();
}

void BarrierWait::on_error(const Error& error, void (BarrierWait::*step)()) {
  // Exhausted: an overloaded server refuses reads for a while, but a full one refuses writes until an operator acts.
  const bool overloaded = error.code == Code::Exhausted && step == &BarrierWait::read;
  const bool is_refusal = !overloaded && setback_of(error) != Setback::Outage;
  const bool waits = patient_ && session_.api().resumption().waits(error, Life::Starting);
  if (is_refusal && !waits) return end(error);
  refusal_ = is_refusal ? std::optional(error) : std::nullopt;
  env::Loop& loop = session_.api().loop();
  timer_ = loop.call_at(loop.now() + session_.api().pause(backoff_), [this, step] {
    timer_ = 0;
    (this->*step)();
  });
}

void BarrierWait::begin_step() {
  step_.emplace();
  session_.api().loop().cancel(std::exchange(timer_, 0));
  watch_.reset();
}

void BarrierWait::time_out(bool saw_obstacle) {
  if (refusal_) return end(*refusal_);
  end(wait_ended(session_, family_.name + (round_ ? " has participants that have not left" : " is closed"),
                 saw_obstacle));
}

void BarrierWait::end(Result<> result) {
  begin_step();
  session_.unlisten(listener_);
  session_.api().loop().cancel(std::exchange(limit_timer_, 0));
  auto done = std::move(done_);
  done(std::move(result));
}

}  // namespace witan::client
