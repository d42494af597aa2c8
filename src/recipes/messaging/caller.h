// Caller: an RPC client with load balancing and retries, for the members of a group.
//
// The servers supply only the *view*: the list of the members and their addresses. A call goes directly to a member
// over a *link*, a gRPC connection, so calls continue from the last view while no server answers. Each *attempt* of a
// call ends with a Fate: the handler ran, did not run, or may have run. The fate decides about a retry. The guarantees
// are G2 to G4 of docs/internals/guarantees/messages.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"
#include "recipes/messaging/directory.h"
#include "recipes/messaging/event.h"
#include "recipes/messaging/format.h"
#include "recipes/messaging/link.h"

namespace witan::messaging {

struct CallSpec {
  // Member: the member with an id. Any: a member with little load. Key: the member for a key, by rendezvous hashing.
  enum class Target : uint8_t { Member, Any, Key };

  Target target = Target::Member;
  std::string name = {};  // the id or the key
  std::string method;
  std::string body = {};
  bool idempotent = false;
  Instant deadline;
};

struct Answer {
  std::string member;  // the id of the last member that was tried; empty if there was none
  Outcome outcome;
};

// A call that certainly did not run is sent to the next member, if its target allows one. A call with an unknown
// outcome is sent again only if it is idempotent. All calls and callbacks run on the loop. A callback runs once, never
// inside the call that started the operation, and must not destroy the caller.
class Caller {
 public:
  static constexpr size_t kMaxUnanswered = size_t{256} << 20;  // bytes; further calls fail with Exhausted
  // Other members are preferred for this time after a member was overloaded, late or unreachable.
  static constexpr Duration kAvoidance = seconds(1);
  // A call waits this long for a missing member, because the member may know of its join before this caller does.
  static constexpr Duration kViewLag = milliseconds(500);
  // An idempotent call waits this long for a member that has left the view, because a member that leaves in order
  // still answers. The call then moves to another member, because one that has lost its lease may hang for ever.
  static constexpr Duration kFarewell = seconds(1);

  struct Identity {
    std::string group;
    std::string id;  // may be empty
  };
  // Returns the network to a member that has published Member::credentials; null if they are unusable. The result is
  // destroyed as soon as the connection attempt has begun.
  using SecureNetwork = Function<std::unique_ptr<env::Network>(const std::string& credentials)>;
  // `loop` and `network` must outlive the caller. The destructor drops the callbacks.
  Caller(env::Loop& loop, env::Network& network, Identity identity, Rng rng, SecureNetwork secure_network = nullptr);
  ~Caller();

  // Updates the view with the events of a Follower, which watches the group's keys.
  void apply(const std::vector<Event>& events);
  // Notes that the servers refuse the Follower's reads. Until the first view, all operations fail with this error.
  void refuse(Error error);
  const Directory& directory() const { return directory_; }

  // Requires a valid method and at most kMaxBody bytes.
  CallId call(CallSpec spec, Function<void(Answer)> done);

  struct ViewWait {
    size_t members = 0;
    Instant deadline;
    bool brief = false;  // waits for more members only for kViewLag
  };
  // Calls `done` when the view has enough members or the wait has ended. There is an error only if no view is known.
  CallId await_view(ViewWait wait, Function<void(Result<>)> done);

  // Ends an operation as its deadline would, inside this call. Ignores operations that have ended.
  void cancel(CallId id);
  void cancel_all();
  // Whether there is no operation.
  bool idle() const { return calls_.empty() && waits_.empty(); }
  env::Loop& loop() const { return loop_; }

  static Error too_many_calls();

 private:
  struct Call {
    CallSpec spec;
    Function<void(Answer)> done;
    env::TimerId timer = 0;
    size_t bytes = 0;                     // its share of unanswered_bytes_; 0 if the call was refused
    std::string member = {};              // of the present or last attempt
    Revision incarnation = 0;             // of `member`; changes when the id joins again
    uint64_t link = 0;                    // of the present attempt; 0: none
    std::vector<std::string> tried = {};  // the members of the failed attempts
    bool may_have_run = false;            // a failed attempt may have run
  };
  // A wait for a view that fulfils a condition.
  struct Wait {
    Function<bool()> satisfied;
    bool brief = false;
    env::TimerId timer = 0;
    Function<void(Result<>)> done;
  };

  void add_wait(CallId id, Instant deadline, Wait wait);
  // Completes a wait, with success if any view is known, even an unsatisfying one. Ignores a wait that has ended.
  void end_wait(CallId id);
  std::vector<CallId> wait_ids() const;
  // Returns the member for the next attempt; null if no member or no attempt is left.
  Directory::Entry* choose(const Call& call);
  // Starts or fails a call that has waited for a member.
  void on_view(CallId id, const Result<>& view);
  void attempt(CallId id, Call& call, Directory::Entry& entry);
  // Returns the member's link, and connects if there is no usable one.
  Link& link_to(Directory::Entry& entry);
  void end_attempt(Call& call, const Outcome& outcome);
  // Retries or finishes a call after an attempt.
  void on_outcome(CallId id, Outcome outcome);
  // An *orphan* is an idempotent call that waits for the reply of a member that has left the view.
  bool is_orphan(const Call& call);
  // Calls move_orphan() for the present orphans after kFarewell.
  void schedule_orphan_moves();
  // Sends an orphan to another member. Without another member, the call keeps waiting.
  void move_orphan(CallId id);
  // Ends a call at its deadline. The fate is Unknown if the request was sent.
  void expire(CallId id);
  void finish(CallId id, Outcome outcome);

  env::Loop& loop_;
  env::Network& network_;
  SecureNetwork secure_network_;  // may be null
  const Identity identity_;
  Directory directory_;
  bool has_view_ = false;
  std::optional<Error> refusal_;
  std::map<uint64_t, std::unique_ptr<Link>> links_;
  uint64_t last_link_ = 0;
  std::map<CallId, Call> calls_;
  std::map<CallId, Wait> waits_;  // of await_view(), and of the calls that have no member yet
  CallId last_id_ = 0;
  size_t unanswered_bytes_ = 0;  // bytes of calls_
  Guard guard_;
};

}  // namespace witan::messaging
