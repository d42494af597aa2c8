#include "recipes/tasks/producer.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "recipes/tasks/quota.h"

namespace witan::tasks {
namespace {

Result<Record> record_of(const std::string& id, const client::KeyValue* found) {
  if (found == nullptr) {
    return fail(Code::NotFound, fmt::format("the task {} was never submitted, or its retention has ended", id));
  }
  Result<Record> record = decode_record(found->value);
  if (record) return record;
  return fail(Code::Corrupt,
              fmt::format("the key {} is unreadable ({}): delete it", found->key, record.error().message));
}

const client::KeyValue* first_of(const client::RangeResponse* range) {
  return range == nullptr || range->kvs.empty() ? nullptr : &range->kvs.front();
}

// Code::Unknown means that a request may have changed something, which a read never does.
Error read_error(Error error) {
  if (error.code == Code::Unknown) error.code = Code::Unavailable;
  return error;
}

// For a write that was sent twice and then failed a condition: its first copy may have committed.
Error lost_answer() { return {Code::Unknown, "the answer of the server was lost, and the key has changed since"}; }

// Copies what leaders have noted in a schedule to the schedule that replaces it. `next.last` is the present time.
void keep_progress(const std::string& name, const ScheduleRecord& old, ScheduleRecord& next) {
  // The same timetable keeps its missed ticks. A new timetable starts now, but never before a tick that was made.
  next.last = old.timetable == next.timetable ? old.last : std::max(old.last, next.last);
  // The leader's error concerns the time zone.
  next.error = old.timetable.zone_name() == next.timetable.zone_name() ? old.error : "";
  if (next.overlap == Overlap::Skip) {
    // Only a schedule that skips overlapping ticks stores its last task. For another one, the id follows from the time.
    next.last_task = old.overlap == Overlap::Skip ? old.last_task : tick_id(name, old.last);
  }
}

}  // namespace

Result<> check(const Submission& task) {
  TRY(check_name("the id of a task", task.id, kMaxId));
  return check(Record{.policy = task.policy, .after = task.after, .data_size = task.data.size(), .delay = task.delay});
}

void read_task(client::Api& api, const Keys& keys, const std::string& id, Duration timeout,
               client::Api::Done<Stored> done) {
  // One transaction, so that the three keys are of the same revision.
  client::TxnRequest request;
  for (const std::string& key : {keys.task(id), keys.data(id), keys.result(id)}) {
    request.success.push_back({client::RangeRequest{.key = key}});
  }
  api.txn(request, timeout, [id, done = std::move(done)](const Result<client::TxnResponse>& response) mutable {
    if (!response) return done(read_error(response.error()));
    Result<Record> record = record_of(id, first_of(response->range(0)));
    if (!record) return done(std::move(record).error());
    // A key can be left from an earlier task with this id, if an operator has deleted only its record.
    const auto value = [&](size_t index, size_t size) {
      const client::KeyValue* found = first_of(response->range(index));
      return found != nullptr && size != 0 ? found->value : std::string();
    };
    done(Stored{*record, value(1, record->data_size), value(2, record->result_size), response->header.revision});
  });
}

Producer::Producer(client::Api& api, Keys keys, Duration timeout)
    : api_(api), keys_(std::move(keys)), timeout_(timeout), batcher_(api), reserve_batcher_(api),
      intake_(api, batcher_, keys_, timeout) {
  // These writes only take work away, which an administrator must be able to do at a full quota and after a restore.
  reserve_batcher_.use_reserve();
  reserve_batcher_.pass_hold();
}

void Producer::require_dependencies(Write& write, const std::vector<std::string>& after) const {
  for (const std::string& id : after) {
    write.require(keys_.task(id), Condition::Kind::Exists);
    write.pins.push_back(keys_.pin(id));
  }
}

Error Producer::missing_dependency(const std::string& key) const {
  return {Code::NotFound, fmt::format("the dependency {} was never submitted, or its retention has ended: submit a "
                                      "task after the tasks that it waits for",
                                      keys_.parse(key).id)};
}

// The same id with other data is another task, which must not be dropped in silence.
void Producer::compare_with_stored(const std::string& id, size_t data_hash, Done<bool> done) {
  read_task(api_, keys_, id, timeout_, [id, data_hash, done = std::move(done)](const Result<Stored>& stored) mutable {
    if (!stored && stored.error().code == Code::NotFound) {
      return done(
          fail(Code::Unavailable, fmt::format("the task {} was deleted during this submission: repeat it", id)));
    }
    if (!stored) return done(stored.error());
    if (std::hash<std::string>()(stored->data) == data_hash) return done(true);
    done(fail(Code::Exists, fmt::format("the queue has a task {} with other data: choose another id", id)));
  });
}

void Producer::submit(Submission task, Done<bool> done) {
  if (Result<> valid = check(task); !valid) return done(std::move(valid).error());
  std::ranges::sort(task.policy.tags);
  const Record record{.policy = std::move(task.policy),
                      .after = std::move(task.after),
                      .sequence = sequence_++,
                      .data_size = task.data.size(),
                      .not_before = task.delay > milliseconds(0) ? api_.loop().wall() + task.delay : WallTime(),
                      .delay = task.delay};
  const size_t data_hash = std::hash<std::string>()(task.data);
  Write write;
  write.require(keys_.task(task.id), Condition::Kind::ModifiedAt, 0).put(keys_.task(task.id), encode(record));
  if (!task.data.empty()) write.put(keys_.data(task.id), std::move(task.data));
  require_dependencies(write, record.after);
  intake_.add(
      task.id, std::move(write),
      [this, id = task.id, data_hash, after = record.after, done = std::move(done)](Result<Written> written) mutable {
        if (!written) return done(with_quota_advice(std::move(written).error()));
        // Condition 0 is that the task is absent, and condition i + 1 that after[i] exists.
        if (!written->refused_by) return done(false);
        if (written->refused_by == 0U) return compare_with_stored(id, data_hash, std::move(done));
        if (written->repeated) return done(lost_answer());
        done(missing_dependency(keys_.task(after[*written->refused_by - 1])));
      });
}

void Producer::cancel(const std::string& id, Done<void> done) {
  const auto decide = [this, id](const client::KeyValue* found) -> Result<Write> {
    const Record record = TRY(record_of(id, found));
    Write write;
    if (record.state == State::Cancelled) return write;
    if (has_ended(record.state)) {
      return fail(Code::Refused, fmt::format("the task {} has ended already ({})", id, state_name(record.state)));
    }
    write.put(found->key, encode(ended(record, State::Cancelled, api_.loop().wall())));
    // The worker watches its assignments, so the deletion stops the handler.
    if (record.state == State::Running) write.erase(keys_.assignment(record.worker, id));
    return write;
  };
  update(reserve_batcher_, keys_.task(id), decide, std::move(done));
}

void Producer::retry(const std::string& id, Done<void> done) {
  const auto decide = [this, id](const client::KeyValue* found) -> Result<Write> {
    Record record = TRY(record_of(id, found));
    if (record.state != State::Failed && record.state != State::Cancelled) {
      return fail(Code::Refused, fmt::format("the task {} is {}, and only failed and cancelled tasks can be retried",
                                             id, state_name(record.state)));
    }
    // The dependencies of a task that has started were done, and their retention may have ended.
    if (!record.worker_name.empty()) record.after.clear();
    record.state = State::Waiting;
    ++record.generation;
    record.attempts = 0;
    record.not_before = record.started = record.ended = {};
    record.failures.clear();
    record.delay = {};
    record.error.clear();
    Write write;
    write.put(found->key, encode(record));
    require_dependencies(write, record.after);
    return write;
  };
  update(batcher_, keys_.task(id), decide, std::move(done));
}

void Producer::schedule(const std::string& name, ScheduleRecord record, Done<void> done) {
  if (Result<> valid = check_name("the name of a schedule", name, kMaxName); !valid) return done(std::move(valid));
  if (Result<> valid = check(record); !valid) return done(std::move(valid));
  // Sorted, so that the order of the tags makes no difference between two records.
  std::ranges::sort(record.policy.tags);
  auto decide = [this, name, record = std::move(record)](const client::KeyValue* found) mutable -> Result<Write> {
    const Result<ScheduleRecord> old = decode_schedule(found != nullptr ? found->value : "");
    record.last = api_.loop().wall();
    if (old) keep_progress(name, *old, record);
    if (old && old->timetable == record.timetable) {
      record.next = old->next;
    } else if (!record.timetable.expression().empty() && record.timetable.zone_name().empty()) {
      record.next = record.timetable.next(record.last);
    }
    Write write;
    if (!old || *old != record) write.put(keys_.schedule(name), encode(record));
    return write;
  };
  update(batcher_, keys_.schedule(name), std::move(decide), std::move(done));
}

void Producer::unschedule(const std::string& name, Done<void> done) {
  const auto decide = [name](const client::KeyValue* found) -> Result<Write> {
    if (found == nullptr) return fail(Code::NotFound, fmt::format("the queue has no schedule {}", name));
    return Write().erase(found->key);
  };
  update(reserve_batcher_, keys_.schedule(name), decide, std::move(done));
}

void Producer::set_limit(std::optional<uint64_t> most_unfinished, Done<void> done) {
  const auto decide = [this, most_unfinished](const client::KeyValue* found) -> Result<Write> {
    Write write;
    if (most_unfinished) {
      const std::string value = encode_limit(*most_unfinished);
      if (found == nullptr || found->value != value) write.put(keys_.limit(), value);
    } else if (found != nullptr) {
      write.erase(found->key);
    }
    return write;
  };
  update(reserve_batcher_, keys_.limit(), decide, std::move(done));
}

void Producer::purge(State state, Done<size_t> done) {
  if (state == State::Running) {
    return done(Error{Code::Invalid, "running tasks cannot be purged: cancel them first"});
  }
  const uint64_t number = ++last_purge_;
  purges_.try_emplace(number, api_, keys_, state, timeout_,
                      [this, number, done = std::move(done)](Result<size_t> deleted) mutable {
                        purges_.erase(number);
                        done(std::move(deleted));
                      });
}

void Producer::update(Batcher& batcher, std::string key, Function<Result<Write>(const client::KeyValue*)> decide,
                      Done<void> done) {
  read({&batcher, std::move(key), std::move(decide), api_.loop().now() + timeout_, std::move(done)});
}

void Producer::read(Update update) {
  const client::RangeRequest request{.key = update.key};
  const Duration timeout = update.deadline - api_.loop().now();
  api_.range(request, timeout,
             guard_.wrap([this, update = std::move(update)](const Result<client::RangeResponse>& response) mutable {
               if (!response) return update.done(read_error(response.error()));
               write(std::move(update), first_of(&*response));
             }));
}

void Producer::write(Update update, const client::KeyValue* found) {
  Result<Write> decided = update.decide(found);
  if (!decided) return update.done(std::move(decided).error());
  if (decided->changes.empty()) return update.done({});
  decided->require(update.key, Condition::Kind::ModifiedAt, found != nullptr ? found->mod_revision : 0);
  const Instant deadline = update.deadline;
  Batcher& batcher = *update.batcher;
  auto next = [this, conditions = decided->conditions, update = std::move(update)](Result<Written> written) mutable {
    if (!written) return update.done(with_quota_advice(std::move(written).error()));
    if (!written->refused_by) return update.done({});
    if (written->repeated) return update.done(lost_answer());
    const Condition& failed_condition = conditions[*written->refused_by];
    if (failed_condition.kind == Condition::Kind::Exists) return update.done(missing_dependency(failed_condition.key));
    read(std::move(update));
  };
  batcher.add(*std::move(decided), deadline, std::move(next));
}

}  // namespace witan::tasks
