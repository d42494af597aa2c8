// Queue: the places of one session in the queues of locks and elections. Implements Mutex and Election, and with a
// QueueRule the recipes of client/connection/synchronization/rules.h.
//
// The layout is that of etcd's Go package `concurrency`, so that programs in C++ and Go and `etcdctl lock` wait for
// each other: a place is the key "<name>/<lease id in hexadecimal>" under the session's lease, and the key with the
// lowest create revision below "<name>/" is the first place.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "client/connection/api.h"
#include "client/connection/messages.h"
#include "client/connection/resumption.h"
#include "client/connection/session.h"
#include "client/connection/watch.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/planted.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::client {

struct QueueRule;

using Ticket = uint64_t;  // identifies an attempt and its place; never 0, and never reused within a session

// The first place of a queue: a lock that is held, or a leadership. Valid as long as the session holds `lease`.
struct Place {
  Ticket ticket = 0;
  std::string key;
  LeaseId lease = 0;
  Revision create_revision = 0;  // of `key`
  Revision granted = 0;  // revision of the answer that showed that the place is the first one, or Granted::token

  // The condition of a fenced transaction. The condition fails permanently once the key is deleted. No other session
  // can get the first place before the deletion.
  Compare owns() const {
    if (planted(Bug::FencingLeftOut)) return Compare::create_revision(key, CompareResult::Greater, -1);
    return Compare::create_revision(key, CompareResult::Equal, create_revision);
  }
};

// All calls and callbacks run on the loop of the session's Api. The attempts of one session on one name wait for each
// other in the order of enter(), because the session has only one key in a queue.
class Queue {
 public:
  explicit Queue(Session& session);
  ~Queue();
  Queue(const Queue&) = delete;
  Queue& operator=(const Queue&) = delete;

  // Enters the queue of `name` and calls `done` once with the first place, or with an error:
  //   Timeout      `limit` has passed; the key is deleted in the background
  //   Refused      another key below "<name>/" has no lease, so it would block the queue for ever; the message names it
  //   Unavailable  the session was closed
  //   others       as returned by the server, also for the grant of a lease (LeaseListener::on_refused)
  // With a limit in the past, the attempt waits for the servers but not for other holders. An attempt that loses its
  // lease enters again at the end of the queue with the next lease. Requests to unreachable servers are retried until
  // `limit`. An uncontended attempt takes one request.
  //
  // An attempt that waits for other holders also waits after each refusal for which Resumption::waits() holds, and
  // returns a refusal that lasts until `limit`. The attempt counts as running from the creation of its key on.
  // If a client that keeps trying has no right on an existing key for 10 s, also after leave(), its session gives up
  // the lease.
  Ticket enter(std::string name, std::string value, Instant limit, Function<void(Result<Place>)> done,
               Life life = Life::Starting);

  // As above, but `rule` decides when the attempt gets its place. Each attempt has a key of its own, so the attempts of
  // one session wait for each other only as the rule says. Also Refused if a key below "<name>/" is foreign to the
  // rule.
  Ticket enter(QueueRule rule, Instant limit, Function<void(Result<Place>)> done);

  // Cancels an attempt or releases a place. The `done` of the attempt is dropped. The key is deleted in the background,
  // with retries. `left`, if set, runs after the deletion. `left` also runs if the place was already lost or the ticket
  // has ended.
  void leave(Ticket ticket, Function<void()> left = {});

  // Calls `done` after the deletion of the keys below `prefix` that earlier calls of leave() have begun to delete.
  void after_releases(const std::string& prefix, Function<void()> done);

  // Ends all attempts with an error. Called by the session when it closes.
  void close();

 private:
  class Attempt;
  // Names a key of the session: QueueRule::stem, and a slot. The slot is 0 for locks and elections.
  using Line = std::pair<std::string, size_t>;

  Line free_line(const std::string& stem) const;
  Attempt& add(Line line, QueueRule rule, std::string value, Function<void(Result<Place>)> done);
  void start_later(Ticket ticket);
  void finish(Ticket ticket);
  template <class Action>
  void for_each(Action action);
  // Records that the session's key may appear late, because the outcome of its creation is unknown.
  void doubt(const std::string& key);
  // Deletes the key when it appears after the last attempt of its line.
  void sweep(const Attempt& last);
  void stop_sweep(const std::string& key);

  Session& session_;
  std::map<Ticket, std::unique_ptr<Attempt>> attempts_;
  std::map<Line, std::deque<Ticket>> lines_;              // the first attempt uses the key
  std::map<std::string, std::unique_ptr<Watch>> doubts_;  // by key; null while an attempt uses the key
  Ticket last_ticket_ = 0;
  Guard guard_;
};

}  // namespace witan::client
