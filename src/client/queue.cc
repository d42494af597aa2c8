#include "client/queue.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/backoff.h"
#include "env/loop.h"

namespace witan::client {
namespace {

constexpr Duration kRequestTimeout = seconds(5);
constexpr char kClosed[] = "the session was closed";

// Whether the same request may succeed later. NotFound: the lease has ended.
bool is_transient(const Error& error) {
  return error.code == Code::Unavailable || error.code == Code::Unknown || error.code == Code::NotFound;
}

}  // namespace

// One attempt to get a place, from enter() until its key is deleted. Each step sends one request or waits. A new step
// disables the callbacks of the previous step.
//
//   start -> put -> hold                             uncontended
//                -> wait -> look -> hold             contended; look() may lead to wait() again
//                -> resolve -> look, or put again    the outcome of put() was lost
//   leave -> remove -> finish                        from any state
class Queue::Attempt {
 public:
  Attempt(Queue& queue, Ticket ticket, std::string name, std::string value, Function<void(Result<Place>)> done)
      : queue_(queue), ticket_(ticket), name_(std::move(name)), value_(std::move(value)), done_(std::move(done)) {}
  ~Attempt() {
    loop().cancel(limit_timer_);
    loop().cancel(timer_);
  }
  Attempt(const Attempt&) = delete;
  Attempt& operator=(const Attempt&) = delete;

  const std::string& name() const { return name_; }
  const std::string& key() const { return key_; }
  LeaseId lease() const { return lease_; }
  Revision revision() const { return revision_; }
  std::vector<Function<void()>> take_left() { return std::move(left_); }

  // `first`: no other attempt of the session uses the name.
  void set_limit(Instant limit, bool first) {
    const Instant now = loop().now();
    patient_ = limit > now;
    if (limit == Instant::never()) return;
    if (!patient_ && first) limit = now + kRequestTimeout;
    limit_timer_ = loop().call_at(limit, [this] { time_out(); });
  }

  // Turns an attempt that has not started into a cleanup, which deletes the key of an earlier attempt.
  void only_remove() { leaving_ = true; }

  // Called when the attempt becomes the session's first attempt on its name, and again after the loss of the lease.
  void start() {
    begin_step();
    active_ = true;
    created_ = 0;
    unresolved_ = false;
    lease_ = session().lease();
    if (lease_ == 0) return;  // on_granted() starts the attempt
    key_ = fmt::format("{}/{:x}", name_, lease_);
    queue_.stop_sweep(key_);
    if (leaving_) {
      resolve();
    } else {
      put();
    }
  }

  void on_granted() {
    if (active_ && lease_ == 0) start();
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

  void time_out() {
    fail({Code::Timeout, fmt::format("another session holds {}, or no server answered in time", name_)});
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

  // The keys of the queue with a create revision up to `last` (0: all), from the newest on.
  RangeRequest newest(Revision last, int64_t limit) const {
    const std::string prefix = name_ + "/";
    return {.key = prefix,
            .range_end = prefix_end(prefix),
            .limit = limit,
            .sort_order = SortOrder::Descend,
            .sort_target = SortTarget::Create,
            .keys_only = true,
            .max_create_revision = last};
  }

  // Creates the attempt's key if absent, and reads the preceding key of the queue.
  void put() {
    TxnRequest request;
    request.compare = {Compare::create_revision(key_, CompareResult::Equal, 0)};
    request.success = {{PutRequest{.key = key_, .value = value_, .lease = lease_}}, {newest(0, 2)}};
    request.failure = {{RangeRequest{.key = key_}}};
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
      return is_transient(response.error()) ? repeat(&Attempt::start) : fail(response.error());
    }
    backoff_.reset();
    revision_ = response->header.revision;
    unresolved_ = false;
    if (response->succeeded) created_ = revision_;
    const RangeResponse* range = response->range(response->succeeded ? 1 : 0);
    if (range == nullptr) return fail({Code::Corrupt, "the server's response does not fit the transaction"});
    if (!response->succeeded) return on_own_key(*range);
    if (leaving_) return remove();
    on_predecessor(range->kvs.size() < 2 ? nullptr : &range->kvs[1]);
  }

  // Reads the key, after the outcome of put() was lost.
  void resolve() {
    unresolved_ = true;
    api().range({.key = key_}, kRequestTimeout, then([this](const Result<RangeResponse>& response) {
                  if (!response) return repeat(&Attempt::resolve);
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

  // Reads the attempt's key and the preceding key. The attempt's key may be missing, because the lease can expire
  // during the wait (etcd #11456).
  void look() {
    TxnRequest request;
    request.success = {{RangeRequest{.key = key_, .keys_only = true}}, {newest(created_ - 1, 1)}};
    api().txn(request, kRequestTimeout, then([this](const Result<TxnResponse>& response) { on_look(response); }));
  }

  void on_look(const Result<TxnResponse>& response) {
    if (!response) {
      const bool overloaded = response.error().code == Code::Exhausted;
      return overloaded || is_transient(response.error()) ? repeat(&Attempt::look) : fail(response.error());
    }
    const RangeResponse* own = response->range(0);
    const RangeResponse* before = response->range(1);
    if (own == nullptr || before == nullptr) {
      return fail({Code::Corrupt, "the server's response does not fit the transaction"});
    }
    backoff_.reset();
    revision_ = response->header.revision;
    if (own->kvs.empty() || own->kvs.front().create_revision != created_) return repeat(&Attempt::start);
    on_predecessor(before->kvs.empty() ? nullptr : &before->kvs.front());
  }

  void on_predecessor(const KeyValue* predecessor) {
    if (predecessor == nullptr) return hold();
    if (predecessor->lease == 0) {
      return fail({Code::Refused, fmt::format("the key {} has no lease, so it blocks {} for ever: delete it",
                                              predecessor->key, name_)});
    }
    if (!patient_) return time_out();
    wait(predecessor->key);
  }

  void wait(const std::string& predecessor) {
    begin_step();
    Watch::Handlers handlers;
    handlers.on_batch = [this](const WatchBatch& batch) {
      const auto is_delete = [](const Event& event) { return event.type == EventType::Delete; };
      if (std::ranges::any_of(batch.events, is_delete)) planted(Bug::WaiterSkipsQueue) ? hold() : look();
    };
    handlers.on_end = [this](const WatchEnd& end) {
      if (end.error.code == Code::OutOfRange) return look();
      fail(end.error);
    };
    watch_ = std::make_unique<Watch>(api(), WatchOptions{.key = predecessor, .range_end = {}, .start = revision_ + 1},
                                     std::move(handlers));
  }

  void hold() {
    begin_step();
    if (!session().holds(lease_)) return;  // on_lost() follows
    holding_ = true;
    loop().cancel(std::exchange(limit_timer_, 0));
    auto done = std::move(done_);
    done(Place{.ticket = ticket_, .key = key_, .lease = lease_, .create_revision = created_, .granted = revision_});
  }

  // Deletes the key that was created at `created_`. A late copy of this request cannot delete a later key.
  void remove() {
    TxnRequest request;
    request.compare = {Compare::create_revision(key_, CompareResult::Equal, created_)};
    request.success = {{DeleteRangeRequest{.key = key_, .range_end = {}}}};
    api().txn(request, kRequestTimeout, then([this](const Result<TxnResponse>& response) {
                if (!response) return repeat(&Attempt::remove);
                revision_ = response->header.revision;
                created_ = 0;
                if (leaving_) return finish();
                put();
              }));
  }

  Queue& queue_;
  const Ticket ticket_;
  const std::string name_;
  const std::string value_;
  Function<void(Result<Place>)> done_;  // null once called
  std::vector<Function<void()>> left_;  // called when the key is gone
  bool active_ = false;                 // the first attempt of the session on the name
  bool patient_ = true;                 // false: fails instead of waiting for others
  bool unresolved_ = false;             // there may be a key that the attempt does not know
  bool holding_ = false;
  bool leaving_ = false;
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
  session.listen({.on_lost =
                      [this](LeaseId lease) {
                        doubts_.clear();
                        for_each([&](Attempt& attempt) { attempt.on_lost(lease); });
                      },
                  .on_granted = [this](LeaseId) { for_each([](Attempt& attempt) { attempt.on_granted(); }); }});
}

Queue::~Queue() = default;

Ticket Queue::enter(std::string name, std::string value, Instant limit, Function<void(Result<Place>)> done) {
  const Ticket ticket = add(std::move(name), std::move(value), std::move(done));
  Attempt& attempt = *attempts_.at(ticket);
  attempt.set_limit(limit, lines_.at(attempt.name()).size() == 1);
  return ticket;
}

Ticket Queue::add(std::string name, std::string value, Function<void(Result<Place>)> done) {
  const Ticket ticket = ++last_ticket_;
  std::deque<Ticket>& line = lines_[name];
  line.push_back(ticket);
  attempts_.emplace(ticket,
                    std::make_unique<Attempt>(*this, ticket, std::move(name), std::move(value), std::move(done)));
  if (line.size() == 1) start_later(ticket);
  return ticket;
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

void Queue::finish(Ticket ticket) {
  const std::unique_ptr<Attempt> attempt = std::move(attempts_.extract(ticket).mapped());
  for (Function<void()>& left : attempt->take_left()) session_.api().loop().post(std::move(left));
  const auto line = lines_.find(attempt->name());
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
  const auto remove_key = [this, name = last.name()] { attempts_.at(add(name, {}, {}))->only_remove(); };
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
