#include "client/connection/queue.h"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "client/connection/backoff.h"
#include "client/connection/busy.h"
#include "client/connection/error_kind.h"
#include "client/connection/synchronization/queue_rule.h"
#include "foundation/env/loop.h"

namespace witan::client {
namespace {

constexpr Duration kRequestTimeout = seconds(5);
// Long enough for an operator who replaces a role, because the end of the lease also ends the session's other locks.
constexpr Duration kLongestDenial = seconds(10);
constexpr char kClosed[] = "the session was closed";

Error misfit() { return {Code::Corrupt, "the server's response does not fit the transaction"}; }

// The rule of locks and elections.
QueueRule first_place(const std::string& name) {
  const auto judge = [name](const KeyValue&, std::span<const KeyValue> ahead) -> Result<Verdict> {
    if (ahead.empty()) return Granted{};
    if (ahead.front().lease == 0) return leaseless_key(name, ahead.front());
    return until_deleted(ahead.front().key);
  };
  return {.family = {.name = name},
          .stem = name + "/",
          .rivals = name + "/",
          .obstacle = "another session holds " + name,
          .judge = judge};
}

}  // namespace

// One attempt to get a place, from enter() until its key is deleted. Each step sends one request or waits. A new step
// disables the callbacks of the previous step.
//
//   start -> put -> hold                             uncontended
//                -> wait -> look -> hold             contended; look() may lead to wait() again
//                -> write -> look                    the rule asks for a transaction
//                -> resolve -> look, or put again    the outcome of put() was lost
//   leave -> remove -> finish                        from any state
class Queue::Attempt {
 public:
  Attempt(Queue& queue, Line line, QueueRule rule, std::string value, Function<void(Result<Place>)> done)
      : queue_(queue), ticket_(++queue.last_ticket_), line_(std::move(line)), rule_(std::move(rule)),
        value_(std::move(value)), done_(std::move(done)) {}
  ~Attempt() {
    loop().cancel(limit_timer_);
    loop().cancel(timer_);
  }
  Attempt(const Attempt&) = delete;
  Attempt& operator=(const Attempt&) = delete;

  Ticket ticket() const { return ticket_; }
  const Line& line() const { return line_; }
  bool leaving() const { return leaving_; }
  const std::string& key() const { return key_; }
  LeaseId lease() const { return lease_; }
  Revision revision() const { return revision_; }
  std::vector<Function<void()>> take_left() { return std::move(left_); }

  // `first`: all other attempts in the line have been released.
  void set_limit(Instant limit, bool first) {
    const Instant now = loop().now();
    patient_ = limit > now;
    if (limit == Instant::never()) return;
    if (!patient_ && first) limit = now + kRequestTimeout;
    limit_timer_ = loop().call_at(limit, [this] { time_out(); });
  }

  void set_life(Life life) { life_ = life; }

  // Turns an attempt that has not started into a cleanup, which deletes the key of an earlier attempt.
  void only_remove() { leaving_ = true; }

  // Called when the attempt becomes the first attempt of its line, and again after the loss of the lease.
  void start() {
    begin_step();
    active_ = true;
    denied_since_.reset();
    created_ = 0;
    unresolved_ = false;
    lease_ = session().lease();
    if (lease_ == 0) return;  // on_granted() starts the attempt
    key_ = fmt::format("{}{:x}", line_.first, lease_);
    if (line_.second != 0) key_ += fmt::format("-{}", line_.second);
    queue_.stop_sweep(key_);
    if (leaving_) {
      resolve();
    } else {
      put();
    }
  }

  void on_granted() {
    refusal_.reset();
    if (active_ && lease_ == 0) start();
  }

  // The session gets no lease, and keeps asking.
  void on_refused(const Error& error) {
    if (leaving_ || !waits_after(error, life_)) return abandon(error);
    refusal_ = error;
  }

  void on_lost(LeaseId lease) {
    if (lease != lease_) return;
    if (holding_ || leaving_) return finish();
    planted(Bug::WaiterLostWithLease) ? begin_step() : start();
  }

  // Fails the attempt. Destroys the attempt, unless its key must be deleted first.
  void fail(Error error) {
    auto done = std::move(done_);
    leave({});
    if (done) done(std::unexpected(std::move(error)));
  }

  // Fails and destroys the attempt. The key is deleted when the lease ends.
  void abandon(Error error) {
    auto done = std::move(done_);
    finish();
    if (done) done(std::unexpected(std::move(error)));
  }

  // Cancels the attempt. Destroys the attempt, unless its key must be deleted first.
  void leave(Function<void()> left) {
    if (left) left_.push_back(std::move(left));
    if (std::exchange(leaving_, true)) return;
    release_ = api().releases().begin();
    done_ = nullptr;
    loop().cancel(std::exchange(limit_timer_, 0));
    if (unresolved_) return;  // the answer to put() or resolve() shows whether there is a key
    if (created_ == 0) return finish();
    remove();
  }

 private:
  Session& session() const { return queue_.session_; }
  Api& api() const { return session().api(); }
  env::Loop& loop() const { return api().loop(); }
  void finish() { queue_.finish(ticket_); }  // destroys this object

  // The obstacle is a key that the attempt watches, or an earlier attempt of the same session.
  void time_out() {
    if (refusal_) return fail(*refusal_);
    const Attempt& first = *queue_.attempts_.at(queue_.lines_.at(line_).front());
    fail(wait_ended(session(), rule_.obstacle, first.watch_ != nullptr || (first.holding_ && !first.leaving_)));
  }

  void begin_step() {
    ++step_;
    loop().cancel(std::exchange(timer_, 0));
    watch_.reset();
  }
  // Wraps a callback, so that the callback does nothing after another step has started.
  template <class Next>
  auto then(Next next) {
    begin_step();
    return guard_.wrap([this, step = step_, next = std::move(next)](auto&& result) mutable {
      if (step == step_) next(result);
    });
  }
  void repeat(void (Attempt::*step)()) {
    begin_step();
    timer_ = loop().call_at(loop().now() + api().pause(backoff_), [this, step] {
      timer_ = 0;
      (this->*step)();
    });
  }

  // Whether the error is no decision of a server about this attempt. NotFound: the lease has ended.
  static bool is_undecided(const Error& error) {
    return error.code == Code::Unavailable || error.code == Code::Unknown || error.code == Code::NotFound;
  }
  bool waits_after(const Error& error, Life life) const {
    return is_undecided(error) || (patient_ && api().resumption().waits(error, life));
  }
  void repeat_or_fail(void (Attempt::*step)(), const Error& error, Life life) {
    if (!waits_after(error, life)) return fail(error);
    refusal_ = is_undecided(error) ? std::nullopt : std::optional(error);
    repeat(step);
    limit_denial(error);
  }

  // A key that the attempt may neither use nor delete would block the queue for as long as the program runs.
  void limit_denial(const Error& error) {
    const bool may_have_key = created_ != 0 || unresolved_;
    if (!may_have_key || error_kind(error) != ErrorKind::PermissionDenied) return;
    if (!denied_since_) denied_since_ = loop().now();
    if (loop().now() - *denied_since_ >= kLongestDenial) session().give_up(lease_);
  }

  // Repeats a step that must succeed before the key is certainly gone. A caller that still waits for its place gets an
  // error that no retry can cure, and the attempt continues only to delete the key.
  void repeat_cleanup(void (Attempt::*step)(), const Error& error) {
    repeat(step);
    limit_denial(error);
    if (!leaving_ && !waits_after(error, life_) && error.code != Code::Exhausted) fail(error);
  }

  // The rivals with a create revision up to `last` (0: all), from the newest on.
  RangeRequest newest(Revision last, int64_t limit) const {
    return {.key = rule_.rivals,
            .range_end = prefix_end(rule_.rivals),
            .limit = limit,
            .sort_order = SortOrder::Descend,
            .sort_target = SortTarget::Create,
            .keys_only = true,
            .max_create_revision = last};
  }

  // Creates the attempt's key if absent, and reads the preceding keys. A key that is foreign to the rule prevents the
  // creation, so that a program with another limit never disturbs the programs that came first.
  void put() {
    TxnRequest request;
    request.use_reserve = session().uses_reserve();
    request.compare = {Compare::create_revision(key_, CompareResult::Equal, 0)};
    request.success = {{PutRequest{.key = key_, .value = value_, .lease = lease_}}, {newest(0, rule_.depth + 1)}};
    request.failure = {{RangeRequest{.key = key_}}};
    for (RangeRequest& foreign : foreign_ranges(rule_.family)) {
      request.compare.push_back(Compare::create_revision(foreign.key, CompareResult::Equal, 0));
      request.compare.back().range_end = foreign.range_end;
      request.failure.push_back({std::move(foreign)});
    }
    unresolved_ = true;
    api().txn(request, kRequestTimeout, then([this](const Result<TxnResponse>& response) { on_put(response); }));
  }

  void on_put(const Result<TxnResponse>& response) {
    if (!response) {
      if (response.error().code == Code::Unknown) {
        queue_.doubt(key_);
        return resolve();
      }
      unresolved_ = false;
      if (response.error().code == Code::NotFound) session().check(lease_);
      if (leaving_) return finish();
      return repeat_or_fail(&Attempt::start, response.error(), life_);
    }
    backoff_.reset();
    refusal_.reset();
    life_ = Life::Running;
    revision_ = response->header.revision;
    unresolved_ = false;
    if (response->succeeded) created_ = revision_;
    const RangeResponse* range = response->range(response->succeeded ? 1 : 0);
    if (range == nullptr) return fail(misfit());
    if (!response->succeeded) return range->kvs.empty() ? on_foreign_key(*response) : on_own_key(*range);
    if (leaving_) return remove();
    std::span<const KeyValue> ahead = range->kvs;
    if (!ahead.empty() && ahead.front().key == key_) ahead = ahead.subspan(1);
    looked_ = false;
    judge({.key = key_, .create_revision = created_, .mod_revision = created_, .version = 1, .lease = lease_}, ahead);
  }

  void on_foreign_key(const TxnResponse& response) {
    if (leaving_) return finish();
    for (size_t i = 1; i < response.responses.size(); ++i) {
      const RangeResponse* range = response.range(i);
      if (range != nullptr && !range->kvs.empty()) return fail(foreign_key(rule_.family, range->kvs.front()));
    }
    fail(misfit());
  }

  // Reads the key, after the outcome of put() was lost.
  void resolve() {
    unresolved_ = true;
    api().range({.key = key_}, kRequestTimeout, then([this](const Result<RangeResponse>& response) {
                  if (!response) return repeat_cleanup(&Attempt::resolve, response.error());
                  revision_ = response->header.revision;
                  on_own_key(*response);
                }));
  }

  void on_own_key(const RangeResponse& response) {
    unresolved_ = false;
    if (response.kvs.empty()) return leaving_ ? finish() : put();
    const KeyValue& own = response.kvs.front();
    created_ = own.create_revision;
    // A key with another value comes from an earlier attempt, whose request arrived late.
    if (leaving_ || own.value != value_) return remove();
    look();
  }

  // Reads the attempt's key and the preceding keys. The attempt's key may be missing, because the lease can expire
  // during the wait (etcd #11456).
  void look() {
    TxnRequest request;
    request.success = {{RangeRequest{.key = key_, .keys_only = true}}, {newest(created_ - 1, rule_.depth)}};
    api().txn(request, kRequestTimeout, then([this](const Result<TxnResponse>& response) { on_look(response); }));
  }

  void on_look(const Result<TxnResponse>& response) {
    if (!response) {
      const bool overloaded = response.error().code == Code::Exhausted;
      return overloaded ? repeat(&Attempt::look) : repeat_or_fail(&Attempt::look, response.error(), life_);
    }
    const RangeResponse* own = response->range(0);
    const RangeResponse* before = response->range(1);
    if (own == nullptr || before == nullptr) return fail(misfit());
    // The pauses keep growing while reads succeed, but the write or the watch after each read is refused.
    if (!refusal_) backoff_.reset();
    refusal_.reset();
    denied_since_.reset();
    revision_ = response->header.revision;
    if (own->kvs.empty() || own->kvs.front().create_revision != created_) return repeat(&Attempt::start);
    looked_ = true;
    judge(own->kvs.front(), before->kvs);
  }

  void judge(const KeyValue& own, std::span<const KeyValue> ahead) {
    Result<Verdict> verdict = rule_.judge(own, ahead);
    if (!verdict) return fail(std::move(verdict).error());
    if (const auto* granted = std::get_if<Granted>(&*verdict)) return hold(*granted);
    if (const auto* request = std::get_if<TxnRequest>(&*verdict)) return write(*request);
    if (!patient_) return fail(wait_ended(session(), rule_.obstacle, true));
    wait(std::get<Blocked>(*std::move(verdict)));
  }

  void write(const TxnRequest& request) {
    api().txn(request, kRequestTimeout, then([this](const Result<TxnResponse>& response) {
                if (response) return look();
                // The servers have accepted no such write of this attempt yet.
                repeat_or_fail(&Attempt::look, response.error(), Life::Starting);
              }));
  }

  void wait(Blocked blocked) {
    begin_step();
    Watch::Handlers handlers;
    handlers.on_batch = [this, wakes = std::move(blocked.wakes)](const WatchBatch& batch) mutable {
      if (std::ranges::none_of(batch.events, [&](const Event& event) { return wakes(event); })) return;
      planted(Bug::WaiterSkipsQueue) ? hold({}) : look();
    };
    handlers.on_end = [this](const WatchEnd& end) {
      if (end.error.code == Code::OutOfRange) return look();
      repeat_or_fail(&Attempt::look, end.error, life_);
    };
    watch_ = std::make_unique<Watch>(
        api(), WatchOptions{.key = blocked.key, .range_end = blocked.range_end, .start = revision_ + 1},
        std::move(handlers));
  }

  void hold(Granted granted) {
    begin_step();
    if (!session().holds(lease_)) return;  // on_lost() follows
    holding_ = true;
    loop().cancel(std::exchange(limit_timer_, 0));
    if (rule_.announces && looked_) announce();
    const Revision token = granted.token != 0 ? granted.token : revision_;
    auto done = std::move(done_);
    done(Place{.ticket = ticket_, .key = key_, .lease = lease_, .create_revision = created_, .granted = token});
  }

  // Puts the key again, which wakes the next waiter.
  void announce() {
    TxnRequest request;
    request.use_reserve = true;
    request.compare = {Compare::create_revision(key_, CompareResult::Equal, created_)};
    request.success = {{PutRequest{.key = key_, .value = value_, .lease = lease_}}};
    api().txn(request, kRequestTimeout, then([this](const Result<TxnResponse>& response) {
                if (!response) repeat(&Attempt::announce);
              }));
  }

  // Deletes the key that was created at `created_`. A late copy of this request cannot delete a later key.
  void remove() {
    TxnRequest request;
    request.compare = {Compare::create_revision(key_, CompareResult::Equal, created_)};
    request.success = {{DeleteRangeRequest{.key = key_, .range_end = {}}}};
    api().txn(request, kRequestTimeout, then([this](const Result<TxnResponse>& response) {
                if (!response) return repeat_cleanup(&Attempt::remove, response.error());
                revision_ = response->header.revision;
                created_ = 0;
                if (leaving_) return finish();
                put();
              }));
  }

  Queue& queue_;
  const Ticket ticket_;
  const Line line_;
  QueueRule rule_;
  const std::string value_;
  Function<void(Result<Place>)> done_;  // null once called
  std::vector<Function<void()>> left_;  // called when the key is gone
  bool active_ = false;                 // the first attempt of its line
  bool patient_ = true;                 // false: fails instead of waiting for others
  bool unresolved_ = false;             // there may be a key that the attempt does not know
  bool looked_ = false;                 // the last verdict followed look(), not put()
  bool holding_ = false;
  bool leaving_ = false;
  Life life_ = Life::Starting;
  std::optional<Error> refusal_;         // of the last request, if the attempt waits after it
  std::optional<Instant> denied_since_;  // the first denial since the key was last read
  Releases::UnderWay release_;           // from leave() on
  std::string key_;
  LeaseId lease_ = 0;      // of key_; 0 while the session has none
  Revision created_ = 0;   // create revision of key_; 0: none is known
  Revision revision_ = 0;  // of the last response about the queue
  uint64_t step_ = 0;
  env::TimerId limit_timer_ = 0;
  env::TimerId timer_ = 0;
  std::unique_ptr<Watch> watch_;
  Backoff backoff_;
  Guard guard_;
};

// ---- The attempts of a session ------------------------------------------------------------------

Queue::Queue(Session& session) : session_(session) {
  session.listen(
      {.on_lost =
           [this](LeaseId lease) {
             doubts_.clear();
             for_each([&](Attempt& attempt) { attempt.on_lost(lease); });
           },
       .on_granted = [this](LeaseId) { for_each([](Attempt& attempt) { attempt.on_granted(); }); },
       .on_refused = [this](const Error& error) { for_each([&](Attempt& attempt) { attempt.on_refused(error); }); }});
}

Queue::~Queue() = default;

Ticket Queue::enter(std::string name, std::string value, Instant limit, Function<void(Result<Place>)> done, Life life) {
  Attempt& attempt = add({name + "/", 0}, first_place(name), std::move(value), std::move(done));
  attempt.set_life(life);
  const std::deque<Ticket>& line = lines_.at(attempt.line());
  if (line.size() == 1) start_later(attempt.ticket());
  const auto is_released = [this](Ticket ticket) { return attempts_.at(ticket)->leaving(); };
  attempt.set_limit(limit, std::all_of(line.begin(), line.end() - 1, is_released));
  return attempt.ticket();
}

Ticket Queue::enter(QueueRule rule, Instant limit, Function<void(Result<Place>)> done) {
  // A single try must not fail because of a place that this session has just released.
  const bool ordered = rule.follows_releases || limit <= session_.api().loop().now();
  const std::string prefix = rule.family.prefix;
  Line line = free_line(rule.stem);
  Attempt& attempt = add(std::move(line), std::move(rule), {}, std::move(done));
  const Ticket ticket = attempt.ticket();
  ordered ? after_releases(prefix, guard_.wrap([this, ticket] { start_later(ticket); })) : start_later(ticket);
  attempt.set_limit(limit, true);
  return ticket;
}

// Slots are used again, so that doubts_ does not grow with the age of the session.
Queue::Line Queue::free_line(const std::string& stem) const {
  Line line(stem, 1);
  for (auto it = lines_.find(line); it != lines_.end() && it->first == line; ++it) ++line.second;
  return line;
}

Queue::Attempt& Queue::add(Line line, QueueRule rule, std::string value, Function<void(Result<Place>)> done) {
  auto attempt = std::make_unique<Attempt>(*this, std::move(line), std::move(rule), std::move(value), std::move(done));
  const Ticket ticket = attempt->ticket();
  lines_[attempt->line()].push_back(ticket);
  return *attempts_.emplace(ticket, std::move(attempt)).first->second;
}

void Queue::start_later(Ticket ticket) {
  session_.api().loop().post(guard_.wrap([this, ticket] {
    const auto found = attempts_.find(ticket);
    if (found == attempts_.end()) return;
    if (session_.closed()) return found->second->abandon({Code::Unavailable, kClosed});
    found->second->start();
  }));
}

void Queue::leave(Ticket ticket, Function<void()> left) {
  const auto found = attempts_.find(ticket);
  if (found != attempts_.end()) return found->second->leave(std::move(left));
  if (left) session_.api().loop().post(std::move(left));
}

void Queue::after_releases(const std::string& prefix, Function<void()> done) {
  const auto pending = std::make_shared<std::pair<size_t, Function<void()>>>(1, std::move(done));
  const auto count_down = [pending] {
    if (--pending->first == 0) pending->second();
  };
  for (auto it = lines_.lower_bound({prefix, 0}); it != lines_.end() && it->first.first.starts_with(prefix); ++it) {
    Attempt& attempt = *attempts_.at(it->second.front());
    if (!attempt.leaving()) continue;
    ++pending->first;
    attempt.leave(count_down);
  }
  session_.api().loop().post(count_down);
}

void Queue::finish(Ticket ticket) {
  const std::unique_ptr<Attempt> attempt = std::move(attempts_.extract(ticket).mapped());
  for (Function<void()>& left : attempt->take_left()) session_.api().loop().post(std::move(left));
  const auto line = lines_.find(attempt->line());
  const bool was_first = line->second.front() == ticket;
  std::erase(line->second, ticket);
  if (!line->second.empty()) {
    if (was_first) start_later(line->second.front());
    return;
  }
  lines_.erase(line);
  if (doubts_.contains(attempt->key()) && session_.holds(attempt->lease())) sweep(*attempt);
}

void Queue::close() {
  for_each([](Attempt& attempt) { attempt.abandon({Code::Unavailable, kClosed}); });
}

template <class Action>
void Queue::for_each(Action action) {
  std::vector<Ticket> tickets;
  for (const auto& [ticket, attempt] : attempts_) tickets.push_back(ticket);
  for (const Ticket ticket : tickets) {
    const auto found = attempts_.find(ticket);
    if (found != attempts_.end()) action(*found->second);
  }
}

// ---- Late requests ------------------------------------------------------------------------------
// 1. The connection breaks after put() was sent, so its outcome is unknown.
// 2. The attempt finds its key missing, creates it, and deletes it at the end.
// 3. A server executes the first put(). The key would block the queue as long as the session lives.
// A watch notices the key, and an attempt without a caller deletes it. Test: QueueTest.LateRequestDoesNotBlockTheQueue

void Queue::doubt(const std::string& key) { doubts_.try_emplace(key); }

void Queue::stop_sweep(const std::string& key) {
  const auto found = doubts_.find(key);
  if (found != doubts_.end()) found->second.reset();
}

void Queue::sweep(const Attempt& last) {
  const auto remove_key = [this, line = last.line()] {
    Attempt& cleanup = add(line, {}, {}, {});
    cleanup.only_remove();
    if (lines_.at(line).size() == 1) start_later(cleanup.ticket());
  };
  Watch::Handlers handlers;
  handlers.on_batch = [remove_key](const WatchBatch& batch) {
    if (!batch.events.empty()) remove_key();
  };
  handlers.on_end = [remove_key](const WatchEnd&) { remove_key(); };
  doubts_[last.key()] = std::make_unique<Watch>(
      session_.api(), WatchOptions{.key = last.key(), .range_end = {}, .start = last.revision() + 1},
      std::move(handlers));
}

}  // namespace witan::client
