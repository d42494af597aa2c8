// A worker exchanges no messages with the leader. The worker writes a registration under its lease, the leader writes
// an assignment for each attempt, and each side watches the keys of the other (docs/internals/formats/tasks.md).
//
// An outcome is one transaction that requires the assignment, replaces the task's record and deletes the assignment. A
// worker that has lost its claim therefore cannot write. So a task may run more than once, but ends exactly once.
//
// Most events only update the state and schedule reconcile(), which derives the next steps from that state. One
// function thus handles all orders in which watches, answers and timers can arrive.
#include "recipes/tasks/worker.h"

#include <algorithm>

#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "client/connection/listing.h"
#include "foundation/base/check.h"
#include "foundation/base/planted.h"
#include "foundation/wire/json.h"
#include "recipes/tasks/quota.h"

namespace witan::tasks {
namespace {

constexpr Duration kWorkerReadTimeout = seconds(5);
constexpr size_t kKeysOfDataRead = 128;  // the limit of servers for the operations of a transaction
// A handler that runs this long after the end of its claim is stuck. Also the interval of review_stuck().
constexpr Duration kStuckAfter = seconds(1);
// Leaves a handler time for its cleanup. With a grace of 20 s, a worker still ends within the 30 s of Kubernetes.
constexpr Duration kHangsAfter = seconds(5);
// A handler that hangs delays its schedule this long at most, because the handler may never return.
constexpr Duration kLongestExclusion = std::chrono::hours(1);
// See review_stuck().
constexpr Duration kShortestDrain = seconds(10);
constexpr int kHangPerDrain = 10;
// The time in which a program turns a signal into stop(), also on a busy machine. See take_deferral().
constexpr Duration kDeferral = milliseconds(250);
constexpr Duration kCostOfDeferral = 10 * kDeferral;
constexpr Duration kCreditOfDeferrals = 4 * kCostOfDeferral;
// A worker that lacks a right for this long leaves the queue. The default TTL, after which a crash has the same effect.
constexpr Duration kLongestRefusal = seconds(10);
// Longer than the pause between two requests for a lease, so that the last request has asked for the reserve.
constexpr Duration kFirstLeaseCheck = client::Backoff::kLongest + seconds(1);
// A reading of the clock can have reached the leader late, so the worker replaces the reading at this age.
constexpr Duration kOldestReading = std::chrono::hours(1);

// The second condition protects a record that an operator has changed or deleted.
Write replacement(const Keys& keys, const Claim& claim, const Record& record) {
  const std::string key = keys.task(claim.id);
  Write write;
  write.require(claim.place.key, Condition::Kind::CreatedAt, claim.place.create_revision)
      .require(key, Condition::Kind::ModifiedAt, claim.place.create_revision)
      .put(key, encode(record))
      .erase(claim.place.key);
  return write;
}

Error hang_error(const Claim& claim) {
  return {Code::Timeout,
          fmt::format("the handler of the task {} hangs beyond its timeout of {}, and keeps a thread until the process "
                      "ends: give its blocking calls a time limit",
                      claim.id, wire::duration_text(claim.record.policy.timeout))};
}

}  // namespace

Write completion(const Keys& keys, const Claim& claim, std::string result, WallTime now) {
  Record record = ended(claim.record, State::Done, now);
  record.result_size = result.size();
  Write write = replacement(keys, claim, record);
  if (!result.empty()) write.put(keys.result(claim.id), std::move(result));
  if (planted(Bug::CompletionNotFenced)) write.conditions = {{keys.task(claim.id), Condition::Kind::Exists}};
  return write;
}

Worker::Worker(client::Session& session, Keys keys, WorkerOptions options, Handlers handlers)
    : session_(session), api_(session.api()), keys_(std::move(keys)), options_(std::move(options)),
      name_(fmt::format("{:016x}", options_.random)), handlers_(std::move(handlers)),
      listener_(session.listen({.on_lost = [this](LeaseId) { on_lease_lost(); },
                                .on_granted = {},
                                .on_renewed = [this](LeaseId) { reconcile_.schedule(); }})),
      review_timer_(api_.loop()), stop_timer_(api_.loop()), batcher_(api_),
      reconcile_(api_.loop(), [this] { reconcile(); }), registrations_(follow(keys_.worker(""), &Worker::on_member)),
      assignments_(follow(keys_.assignments(name_), &Worker::on_assignment)) {
  for (client::Cache* cache : {&registrations_, &assignments_}) {
    cache->on_refusal([this](const Error& error) { on_error(error); });
  }
  // A backlog that has filled the quota shrinks only if workers can join and store their outcomes.
  session_.use_reserve();
  batcher_.use_reserve();
  enter();
  await_first_lease();
}

Worker::~Worker() {
  session_.unlisten(listener_);
  session_.queue().leave(ticket_);
  for (const auto& [id, attempt] : attempts_) api_.loop().cancel(attempt.timer);
}

client::Cache Worker::follow(const std::string& prefix, void (Worker::*on_change)(const client::TableChange&)) {
  return {api_, prefix, client::prefix_end(prefix), [this, on_change](const client::CacheUpdate& update) {
            for (const client::TableChange& change : update.changes) (this->*on_change)(change);
            reconcile_.schedule();
          }};
}

void Worker::later(Task task) {
  api_.loop().call_at(api_.loop().now() + api_.pause(backoff_), guard_.wrap(std::move(task)));
}

// ---- The registration ---------------------------------------------------------------------------

// The registration is the only place in a queue of its own, because client::Queue deletes a key that a late request
// creates after the worker has left.
void Worker::enter() {
  if (ticket_ != 0 || exit_ != Exit::Open) return;
  WorkerRecord record = wanted_record();
  // The time would be as old as the outage that has taken the lease. publish() adds the time afterwards.
  if (was_registered_) record.clock = {};
  ticket_ = session_.queue().enter(
      keys_.worker(name_), encode(record), Instant::never(),
      [this](Result<client::Place> place) { on_entered(std::move(place)); }, life());
}

void Worker::await_first_lease() {
  session_.with_lease(kFirstLeaseCheck, guard_.wrap([this](const Result<LeaseId>& lease) {
    if (lease || stopping_ || session_.closed()) return;
    const std::optional<Error>& refusal = session_.last_error();
    if (refusal && refusal->code == Code::Exhausted && !waits_after(*refusal)) return abort(*refusal);
    await_first_lease();
  }));
}

void Worker::on_entered(Result<client::Place> place) {
  reconcile_.schedule();
  if (place) {
    place_ = *std::move(place);
    was_registered_ = true;
    refusals_.reset();
    return;
  }
  ticket_ = 0;
  abort(place.error());
}

void Worker::on_member(const client::TableChange& change) {
  const std::string key(change.item.key());
  if (const auto old = members_.extract(key)) ages_.erase({old.mapped().created, key});
  clock_.set(key, std::nullopt);
  const ParsedKey parsed = keys_.parse(key);
  if (change.deleted || parsed.kind != ParsedKey::Kind::Worker) return;
  const Result<WorkerRecord> record = decode_worker(change.item.value());
  if (!record) return;
  // A leader is the oldest worker, so it has received the record of each other worker when that record was new.
  std::optional<ClockReading> reading;
  if (record->clock != WallTime()) reading = ClockReading{record->clock, api_.loop().now()};
  if (process_of(parsed.worker) != name_) clock_.set(key, reading);
  members_[key] = {change.item.create_revision(),
                   change.item.mod_revision(),
                   record->capacity,
                   reading,
                   record->stuck,
                   record->stopping};
  ages_.emplace(change.item.create_revision(), key);
}

// The leader assigns the tasks of an expired registration again, so all claims end. The worker registers with a new
// lease.
void Worker::on_lease_lost() {
  while (!by_key_.empty()) advance(by_key_.begin()->second, Attempt::Phase::Ended);
  reconcile_.schedule();
  leader_.reset();
  // client::Queue enters again by itself as long as it has granted no place.
  if (std::exchange(place_, std::nullopt)) ticket_ = 0;
  if (stopping_) exit_ = std::max(exit_, Exit::Swept);
  enter();
}

void Worker::reconcile() {
  if (exit_ == Exit::Ended) return;
  check_place();
  publish();
  start_handlers();
  read_data();
  if (stopping_) wind_down();
}

// A registration that is the oldest one stays the oldest one, so its existence fences the writes of the leader.
void Worker::check_place() {
  // Servers renew the lease of a worker without rights, which would keep its tasks and the lead from the other workers.
  // client::Queue gives up the lease if the deletion of the registration is denied, too.
  if (place_ && !stopping_ && refusals_ && refusals_->last - refusals_->first >= kLongestRefusal) {
    detach_assignments();
    return enter_again();
  }
  // A missing key proves nothing until the watch has reached the revision of the registration.
  if (!place_ || registrations_.revision() < place_->create_revision) return;
  const std::pair own(place_->create_revision, place_->key);
  if (!ages_.contains(own)) return enter_again();  // An operator has deleted or damaged the key.
  if (handlers_.on_start) std::exchange(handlers_.on_start, nullptr)();
  if (leader_ != nullptr || *ages_.begin() != own) return;
  leader_ = std::make_unique<Leader>(api_, keys_,
                                     LeaderOptions{.fence = {own.second, Condition::Kind::CreatedAt, own.first},
                                                   .rule = handlers_.rule,
                                                   .clock = clock_,
                                                   .find_zone = options_.find_zone,
                                                   .on_error = [this](const Error& error) { on_error(error); }});
}

void Worker::enter_again() {
  place_.reset();
  leader_.reset();
  session_.queue().leave(std::exchange(ticket_, 0));
  later([this] { enter(); });
}

void Worker::on_error(const Error& error) {
  if (!waits_after(error)) return abort(error);
  if (client::setback_of(error) != client::Setback::Access) return;
  const Instant now = api_.loop().now();
  if (!refusals_ || now - refusals_->last > 2 * client::Backoff::kLongest) refusals_ = Refusals{.first = now};
  refusals_->last = now;
  reconcile_.schedule();
}

const Worker::Member* Worker::own_member() const {
  const auto found = place_ ? members_.find(place_->key) : members_.end();
  return found != members_.end() && found->second.created == place_->create_revision ? &found->second : nullptr;
}

int64_t Worker::places() const { return options_.record.capacity - std::max<int64_t>(stuck_ - options_.spares, 0); }

int64_t Worker::wanted_capacity() const {
  if (stopping_ || drains_) return 0;
  if (stuck_ == 0) return places();
  // The leader subtracts the tasks that are still assigned, so their stuck handlers would count twice.
  const int64_t assigned = std::ranges::count_if(attempts_, [](const auto& entry) {
    return entry.second.stuck && entry.second.phase == Attempt::Phase::Deferred;
  });
  return std::min(places() + assigned, kMaxCapacity);
}

WorkerRecord Worker::wanted_record() const {
  WorkerRecord record = options_.record;
  record.capacity = wanted_capacity();
  record.clock = api_.loop().wall();
  record.reads = kFormatOfOptions;
  record.stuck = stuck_;
  record.stopping = stopping_;
  return record;
}

bool Worker::is_published(const Member& own) const {
  if (own.capacity != wanted_capacity() || own.stuck != stuck_ || own.stopping != stopping_ || !own.clock) return false;
  const Instant now = api_.loop().now();
  return clocks_agree(own.clock->at(now), api_.loop().wall()) && now - own.clock->arrived < kOldestReading;
}

// The leader needs the capacity for its assignments, and the clock for the time of the queue. Only one write is sent
// for each revision of the registration, because reconcile() runs again before the watch delivers that write.
void Worker::publish() {
  const Member* own = own_member();
  if (own == nullptr || is_published(*own) || own->modified == published_over_) return;
  published_over_ = own->modified;
  Write write;
  write.require(place_->key, Condition::Kind::ModifiedAt, own->modified)
      .put(place_->key, encode(wanted_record()), place_->lease);
  batcher_.add(std::move(write), Instant::never(), [this](const Result<Written>& written) {
    if (written) return;  // The change of the key follows, also after a refusal.
    if (written.error().code == Code::Refused) on_error(written.error());
    later([this] {
      published_over_ = 0;
      reconcile_.schedule();
    });
  });
}

// ---- The end ------------------------------------------------------------------------------------

// The handlers get no grace after an error, because the worker probably cannot store their outcomes.
void Worker::stop() {
  if (stopping_) return;
  stopping_ = true;
  detach_assignments();
  reconcile_.schedule();
  stop_timer_.start(result_ ? options_.grace : Duration::zero(), [this] {
    for (auto& [id, attempt] : attempts_) {
      attempt.interrupted = true;
      if (attempt.running) handlers_.on_interrupt(id);
    }
    const bool is_patient = options_.has_patient_stop && result_;
    if (handlers_.on_abandon && !is_patient) stop_timer_.start(kHangsAfter, [this] { abandon(); });
  });
}

// 1. A supervisor asks the worker to stop, and kills the process before the handlers have returned.
// 2. The end of the lease deletes the registration, but not these assignments.
// 3. The leader, which may start only later, finds assignments without a lease and gives their tasks back.
// The write keeps the create revision, which is the fencing token. If the write fails, a kill counts as a crash.
// Test: TaskQueueTest.WorkerThatIsKilledDuringItsStopSpendsNoAttempt
void Worker::detach_assignments() {
  for (const auto& [key, id] : by_key_) {
    const Attempt* attempt = find_claimed(id);
    if (attempt == nullptr || !attempt->running) continue;
    Write write;
    write.require(key, Condition::Kind::CreatedAt, attempt->claim.place.create_revision)
        .put(key, encode(attempt->claim.record));
    batcher_.add(std::move(write), Instant::never(), [](const Result<Written>&) {});
  }
}

void Worker::abandon() {
  CHECK(stopping_ && !has_abandoned_);
  has_abandoned_ = true;
  stop_timer_.cancel();
  for (const auto& [id, attempt] : attempts_) {
    if (attempt.running) attempt.phase == Attempt::Phase::Deferred ? end_deferred(id) : release(id);
  }
  handlers_.on_abandon();
  reconcile_.schedule();
}

// Keeps the first error, which is the cause. Skips the sweep, because its requests would probably fail in the same way.
void Worker::abort(const Error& error) {
  if (result_) result_ = with_quota_advice(error);
  exit_ = std::max(exit_, Exit::Swept);
  stop();
  reconcile_.schedule();
}

// 1. The registration gets the capacity 0, which refutes the assignments that the leader has in flight.
// 2. A read finds the assignments that the watch has not delivered yet.
// 3. The registration is deleted when all claims have ended.
// Test: TaskQueueTest.WorkerThatStopsSpendsNoAttempt
void Worker::wind_down() {
  const Member* own = own_member();
  if (exit_ == Exit::Open && own != nullptr && own->stopping) sweep();
  if (running_ > 0 && !has_abandoned_) return;
  if (!std::exchange(has_limit_, true)) {
    stop_timer_.start(options_.timeout, [this] {
      if (by_key_.empty()) return end({});
      const std::string text = "the outcomes of the last tasks could not be stored, so these tasks may run again";
      end(full_quota_ ? Error{Code::Exhausted, text + ": " + full_quota_->message} : Error{Code::Unavailable, text});
    });
  }
  if (!by_key_.empty() || exit_ >= Exit::Leaving || (exit_ != Exit::Swept && session_.lease() != 0)) return;
  exit_ = Exit::Leaving;
  place_.reset();
  leader_.reset();
  session_.queue().leave(ticket_, guard_.wrap([this] { end({}); }));
}

void Worker::sweep() {
  exit_ = Exit::Sweeping;
  const std::string prefix = keys_.assignments(name_);
  client::read_all(api_, prefix, client::prefix_end(prefix), options_.timeout,
                   guard_.wrap([this](const Result<client::Listing>& listing) {
                     if (exit_ != Exit::Sweeping) return;
                     if (!listing) return later([this] { exit_ == Exit::Sweeping ? sweep() : void(); });
                     for (const client::KeyValue& kv : listing->kvs) on_assignment({client::Item(kv)});
                     exit_ = Exit::Swept;
                     reconcile_.schedule();
                   }));
}

void Worker::end(Result<> result) {
  if (std::exchange(exit_, Exit::Ended) == Exit::Ended) return;
  leader_.reset();
  handlers_.on_end(result_ ? std::move(result) : result_);
}

// ---- The start of attempts ----------------------------------------------------------------------

void Worker::on_assignment(const client::TableChange& change) {
  const std::string key(change.item.key());
  const Revision token = change.item.create_revision();
  if (const auto known = by_key_.find(key); known != by_key_.end()) {
    // The sweep and the watch can deliver the same assignment, or one of them an earlier assignment.
    const Revision own = attempts_.at(known->second).claim.place.create_revision;
    if ((change.deleted ? change.item.mod_revision() : token) <= own) return;
    advance(known->second, Attempt::Phase::Ended);
  }
  const ParsedKey parsed = keys_.parse(key);
  const LeaseId lease = lease_of(parsed.worker).value_or(0);
  // The leader writes an assignment only once. An assignment for an earlier lease belongs to a registration that has
  // ended.
  if (change.deleted || change.item.version() != 1 || !session_.holds(lease)) return;
  Result<Record> record = decode_record(change.item.value());
  if (!record) return;
  const RunId id = ++last_id_;
  (record->data_size == 0 ? ready_ : unread_).push_back(id);
  by_key_.emplace(key, id);
  attempts_.emplace(id, Attempt{.claim = {.id = std::string(parsed.id),
                                          .record = *std::move(record),
                                          .place = {.key = key, .lease = lease, .create_revision = token}}});
}

// The data has its own key, so that the leader does not hold the data of the backlog. One read serves many short tasks.
void Worker::read_data() {
  if (reading_) return;
  client::TxnRequest request;
  std::vector<RunId> ids;
  for (size_t bytes = 0; !unread_.empty() && ids.size() < kKeysOfDataRead && bytes < kMaxData; unread_.pop_front()) {
    const Attempt* attempt = find_claimed(unread_.front());
    if (attempt == nullptr) continue;
    bytes += attempt->claim.record.data_size;
    ids.push_back(unread_.front());
    request.success.push_back({client::RangeRequest{.key = keys_.data(attempt->claim.id)}});
  }
  if (ids.empty()) return;
  reading_ = true;
  api_.txn(request, kWorkerReadTimeout,
           guard_.wrap([this, ids = std::move(ids)](const auto& response) { on_data(ids, response); }));
}

void Worker::on_data(const std::vector<RunId>& ids, const Result<client::TxnResponse>& response) {
  reconcile_.schedule();
  if (!response) {
    unread_.insert(unread_.begin(), ids.begin(), ids.end());
    on_error(response.error());
    return later([this] {
      reading_ = false;
      reconcile_.schedule();
    });
  }
  reading_ = false;
  for (size_t i = 0; i < ids.size(); ++i) {
    Attempt* attempt = find_claimed(ids[i]);
    if (attempt == nullptr) continue;
    const client::RangeResponse* read = response->range(i);
    const client::KeyValue* data = read == nullptr || read->kvs.empty() ? nullptr : &read->kvs.front();
    const Claim& claim = attempt->claim;
    // A further attempt would read the same wrong data, so the task fails at once.
    if (data == nullptr || data->value.size() != claim.record.data_size ||
        data->mod_revision > claim.place.create_revision) {
      const std::string error = fmt::format("the key {} was deleted or changed", keys_.data(claim.id));
      end_with(ids[i], failed(claim.record, error, api_.loop().wall()));
      continue;
    }
    attempt->data = data->value;
    ready_.push_back(ids[i]);
  }
}

void Worker::start_handlers() {
  for (; !ready_.empty() && !stopping_ && running_ - stuck_ < places(); ready_.pop_front()) {
    const RunId id = ready_.front();
    Attempt* attempt = find_claimed(id);
    if (attempt == nullptr || !session_.holds(attempt->claim.place.lease)) continue;
    attempt->running = true;
    ++running_;
    attempt->started = api_.loop().now();
    set_timer(*attempt, attempt->claim.record.policy.timeout, [this, id] { time_out(id); });
    handlers_.on_run(id, attempt->claim, std::move(attempt->data));
  }
  // The remaining tasks were assigned before the leader knew of the lower capacity.
  if (!stopping_ && places() == options_.record.capacity) return;
  for (const RunId id : std::exchange(ready_, {})) release(id);
  if (!stopping_) return;
  for (const RunId id : std::exchange(unread_, {})) release(id);
}

Worker::Attempt* Worker::find_claimed(RunId id) {
  const auto found = attempts_.find(id);
  return found != attempts_.end() && found->second.phase == Attempt::Phase::Claimed ? &found->second : nullptr;
}

void Worker::set_timer(Attempt& attempt, Duration delay, Task task) {
  api_.loop().cancel(attempt.timer);
  attempt.timer = api_.loop().call_at(api_.loop().now() + delay, std::move(task));
}

// ---- The end of attempts ------------------------------------------------------------------------

void Worker::finish(RunId id, Outcome outcome) {
  Attempt& attempt = attempts_.at(id);
  CHECK(attempt.running, "a handler has returned twice");
  attempt.running = false;
  --running_;
  if (attempt.stuck) --stuck_;
  api_.loop().cancel(std::exchange(attempt.timer, 0));
  reconcile_.schedule();
  if (attempt.phase == Attempt::Phase::Deferred) return end_deferred(id);
  if (attempt.phase != Attempt::Phase::Claimed) return advance(id, attempt.phase);
  const Record& record = attempt.claim.record;
  const WallTime now = api_.loop().wall();
  if (outcome.kind == Outcome::Kind::Done && outcome.text.size() > kMaxData) {
    outcome = {Outcome::Kind::Hopeless,
               fmt::format("the result has {} bytes, and the limit is {}", outcome.text.size(), kMaxData)};
  }
  switch (outcome.kind) {
    case Outcome::Kind::Done:
      if (!outcome.warning.empty()) attempt.claim.record.error = outcome.warning.substr(0, kMaxError);
      return commit(id, std::make_shared<const Write>(completion(keys_, attempt.claim, std::move(outcome.text), now)));
    case Outcome::Kind::Hopeless: return end_with(id, failed(record, outcome.text, now));
    case Outcome::Kind::Failed: break;
  }
  // The task has not caused a stop, so the attempt does not count. During the grace, the signal of the stop may have
  // ended a child process of the handler. Only a handler that asks for a pause has certainly failed by itself.
  if (attempt.interrupted || (stopping_ && !outcome.pause)) return end_with(id, given_back(record));
  const bool is_deferred = outcome.may_precede_stop && take_deferral();
  if (!is_deferred) return end_with(id, attempt_failed(record, outcome.text, now, outcome.pause));

  // 1. A supervisor signals all processes. 2. A child process ends, and its handler fails. 3. stop() is called.
  // Test: TaskQueueTest.FailureJustBeforeOrDuringAStopSpendsNoAttempt
  attempt.error = std::move(outcome.text);
  advance(id, Attempt::Phase::Deferred);
  set_timer(attempt, kDeferral,
            [this, id] { stopping_ ? end_with(id, given_back(attempts_.at(id).claim.record)) : end_deferred(id); });
}

// A deferred failure keeps its place. This token bucket limits the deferrals to a tenth of the time of all places, so
// that a backlog of failing tasks is not slowed down. Each place can have four deferrals in a row.
bool Worker::take_deferral() {
  const Instant now = api_.loop().now();
  const Instant paid = std::max(deferrals_paid_, now) + kCostOfDeferral / options_.record.capacity;
  if (paid > now + kCreditOfDeferrals) return false;
  deferrals_paid_ = paid;
  return true;
}

// An exclusive task stays assigned, so that neither its retry nor the next tick runs beside the handler.
void Worker::time_out(RunId id) {
  Attempt& attempt = attempts_.at(id);
  attempt.error = "the attempt timed out after " + wire::duration_text(attempt.claim.record.policy.timeout);
  advance(id, Attempt::Phase::Deferred);
  if (!attempt.claim.record.exclusive && !attempt.is_awaited) end_deferred(id);
}

void Worker::await_return(RunId id) {
  if (Attempt* attempt = find_claimed(id)) attempt->is_awaited = true;
}

void Worker::end_deferred(RunId id) {
  const Attempt& attempt = attempts_.at(id);
  CHECK(attempt.phase == Attempt::Phase::Deferred);
  end_with(id, attempt_failed(attempt.claim.record, attempt.error, api_.loop().wall()));
}

void Worker::release(RunId id) {
  if (const Attempt* attempt = find_claimed(id)) end_with(id, given_back(attempt->claim.record));
}

void Worker::end_with(RunId id, const Record& record) {
  commit(id, std::make_shared<const Write>(replacement(keys_, attempts_.at(id).claim, record)));
}

// A refusal also ends the claim, because somebody else has changed the record or deleted the assignment.
void Worker::commit(RunId id, const std::shared_ptr<const Write>& write) {
  advance(id, Attempt::Phase::Ending);
  batcher_.add(write, Instant::never(), [this, id, write](const Result<Written>& written) {
    full_quota_.reset();
    if (written) {
      backoff_.reset();
      return advance(id, Attempt::Phase::Ended);
    }
    if (is_full_quota(written.error())) {
      full_quota_ = with_quota_advice(written.error());
      api_.troubles().on_refusal(*full_quota_);
    }
    later([this, id, write, error = written.error()] {
      const auto found = attempts_.find(id);
      if (found == attempts_.end() || found->second.phase == Attempt::Phase::Ended) return;
      if (error.code == Code::Invalid && client::error_kind(error) == client::ErrorKind::RequestTooLarge) {
        // The servers have a lower limit for requests than kMaxData.
        const std::string text = "the result cannot be stored: " + error.message;
        return end_with(id, failed(found->second.claim.record, text, api_.loop().wall()));
      }
      const bool is_rejected = error.code == Code::Refused || error.code == Code::Invalid;
      if (is_rejected) on_error(error);
      // A repetition is safe after an unknown outcome, because an applied write has deleted its own condition.
      if (!is_rejected || waits_after(error)) commit(id, write);
    });
  });  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the destructor of Function frees the closure
}

// The phase never goes back, because the answer to a write and the watch can report the end in either order. The worker
// cannot kill a handler. So a handler that outlasts its claim takes a spare, or else lowers the capacity.
void Worker::advance(RunId id, Attempt::Phase phase) {
  const auto found = attempts_.find(id);
  if (found == attempts_.end()) return;
  Attempt& attempt = found->second;
  const Attempt::Phase before = std::exchange(attempt.phase, std::max(attempt.phase, phase));
  if (before == Attempt::Phase::Claimed && attempt.running) {
    handlers_.on_lost(id);
    set_timer(attempt, kStuckAfter, [this, &attempt] {
      attempt.stuck = true;
      ++stuck_;
      if (stuck_ == 1) review_stuck();
      reconcile_.schedule();
    });
  }
  if (attempt.phase != Attempt::Phase::Ended) return;
  if (before != Attempt::Phase::Ended) by_key_.erase(attempt.claim.place.key);
  reconcile_.schedule();
  if (attempt.running) return;
  api_.loop().cancel(attempt.timer);
  attempts_.erase(found);
}

// ---- Stuck handlers -----------------------------------------------------------------------------

// Only the end of the process frees the thread of a handler that hangs. That end must not interrupt other handlers,
// because regular hangs would then keep a long task from ever finishing. So the worker drains. A drain behind a long
// task would idle the whole worker, so the worker drains only while all other handlers are young. The limit of their
// age grows with the duration of the hang, so that a worker with only long tasks is replaced, too.
void Worker::review_stuck() {
  if (has_abandoned_ || exit_ == Exit::Ended) return;
  if (stuck_ > 0) review_timer_.start(kStuckAfter, [this] { review_stuck(); });
  reconcile_.schedule();
  std::optional<Error> hang;
  Duration longest_hang{};
  Duration longest_other{};
  bool has_work = false;  // another handler, or a write
  for (auto& [id, attempt] : attempts_) {
    const Duration age = attempt.running ? api_.loop().now() - attempt.started : Duration::zero();
    const Duration excess = age - attempt.claim.record.policy.timeout;
    if (excess >= kLongestExclusion && attempt.phase == Attempt::Phase::Deferred) end_deferred(id);
    has_work = has_work || excess < kHangsAfter || attempt.phase == Attempt::Phase::Ending;
    if (excess < kHangsAfter) {
      longest_other = std::max(longest_other, age);
      continue;
    }
    longest_hang = std::max(longest_hang, excess);
    hang = hang_error(attempt.claim);
    if (!attempt.is_reported) api_.troubles().report(*hang);
    attempt.is_reported = true;
  }
  drains_ = hang && handlers_.on_abandon && longest_other < kShortestDrain + longest_hang / kHangPerDrain;
  if (!drains_ || has_work) return;
  if (!stopping_) result_ = *hang;
  stop();
  abandon();
}

}  // namespace witan::tasks
