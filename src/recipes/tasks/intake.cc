#include "recipes/tasks/intake.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "recipes/tasks/records.h"

namespace witan::tasks {
namespace {

// The conditions of a submission, of which the batcher reports the first that fails:
//
//   0: the task is absent | 1: the limit is unchanged | 2...: each dependency exists
//
// The limit precedes the dependencies, because a dependency can be an earlier submission that has failed on the same
// change of the limit. Both must then be sent again.
constexpr size_t kLimitCondition = 1;
// A submission waits this long for room, because the backlog learns of the end of a task only by its watch.
constexpr Duration kWaitForRoom = milliseconds(500);

}  // namespace

void read_limit(client::Api& api, const Keys& keys, Duration timeout, client::Api::Done<StoredLimit> done) {
  api.range({.key = keys.limit()}, timeout, [done = std::move(done)](Result<client::RangeResponse> response) mutable {
    if (!response) return done(std::move(response).error());
    if (response->kvs.empty()) return done(StoredLimit());
    const client::KeyValue& found = response->kvs.front();
    const Result<uint64_t> most = decode_limit(found.value);
    if (most) return done(StoredLimit{*most, found.mod_revision});
    done(Error{Code::Corrupt, fmt::format("the key {} is unreadable ({}): set the limit again, or remove it", found.key,
                                          most.error().message)});
  });
}

Intake::Intake(client::Api& api, Batcher& batcher, Keys keys, Duration timeout)
    : api_(api), batcher_(batcher), keys_(std::move(keys)), timeout_(timeout), timer_(api.loop()),
      advance_(api.loop(), [this] { advance(); }) {}

void Intake::add(std::string id, Write write, client::Api::Done<Written> done) {
  write.conditions.insert(write.conditions.begin() + kLimitCondition, Condition{.key = keys_.limit()});
  Entry entry{.id = std::move(id),
              .write = std::make_shared<Write>(std::move(write)),
              .added = api_.loop().now(),
              .done = std::move(done)};
  waiting_.emplace(++last_number_, std::move(entry));
  const bool is_unlimited = limit_cache_ == LimitCache::Valid && !backlog_;
  if (is_unlimited && waiting_.size() == 1) return send_first(Purpose::Create);
  advance_.schedule();
}

void Intake::advance() {
  if (waiting_.empty() || limit_cache_ == LimitCache::Refreshing) return;
  if (limit_cache_ == LimitCache::Stale) {
    // The writes in flight compare the same stale revision. They must return to waiting_ first, to keep the order.
    if (in_flight_ == 0) refresh_limit();
    return;
  }
  if (backlog_ && backlog_->error()) {
    limit_cache_ = LimitCache::Stale;  // The next submission starts a new backlog.
    return reject_all(*backlog_->error());
  }
  while (!waiting_.empty() && !backlog_) send_first(Purpose::Create);
  for (bool has_moved = true; has_moved && !waiting_.empty();) has_moved = advance_within_limit();
}

// With room, the entry is sent. In a full queue, the entry waits briefly, and then a probe decides between "exists
// already" and "full". Without a current count, the entry waits until its timeout.
bool Intake::advance_within_limit() {
  CHECK(backlog_ && limit_.most_unfinished);
  if (in_flight_ >= kMostInFlight) return false;
  const bool count_is_current = backlog_->is_current();
  if (count_is_current && backlog_->size() < *limit_.most_unfinished) {
    send_first(Purpose::Create);
    return true;
  }
  // A reservation may still become free, because its submission can fail or turn out to be a duplicate.
  if (reservations_ > 0) return false;
  // At least half of the timeout remains for the probe.
  const Duration longest_wait = count_is_current ? std::min(kWaitForRoom, timeout_ / 2) : timeout_;
  const Duration left = waiting_.begin()->second.added + longest_wait - api_.loop().now();
  if (left > Duration::zero()) {
    timer_.start(left, [this] { advance(); });
    return false;
  }
  if (count_is_current) {
    send_first(Purpose::Probe);
  } else {
    reject(std::move(waiting_.extract(waiting_.begin()).mapped()),
           {Code::Unavailable, "the queue has a limit, and its tasks could not be counted in time"});
  }
  return true;
}

void Intake::refresh_limit() {
  CHECK(in_flight_ == 0, "the limit and the backlog must not change under a write");
  limit_cache_ = LimitCache::Refreshing;
  const Duration left = waiting_.begin()->second.added + timeout_ - api_.loop().now();
  read_limit(api_, keys_, left, guard_.wrap([this](const Result<StoredLimit>& limit) {
    if (!limit) {
      limit_cache_ = LimitCache::Stale;
      const Error& error = limit.error();
      // Unknown would tell the caller that the task may exist, but only a read has failed.
      return reject_all({error.code == Code::Unknown ? Code::Unavailable : error.code, error.message});
    }
    limit_cache_ = LimitCache::Valid;
    limit_ = *limit;
    if (!limit_.most_unfinished || (backlog_ && backlog_->error())) backlog_.reset();
    if (limit_.most_unfinished && !backlog_) backlog_.emplace(api_, keys_, [this] { advance_.schedule(); });
    advance();
  }));
}

void Intake::send_first(Purpose purpose) {
  CHECK(!waiting_.empty());
  const uint64_t number = waiting_.begin()->first;
  Entry entry = std::move(waiting_.extract(waiting_.begin()).mapped());
  std::vector<Condition>& conditions = entry.write->conditions;
  conditions[kLimitCondition].revision = limit_.modified;
  std::shared_ptr<const Write> write = entry.write;
  if (purpose == Purpose::Probe) {
    write = std::make_shared<const Write>(Write{.conditions = {conditions[0], conditions[kLimitCondition]}});
  } else if (backlog_) {
    entry.has_reservation = backlog_->expect(entry.id);
  }
  ++in_flight_;
  if (entry.has_reservation) ++reservations_;
  const Instant deadline = entry.added + timeout_;
  batcher_.add(std::move(write), deadline,
               [this, number, purpose, entry = std::move(entry)](Result<Written> written) mutable {
                 on_written(number, std::move(entry), purpose, std::move(written));
               });
}

void Intake::on_written(uint64_t number, Entry entry, Purpose purpose, Result<Written> written) {
  CHECK(in_flight_ > 0 && reservations_ <= in_flight_);
  --in_flight_;
  advance_.schedule();
  if (entry.has_reservation) {
    entry.has_reservation = false;
    --reservations_;
    // A created task stays counted, because the watch may not have shown the task yet.
    if (!written || written->refused_by) backlog_->withdraw(entry.id);
  }
  if (!written) return reject(std::move(entry), std::move(written).error());
  if (purpose == Purpose::Create && written->repeated) entry.repeated = true;
  if (written->refused_by == kLimitCondition) {
    limit_cache_ = LimitCache::Stale;
    waiting_.emplace(number, std::move(entry));
    return;
  }
  // The probe has confirmed that the task is new and that the limit still applies.
  if (purpose == Purpose::Probe && !written->refused_by) {
    return reject(std::move(entry),
                  {Code::Exhausted,
                   fmt::format("{} of {} unfinished tasks: submit the task later, add workers, or raise the limit",
                               kQueueIsFull, *limit_.most_unfinished)});
  }
  // Converts the index back to the caller's list, which lacks the condition on the limit.
  if (written->refused_by > kLimitCondition) --*written->refused_by;
  entry.done(Written{.refused_by = written->refused_by, .repeated = entry.repeated});
}

void Intake::reject(Entry entry, Error error) {
  if (entry.repeated) error.code = Code::Unknown;
  entry.done(std::move(error));
}

void Intake::reject_all(const Error& error) {
  for (auto& [number, entry] : std::exchange(waiting_, {})) reject(std::move(entry), error);
}

}  // namespace witan::tasks
