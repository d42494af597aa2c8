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
#include "client/connection/range_follower.h"
#include "foundation/base/check.h"
#include "foundation/base/planted.h"
#include "foundation/wire/json.h"
#include "recipes/tasks/quota.h"

namespace witan::tasks {
namespace {

constexpr Duration kWorkerReadTimeout = seconds(5);
constexpr size_t kKeysOfDataRead = 128;  // the limit of servers for the operations of a transaction
// A handler that runs this long after the end of its claim lowers the capacity of the worker.
constexpr Duration kOverdueAfter = seconds(1);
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
      stop_timer_(api_.loop()), batcher_(api_), reconcile_(api_.loop(), [this] { reconcile(); }),
      registrations_(follow(keys_.worker(""), &Worker::on_member)),
      assignments_(follow(keys_.assignments(name_), &Worker::on_assignment)) {
  for (client::Cache* cache : {&registrations_, &assignments_}) {
    cache->on_refusal([this](const Error& error) { abort(error); });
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
  ticket_ = session_.queue().enter(keys_.worker(name_), encode(record), Instant::never(),
                                   [this](Result<client::Place> place) { on_entered(std::move(place)); });
}

void Worker::await_first_lease() {
  session_.with_lease(kFirstLeaseCheck, guard_.wrap([this](const Result<LeaseId>& lease) {
    if (lease || stopping_ || session_.closed()) return;
    const std::optional<Error>& refusal = session_.last_error();
    if (refusal && refusal->code == Code::Exhausted) return abort(*refusal);
    await_first_lease();
  }));
}

void Worker::on_entered(Result<client::Place> place) {
  reconcile_.schedule();
  if (place) {
    place_ = *std::move(place);
    was_registered_ = true;
    return;
  }
  ticket_ = 0;
  // A full quota is an error for a new worker. A worker that has run waits until there is room again.
  if (was_registered_ && place.error().code == Code::Exhausted) {
    api_.troubles().on_refusal(with_quota_advice(place.error()));
    return later([this] { enter(); });
  }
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
  members_[key] = {change.item.create_revision(), change.item.mod_revision(), record->capacity, reading};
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
  // A missing key proves nothing until the watch has reached the revision of the registration.
  if (!place_ || registrations_.revision() < place_->create_revision) return;
  const std::pair own(place_->create_revision, place_->key);
  if (!ages_.contains(own)) {  // An operator has deleted or damaged the key.
    place_.reset();
    leader_.reset();
    session_.queue().leave(std::exchange(ticket_, 0));
    return later([this] { enter(); });
  }
  if (handlers_.on_start) std::exchange(handlers_.on_start, nullptr)();
  if (leader_ != nullptr || *ages_.begin() != own) return;
  leader_ = std::make_unique<Leader>(api_, keys_,
                                     LeaderOptions{.fence = {own.second, Condition::Kind::CreatedAt, own.first},
                                                   .rule = handlers_.rule,
                                                   .clock = clock_,
                                                   .find_zone = options_.find_zone,
                                                   .on_error = [this](const Error& error) { abort(error); }});
}

const Worker::Member* Worker::own_member() const {
  const auto found = place_ ? members_.find(place_->key) : members_.end();
  return found != members_.end() && found->second.created == place_->create_revision ? &found->second : nullptr;
}

WorkerRecord Worker::wanted_record() const {
  WorkerRecord record = options_.record;
  record.capacity = wanted_capacity();
  record.clock = api_.loop().wall();
  record.reads = kFormatOfOptions;
  return record;
}

bool Worker::is_published(const Member& own) const {
  if (own.capacity != wanted_capacity() || !own.clock) return false;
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
    if (written.error().code == Code::Refused) return abort(written.error());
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
  reconcile_.schedule();
  stop_timer_.start(result_ ? options_.grace : Duration::zero(), [this] {
    for (auto& [id, attempt] : attempts_) {
      attempt.interrupted = true;
      if (attempt.running) handlers_.on_interrupt(id);
    }
  });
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
  if (exit_ == Exit::Open && own != nullptr && own->capacity == 0) sweep();
  if (running_ > 0) return;
  if (!std::exchange(has_limit_, true)) {
    stop_timer_.start(options_.timeout, [this] {
      if (attempts_.empty()) return end({});
      const std::string text = "the outcomes of the last tasks could not be stored, so these tasks may run again";
      end(full_quota_ ? Error{Code::Exhausted, text + ": " + full_quota_->message} : Error{Code::Unavailable, text});
    });
  }
  if (!attempts_.empty() || exit_ >= Exit::Leaving || (exit_ != Exit::Swept && session_.lease() != 0)) return;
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
    if (!client::is_passing(response.error())) abort(response.error());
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
  for (; !ready_.empty() && !stopping_ && running_ < options_.record.capacity; ready_.pop_front()) {
    const RunId id = ready_.front();
    Attempt* attempt = find_claimed(id);
    if (attempt == nullptr || !session_.holds(attempt->claim.place.lease)) continue;
    attempt->running = true;
    ++running_;
    set_timer(*attempt, attempt->claim.record.policy.timeout, [this, id] {
      const Record& record = attempts_.at(id).claim.record;
      const std::string error = "the attempt timed out after " + wire::duration_text(record.policy.timeout);
      end_with(id, attempt_failed(record, error, api_.loop().wall()));
    });
    handlers_.on_run(id, attempt->claim, std::move(attempt->data));
  }
  // The remaining tasks were assigned before the leader knew of the lower capacity.
  if (!stopping_ && overdue_ == 0) return;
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
  if (attempt.overdue) --overdue_;
  api_.loop().cancel(std::exchange(attempt.timer, 0));
  reconcile_.schedule();
  if (attempt.phase != Attempt::Phase::Claimed) return advance(id, attempt.phase);
  const Record& record = attempt.claim.record;
  const WallTime now = api_.loop().wall();
  if (outcome.kind == Outcome::Kind::Done && outcome.text.size() > kMaxData) {
    outcome = {Outcome::Kind::Hopeless,
               fmt::format("the result has {} bytes, and the limit is {}", outcome.text.size(), kMaxData)};
  }
  switch (outcome.kind) {
    case Outcome::Kind::Done:
      return commit(id, std::make_shared<const Write>(completion(keys_, attempt.claim, std::move(outcome.text), now)));
    case Outcome::Kind::Hopeless: return end_with(id, failed(record, outcome.text, now));
    case Outcome::Kind::Failed: break;
  }
  // The task has not caused an interruption, so the attempt does not count.
  end_with(id, attempt.interrupted ? given_back(record) : attempt_failed(record, outcome.text, now, outcome.pause));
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
      if (error.code == Code::Refused) return abort(error);
      // A repetition is safe after an unknown outcome, because an applied write has deleted its own condition.
      if (error.code != Code::Invalid) return commit(id, write);
      // Other errors with this code, such as a wrong password, would also reject the next write.
      if (client::error_kind(error) != client::ErrorKind::RequestTooLarge) return abort(error);
      // The servers have a lower limit for requests than kMaxData.
      const std::string text = "the result cannot be stored: " + error.message;
      end_with(id, failed(found->second.claim.record, text, api_.loop().wall()));
    });
  });  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the destructor of Function frees the closure
}

// The phase never goes back, because the answer to a write and the watch can report the end in either order. The worker
// cannot kill a handler. So a handler that outlasts its claim lowers the capacity, and the leader uses other workers.
void Worker::advance(RunId id, Attempt::Phase phase) {
  const auto found = attempts_.find(id);
  if (found == attempts_.end()) return;
  Attempt& attempt = found->second;
  const Attempt::Phase before = std::exchange(attempt.phase, std::max(attempt.phase, phase));
  if (before == Attempt::Phase::Claimed && attempt.running) {
    handlers_.on_lost(id);
    set_timer(attempt, kOverdueAfter, [this, &attempt] {
      attempt.overdue = true;
      ++overdue_;
      reconcile_.schedule();
    });
  }
  if (attempt.phase != Attempt::Phase::Ended) return;
  if (before != Attempt::Phase::Ended) by_key_.erase(attempt.claim.place.key);
  if (!attempt.running) attempts_.erase(found);
  reconcile_.schedule();
}

}  // namespace witan::tasks
