// Membership: keeps one id in a group, under the lease of a session (rule G1).
// The numbered rules are in docs/internals/guarantees/messages.md.
#pragma once

#include <optional>
#include <string>

#include "client/connection/backoff.h"
#include "client/connection/session.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/rng.h"
#include "foundation/env/timer.h"
#include "recipes/messaging/follower.h"

namespace witan::messaging {

// Waits while the id is taken. Joins again after the loss of the lease, and after another program has changed one of
// the member's keys. All calls and callbacks run on the loop of the session. Callbacks must not destroy the membership.
//
// A join has two writes. The first puts a ticket. The second replaces the ticket by the member's keys, so that a late
// copy of the second write cannot bring back a member that has left.
class Membership {
 public:
  struct Handlers {
    Function<void()> on_claim;                // the id is free, and others may learn of this member from now on
    Function<void(const Member&)> on_joined;  // the follower's table shows a new incarnation
    Function<void(Error)> on_refused;         // the obstacle will not vanish by itself. The membership keeps trying
  };

  // `self` has no incarnation. `session` and `follower` must outlive the membership.
  Membership(client::Session& session, const Follower& follower, Member self, Rng rng, Handlers handlers);
  // Leaves in the background.
  ~Membership() { leave(nullptr); }

  // Must be called after each change of the follower's table.
  void proceed();
  // Deletes the keys, with retries for as long as the Api lives, and then calls `done` if it is set. The membership may
  // be destroyed meanwhile. It does not join again.
  void leave(Task done);
  // Whether a key of another member keeps the program from joining.
  bool is_id_taken() const;
  // Whether the join has ever waited for another member to give the id up.
  bool has_waited() const { return has_waited_; }
  // Describes why the program is no member yet.
  std::string obstacle() const;

 private:
  // One join under one lease.
  struct Attempt {
    LeaseId lease = 0;
    std::string nonce;         // the name of the ticket, and the beginning of the id key's value
    Revision ticket = 0;       // the mod revision of the ticket; 0: not written
    bool in_doubt = false;     // the second write was sent, and its outcome is unknown
    Revision incarnation = 0;  // 0: not joined
    bool reported = false;     // by on_joined
  };

  const Keys& keys() const { return follower_.table().keys(); }
  std::string id_value(const Attempt& attempt) const;
  template <class Next>
  auto then(Next next);
  void put_ticket();
  void claim();
  void on_claimed(const client::TxnResponse& response);
  void verify();
  void on_failure(const Error& error);
  void pause();
  void drop_attempt(Task done);

  client::Session& session_;
  const Follower& follower_;
  const Member self_;
  Rng rng_;
  Handlers handlers_;
  const client::Session::ListenerId listener_;
  std::optional<Attempt> attempt_;
  bool busy_ = false;  // with a request of attempt_, or with a pause
  bool left_ = false;
  bool has_waited_ = false;
  client::Backoff backoff_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::messaging
