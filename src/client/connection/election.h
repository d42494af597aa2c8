// Election: programs on several machines choose one leader among them. The leader publishes a value, such as its
// address.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/queue.h"
#include "client/connection/session.h"
#include "client/connection/watch.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::client {

// The name of an election. Campaigns and leaderships belong to the session, not to this object, which can be destroyed
// at any time.
class Election {
 public:
  // `session` must outlive the election. Nothing else may be stored below "<name>/".
  Election(Session& session, std::string name) : session_(session), name_(std::move(name)) {}

  // Waits for the leadership until `limit`. See Queue::enter for the errors. The leadership is lost when the session
  // loses Place::lease (Session::listen).
  Ticket campaign(std::string value, Instant limit, Function<void(Result<Place>)> done) {
    return session_.queue().enter(name_, std::move(value), limit, std::move(done));
  }
  // Replaces the value of the leader. Errors: Refused if the leadership was lost; otherwise those of Api::txn.
  void proclaim(const Place& leadership, std::string value, Duration timeout, Function<void(Result<>)> done);
  // Ends a campaign or a leadership, in the background. `resigned`, if set, runs when the key is certainly gone.
  void resign(Ticket ticket, Function<void()> resigned = {}) { session_.queue().leave(ticket, std::move(resigned)); }

  // The fencing token of a leadership. Tokens increase from leader to leader. Equal to Election.Rev() in Go.
  static Revision token(const Place& leadership) { return leadership.create_revision; }

 private:
  Session& session_;
  const std::string name_;
};

// The leader of an election as an observer knows it.
struct Leader {
  std::string key;
  std::string value;
  Revision token = 0;  // Election::token of the leader

  friend bool operator==(const Leader&, const Leader&) = default;
};

// Observes an election without a session. Calls `on_change` with the present leader, then with each later leader and
// value; nullopt while there is none. Values that were replaced quickly may be left out, but the order never reverses.
// Keeps observing while no server answers.
class Observer {
 public:
  // `api` must outlive the observer. `on_change` runs on the loop and may destroy the observer. `on_error` runs at most
  // once, as the last callback, if the servers refuse the observation and Resumption::waits() does not hold.
  Observer(Api& api, const std::string& name, Function<void(std::optional<Leader>)> on_change,
           Function<void(Error)> on_error);
  ~Observer();
  Observer(const Observer&) = delete;
  Observer& operator=(const Observer&) = delete;

 private:
  void read();
  void on_read(const Result<RangeResponse>& response);
  void watch(std::string key, std::string range_end, Revision start);
  void on_batch(const WatchBatch& batch);
  void report(std::optional<Leader> leader);
  void end(Error error);

  Api& api_;
  const std::string prefix_;
  Function<void(std::optional<Leader>)> on_change_;
  Function<void(Error)> on_error_;
  std::optional<std::optional<Leader>> reported_;  // null before the first report
  std::unique_ptr<Watch> watch_;
  env::TimerId timer_ = 0;
  Backoff backoff_;
  Guard guard_;
};

}  // namespace witan::client
