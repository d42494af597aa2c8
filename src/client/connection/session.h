// Session: a lease that is kept alive, and replaced by a new one when it is lost.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/held_keys.h"
#include "client/connection/instance_slots.h"
#include "client/connection/messages.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::client {

class Queue;

struct SessionOptions {
  Duration ttl = seconds(10);  // rounded up to whole seconds. The server may choose a longer one
};

// The local deadline of the lease is the start of the last answered grant or keep-alive, plus 90% of the TTL in the
// response. The session treats the lease as lost at the deadline, which passes before a server can expire the lease. A
// lost lease stays lost, even if a late response reports a renewal. A lease is also lost if the cluster was restored
// from a backup, because the restored keys of the lease are not those that the session knows.
//
// All calls and callbacks run on the loop of the Api.
class Session {
 public:
  // Asks for the first lease at once. `api` must outlive the session.
  Session(Api& api, const SessionOptions& options);
  // Like close(), but the Api must then live long enough to send the request.
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // The lease that the session holds now; 0 if none. Every call compares the clock with the deadline, so that a process
  // detects the loss immediately after a pause.
  LeaseId lease() const;
  // Whether the session holds this lease now.
  bool holds(LeaseId lease) const { return lease != 0 && this->lease() == lease; }
  // Whether the session holds a lease that was granted after the last restore that the Api has noticed. A restored
  // cluster grants no lease while it holds writes.
  bool has_lease_of_present_history() const { return lease() != 0 && restores_ == api_.restores(); }
  // The local deadline of lease(); in the past if there is none.
  Instant deadline() const { return deadline_; }
  // The error of the last grant or keep-alive; none after a success.
  const std::optional<Error>& last_error() const { return last_error_; }
  // Asks a server at once whether the lease exists. Called after a server has reported the lease as not found.
  void check(LeaseId lease);
  // Loses the lease in a later turn, unless the lease is lost by then. Servers renew a lease even if its keys are
  // denied, so only this call removes a key that the client may not delete any more.
  void give_up(LeaseId lease);
  // The session revokes a lost lease, so that nobody waits for its expiry, and repeats that request until a server
  // responds. A listener may postpone the revocation in on_lost, and must then resume it exactly once.
  void postpone_revocation(LeaseId lost) { ++postponed_[lost]; }
  void resume_revocation(LeaseId lost);
  // Calls `done` as soon as the session holds a lease. Errors: Unavailable after `timeout`, or if the session is
  // closed; the error of LeaseListener::on_refused. The destructor of the session drops `done`.
  void with_lease(Duration timeout, Function<void(Result<LeaseId>)> done);

  // Listeners run in the order of their ids. A listener may add and remove listeners, but must not destroy the session.
  struct LeaseListener {
    Function<void(LeaseId)> on_lost;     // at the deadline at the latest, or as soon as the loop runs again
    Function<void(LeaseId)> on_granted;  // a new lease; not called for the lease that exists already
    Function<void(LeaseId)> on_renewed;  // deadline() has moved; optional
    // A grant has failed, and only an operator can cure the cause: the password, the certificate or the rights. The
    // session keeps asking, and calls this function after each such failure. Optional.
    Function<void(const Error&)> on_refused = nullptr;
    // The session ends in order. Returns a transaction that should precede the revocation of the lease. Optional.
    Function<std::optional<TxnRequest>()> last_write = nullptr;
  };
  using ListenerId = uint64_t;  // never 0
  ListenerId listen(LeaseListener listener);
  void unlisten(ListenerId id);

  // Ends the session and notifies the listeners of the loss. Revokes the lease in the background, which deletes all its
  // keys. The session requests no further lease.
  void close();
  bool closed() const { return closed_; }
  // Runs `task` in close(), or now if the session is closed.
  void on_close(Task task) { closed_ ? task() : void(on_close_.push_back(std::move(task))); }

  // Sets `use_reserve` in later requests for a lease, and for a place in queue().
  void use_reserve() { uses_reserve_ = true; }
  bool uses_reserve() const { return uses_reserve_; }

  Api& api() const { return api_; }
  // The places of this session in the queues of locks and elections.
  Queue& queue() const { return *queue_; }
  // The keys whose deletion by others is noticed within half of the TTL.
  HeldKeys& held_keys() { return held_keys_; }
  InstanceSlots& instance_slots() { return instance_slots_; }

 private:
  void grant();
  void on_granted(Instant sent, const Result<LeaseGrantResponse>& response);
  // Plans the next grant, and passes an error that no retry can cure to the listeners and waiters.
  void on_grant_failed(const Error& error);
  void keep_alive();
  void on_kept_alive(Instant sent, Revision known, const Result<LeaseKeepAliveResponse>& response);
  void extend(Instant sent, int64_t ttl);
  enum class Revoke : uint8_t { No, Yes };
  void lose(Revoke revoke_it);
  void revoke(LeaseId lease);
  void revoke_postponed();
  // Revokes lease_ at the end of the session, after the last writes of the listeners.
  void revoke_in_order();
  void set_timer(Instant when, void (Session::*step)());
  void cancel_timers();
  template <class Callback, class Argument>
  void notify(Callback LeaseListener::* callback, Argument argument);
  void end_wait(uint64_t wait);
  void end_waits();

  Api& api_;
  const int64_t ttl_;       // seconds
  const Duration timeout_;  // of a grant or keep-alive
  const uint64_t id_;       // in Api::sessions_
  HeldKeys held_keys_;
  InstanceSlots instance_slots_;
  LeaseId lease_ = 0;
  uint64_t restores_ = 0;             // Api::restores() when lease_ was granted
  Instant deadline_;                  // of lease_
  env::TimerId timer_ = 0;            // for the next grant or keep-alive; 0: its answer is due
  env::TimerId loss_timer_ = 0;       // at deadline_
  std::map<LeaseId, int> postponed_;  // the number of listeners that still need each lost lease
  Backoff backoff_;
  std::optional<Error> last_error_;
  bool closed_ = false;
  std::vector<Task> on_close_;
  bool uses_reserve_ = false;
  std::map<ListenerId, std::shared_ptr<LeaseListener>> listeners_;
  ListenerId last_listener_ = 0;
  std::map<uint64_t, Function<void(Result<LeaseId>)>> waits_;  // calls of with_lease() without an answer
  uint64_t last_wait_ = 0;
  std::unique_ptr<Queue> queue_;
  Guard guard_;
};

}  // namespace witan::client
