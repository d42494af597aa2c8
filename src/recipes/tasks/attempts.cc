#include "recipes/tasks/attempts.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "foundation/base/check.h"
#include "foundation/wire/json.h"
#include "recipes/tasks/quota.h"

namespace witan::tasks {
namespace {

constexpr Duration kWorkerReadTimeout = seconds(5);
constexpr size_t kKeysOfDataRead = 128;  // the limit of servers for the operations of a transaction
// A handler that hangs delays its schedule this long at most, because the handler may never return.
constexpr Duration kLongestExclusion = std::chrono::hours(1);
// The time in which a program turns a signal into stop(), also on a busy machine. See take_deferral().
constexpr Duration kDeferral = milliseconds(250);
constexpr Duration kCostOfDeferral = 10 * kDeferral;
constexpr Duration kCreditOfDeferrals = 4 * kCostOfDeferral;

Error hang_error(const Claim& claim) {
  return {Code::Timeout,
          fmt::format("the handler of the task {} hangs beyond its timeout of {}, and keeps a thread until the process "
                      "ends: give its blocking calls a time limit",
                      claim.id, wire::duration_text(claim.record.policy.timeout))};
}

}  // namespace

Attempts::Attempts(WorkerContext& context, Handlers handlers)
    : context_(context), loop_(context.api.loop()), handlers_(std::move(handlers)),
      assignments_(context.follow(context.keys.assignments(context.name),
                                  [this](const client::TableChange& change) { on_assignment(change); })) {
  assignments_.on_refusal([this](const Error& error) { context_.on_error(error); });
}

Attempts::~Attempts() {
  for (const auto& [id, attempt] : attempts_) loop_.cancel(attempt.timer);
}

// ---- The start of attempts ----------------------------------------------------------------------

void Attempts::on_assignment(const client::TableChange& change) {
  const std::string key(change.item.key());
  const Revision token = change.item.create_revision();
  if (const auto known = by_key_.find(key); known != by_key_.end()) {
    // The sweep and the watch can deliver the same assignment, or one of them an earlier assignment.
    const Revision own = attempts_.at(known->second).claim.place.create_revision;
    if ((change.deleted ? change.item.mod_revision() : token) <= own) return;
    advance(known->second, Attempt::Phase::Ended);
  }
  const ParsedKey parsed = context_.keys.parse(key);
  const LeaseId lease = lease_of(parsed.worker).value_or(0);
  // The leader writes an assignment only once, so a later version comes from detach(). An assignment for an earlier
  // lease belongs to a registration that has ended.
  if (change.deleted || change.item.version() != 1 || !context_.session.holds(lease)) return;
  Result<Record> record = decode_record(change.item.value());
  if (!record) return;
  const RunId id = ++last_id_;
  (record->data_size == 0 ? ready_ : unread_).push_back(id);
  by_key_.emplace(key, id);
  attempts_.emplace(id, Attempt{.claim = {.id = std::string(parsed.id),
                                          .record = *std::move(record),
                                          .place = {.key = key, .lease = lease, .create_revision = token}}});
}

void Attempts::proceed() {
  start_handlers();
  read_data();
}

// The data has its own key, so that the leader does not hold the data of the backlog. One read serves many short tasks.
void Attempts::read_data() {
  if (reading_) return;
  client::TxnRequest request;
  std::vector<RunId> ids;
  for (size_t bytes = 0; !unread_.empty() && ids.size() < kKeysOfDataRead && bytes < kMaxData; unread_.pop_front()) {
    const Attempt* attempt = find_claimed(unread_.front());
    if (attempt == nullptr) continue;
    bytes += attempt->claim.record.data_size;
    ids.push_back(unread_.front());
    request.success.push_back({client::RangeRequest{.key = context_.keys.data(attempt->claim.id)}});
  }
  if (ids.empty()) return;
  reading_ = true;
  context_.api.txn(request, kWorkerReadTimeout,
                   context_.guard.wrap([this, ids = std::move(ids)](const auto& response) { on_data(ids, response); }));
}

void Attempts::on_data(const std::vector<RunId>& ids, const Result<client::TxnResponse>& response) {
  context_.reconcile.schedule();
  if (!response) {
    unread_.insert(unread_.begin(), ids.begin(), ids.end());
    context_.on_error(response.error());
    return context_.later([this] {
      reading_ = false;
      context_.reconcile.schedule();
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
      const std::string error = fmt::format("the key {} was deleted or changed", context_.keys.data(claim.id));
      end_with(ids[i], failed(claim.record, error, loop_.wall()));
      continue;
    }
    attempt->data = data->value;
    ready_.push_back(ids[i]);
  }
}

void Attempts::start_handlers() {
  for (; !ready_.empty() && !stopping_ && running_ - stuck_ < slots(); ready_.pop_front()) {
    const RunId id = ready_.front();
    Attempt* attempt = find_claimed(id);
    if (attempt == nullptr || !context_.session.holds(attempt->claim.place.lease)) continue;
    attempt->running = true;
    ++running_;
    attempt->started = loop_.now();
    set_timer(*attempt, attempt->claim.record.policy.timeout, [this, id] { time_out(id); });
    handlers_.on_run(id, attempt->claim, std::move(attempt->data));
  }
  // The remaining tasks were assigned before the leader knew of the lower capacity.
  if (!stopping_ && slots() == context_.options.record.capacity) return;
  for (const RunId id : std::exchange(ready_, {})) release(id);
  if (!stopping_) return;
  for (const RunId id : std::exchange(unread_, {})) release(id);
}

Attempts::Attempt* Attempts::find_claimed(RunId id) {
  const auto found = attempts_.find(id);
  return found != attempts_.end() && found->second.phase == Attempt::Phase::Claimed ? &found->second : nullptr;
}

void Attempts::set_timer(Attempt& attempt, Duration delay, Task task) {
  loop_.cancel(attempt.timer);
  attempt.timer = loop_.call_at(loop_.now() + delay, std::move(task));
}

// ---- The end of attempts ------------------------------------------------------------------------

void Attempts::finish(RunId id, Outcome outcome) {
  Attempt& attempt = attempts_.at(id);
  CHECK(attempt.running, "a handler has returned twice");
  attempt.running = false;
  --running_;
  if (attempt.stuck) --stuck_;
  loop_.cancel(std::exchange(attempt.timer, 0));
  context_.reconcile.schedule();
  if (attempt.phase == Attempt::Phase::Deferred) return end_deferred(id);
  // The phase stays. advance() forgets the attempt if its claim has ended already.
  if (attempt.phase > Attempt::Phase::Lost) return advance(id, attempt.phase);
  const Record& record = attempt.claim.record;
  // The clock decides, because the handler can notice the deadline before the session's timer runs.
  const bool is_lost = !context_.session.holds(attempt.claim.place.lease);
  const bool is_late = loop_.now() - attempt.started > record.policy.timeout;
  if (is_lost && (!outcome.ignores_loss || is_late)) return advance(id, Attempt::Phase::Ended);
  const WallTime now = loop_.wall();
  if (outcome.kind == Outcome::Kind::Done && outcome.text.size() > kMaxData) {
    outcome = {Outcome::Kind::Hopeless,
               fmt::format("the result has {} bytes, and the limit is {}", outcome.text.size(), kMaxData)};
  }
  switch (outcome.kind) {
    case Outcome::Kind::Done:
      attempt.has_result = true;
      return commit(
          id, std::make_shared<const Write>(completion(context_.keys, attempt.claim, std::move(outcome.text), now)));
    case Outcome::Kind::Hopeless: return fail_with(id, failed(record, outcome.text, now));
    case Outcome::Kind::Failed: break;
  }
  // The task has not caused a stop, so the attempt does not count. During the grace, the signal of the stop may have
  // ended a child process of the handler. Only a handler that asks for a pause has certainly failed by itself.
  if (attempt.interrupted || (stopping_ && !outcome.pause)) return end_with(id, given_back(record));
  const bool is_deferred = outcome.may_precede_stop && take_deferral();
  if (!is_deferred) return fail_with(id, attempt_failed(record, outcome.text, now, outcome.pause));

  // 1. A supervisor signals all processes. 2. A child process ends, and its handler fails. 3. stop() is called.
  // Test: TaskQueueTest.FailureJustBeforeOrDuringAStopSpendsNoAttempt
  attempt.error = std::move(outcome.text);
  advance(id, Attempt::Phase::Deferred);
  set_timer(attempt, kDeferral,
            [this, id] { stopping_ ? end_with(id, given_back(attempts_.at(id).claim.record)) : end_deferred(id); });
}

// A deferred failure keeps its slot. This token bucket limits the deferrals to a tenth of the time of all slots, so
// that a backlog of failing tasks is not slowed down. Each slot can have four deferrals in a row.
bool Attempts::take_deferral() {
  const Instant now = loop_.now();
  const Instant paid = std::max(deferrals_paid_, now) + kCostOfDeferral / context_.options.record.capacity;
  if (paid > now + kCreditOfDeferrals) return false;
  deferrals_paid_ = paid;
  return true;
}

// An exclusive task stays assigned, so that neither its retry nor the next tick runs beside the handler.
void Attempts::time_out(RunId id) {
  Attempt& attempt = attempts_.at(id);
  attempt.error = "the attempt timed out after " + wire::duration_text(attempt.claim.record.policy.timeout);
  advance(id, Attempt::Phase::Deferred);
  if (!attempt.claim.record.exclusive && !attempt.is_awaited) end_deferred(id);
}

void Attempts::await_return(RunId id) {
  if (Attempt* attempt = find_claimed(id)) attempt->is_awaited = true;
}

void Attempts::end_deferred(RunId id) {
  const Attempt& attempt = attempts_.at(id);
  CHECK(attempt.phase == Attempt::Phase::Deferred);
  fail_with(id, attempt_failed(attempt.claim.record, attempt.error, loop_.wall()));
}

void Attempts::release(RunId id) {
  if (const Attempt* attempt = find_claimed(id)) end_with(id, given_back(attempt->claim.record));
}

void Attempts::fail_with(RunId id, const Record& record) {
  const Claim& claim = attempts_.at(id).claim;
  context_.session.api().troubles().report(
      {Code::Unknown, fmt::format("attempt {} of the task {} has failed: {}", record.attempts, claim.id, record.error),
       Error::Kind::Handler});
  end_with(id, record);
}

void Attempts::end_with(RunId id, const Record& record) {
  commit(id, std::make_shared<const Write>(replacement(context_.keys, attempts_.at(id).claim, record)));
}

// An earlier copy of the write may have stored the result, so the report is not certain.
void Attempts::report_dropped_result(RunId id) {
  const auto found = attempts_.find(id);
  if (found == attempts_.end() || !found->second.has_result) return;
  const Claim& claim = found->second.claim;
  if (context_.session.holds(claim.place.lease)) return;
  context_.api.troubles().report(
      {Code::Refused, fmt::format("the result of the task {} may be lost, because the cluster "
                                  "has ended the worker's lease before it got the result",
                                  claim.id)});
}

// A failed condition also ends the claim, because somebody else has changed the record or deleted the assignment.
void Attempts::commit(RunId id, const std::shared_ptr<const Write>& write) {
  advance(id, Attempt::Phase::Ending);
  context_.batcher.add(write, Instant::never(), [this, id, write](const Result<Written>& written) {
    full_quota_.reset();
    if (written) {
      context_.backoff.reset();
      if (written->refused_by) report_dropped_result(id);
      return advance(id, Attempt::Phase::Ended);
    }
    if (is_full_quota(written.error())) {
      full_quota_ = with_quota_advice(written.error());
      context_.api.troubles().on_refusal(*full_quota_);
    }
    context_.later([this, id, write, error = written.error()] {
      const auto found = attempts_.find(id);
      if (found == attempts_.end() || found->second.phase == Attempt::Phase::Ended) return;
      if (error.code == Code::Invalid && client::error_kind(error) == client::ErrorKind::RequestTooLarge) {
        // The servers have a lower limit for requests than kMaxData.
        const std::string text = "the result cannot be stored: " + error.message;
        return end_with(id, failed(found->second.claim.record, text, loop_.wall()));
      }
      const bool is_rejected = error.code == Code::Refused || error.code == Code::Invalid;
      if (is_rejected) context_.on_error(error);
      // A repetition is safe after an unknown outcome, because an applied write has deleted its own condition.
      if (!is_rejected || context_.waits_after(error)) commit(id, write);
    });
  });  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the destructor of Function frees the closure
}

// The phase never goes back, because the answer to a write and the watch can report the end in either order. The worker
// cannot kill a handler. So a handler that outlasts its claim takes a spare, or else lowers the capacity.
void Attempts::advance(RunId id, Attempt::Phase phase) {
  const auto found = attempts_.find(id);
  if (found == attempts_.end()) return;
  Attempt& attempt = found->second;
  const Attempt::Phase before = std::exchange(attempt.phase, std::max(attempt.phase, phase));
  if (before == Attempt::Phase::Claimed && attempt.running) {
    handlers_.on_lost(id);
    set_timer(attempt, kStuckAfter, [this, &attempt] {
      attempt.stuck = true;
      ++stuck_;
      if (stuck_ == 1) handlers_.on_stuck();
      context_.reconcile.schedule();
    });
  }
  if (attempt.phase != Attempt::Phase::Ended) return;
  if (before != Attempt::Phase::Ended) by_key_.erase(attempt.claim.place.key);
  context_.reconcile.schedule();
  if (attempt.running) return;
  loop_.cancel(attempt.timer);
  attempts_.erase(found);
}

// ---- All attempts at once -----------------------------------------------------------------------

// Test: TaskQueueTest.ResultOfAnOutageIsStoredAfterwards
void Attempts::lose_all() {
  std::vector<RunId> claims;
  claims.reserve(by_key_.size());
  for (const auto& [key, id] : by_key_) claims.push_back(id);
  for (const RunId id : claims) {
    const Attempt& attempt = attempts_.at(id);
    if (attempt.phase == Attempt::Phase::Deferred)
      advance(id, Attempt::Phase::Ended);
    else if (attempt.running)
      advance(id, Attempt::Phase::Lost);
    else
      release(id);
  }
}

bool Attempts::has_outcomes_for(LeaseId lease, bool with_handlers) const {
  return std::ranges::any_of(by_key_, [&](const auto& claim) {
    const Attempt& attempt = attempts_.at(claim.second);
    return attempt.claim.place.lease == lease && (with_handlers || attempt.phase != Attempt::Phase::Lost);
  });
}

void Attempts::drop_all() {
  while (!by_key_.empty()) advance(by_key_.begin()->second, Attempt::Phase::Ended);
}

// 1. A supervisor asks the worker to stop, and kills the process before the handlers have returned.
// 2. The end of the lease deletes the registration, but not these assignments.
// 3. The leader, which may start only later, finds assignments without a lease and gives their tasks back.
// The write keeps the create revision, which is the fencing token. If the write fails, a kill counts as a crash.
// Test: TaskQueueTest.WorkerThatIsKilledDuringItsStopSpendsNoAttempt
void Attempts::detach() {
  for (const auto& [key, id] : by_key_) {
    const Attempt* attempt = find_claimed(id);
    if (attempt == nullptr || !attempt->running) continue;
    Write write;
    write.require(key, Condition::Kind::CreatedAt, attempt->claim.place.create_revision)
        .put(key, encode(attempt->claim.record));
    context_.batcher.add(std::move(write), Instant::never(), [](const Result<Written>&) {});
  }
}

void Attempts::interrupt() {
  for (auto& [id, attempt] : attempts_) {
    attempt.interrupted = true;
    if (attempt.running) handlers_.on_interrupt(id);
  }
}

void Attempts::abandon() {
  for (const auto& [id, attempt] : attempts_) {
    if (!attempt.running) continue;
    if (attempt.phase == Attempt::Phase::Lost) advance(id, Attempt::Phase::Ended);
    attempt.phase == Attempt::Phase::Deferred ? end_deferred(id) : release(id);
  }
}

// ---- Stuck handlers -----------------------------------------------------------------------------

int64_t Attempts::slots() const {
  return context_.options.record.capacity - std::max<int64_t>(stuck_ - context_.options.spares, 0);
}

int64_t Attempts::capacity() const {
  if (stuck_ == 0) return slots();
  // The leader subtracts the tasks that are still assigned, so their stuck handlers would count twice.
  const int64_t assigned = std::ranges::count_if(attempts_, [](const auto& entry) {
    return entry.second.stuck && entry.second.phase == Attempt::Phase::Deferred;
  });
  return std::min(slots() + assigned, kMaxCapacity);
}

Attempts::Hangs Attempts::review_hangs() {
  Hangs hangs;
  for (auto& [id, attempt] : attempts_) {
    const Duration age = attempt.running ? loop_.now() - attempt.started : Duration::zero();
    const Duration excess = age - attempt.claim.record.policy.timeout;
    if (excess >= kLongestExclusion && attempt.phase == Attempt::Phase::Deferred) end_deferred(id);
    if (excess < kHangsAfter || attempt.phase == Attempt::Phase::Ending) hangs.has_other_work = true;
    if (excess < kHangsAfter) {
      hangs.oldest_other = std::max(hangs.oldest_other, age);
      continue;
    }
    hangs.longest = std::max(hangs.longest, excess);
    hangs.error = hang_error(attempt.claim);
    if (!attempt.is_reported) context_.api.troubles().report(*hangs.error);
    attempt.is_reported = true;
  }
  return hangs;
}

}  // namespace witan::tasks
