// ViewWatch: continues a listing of a range by a watch, and proves how far the resulting view is complete.
//
// A view reaches a revision by one of three proofs, and never by a waiting time:
//   1. An event of that revision arrives, because events arrive in order.
//   2. A progress notification arrives that cannot overtake events (Watch::request_progress()).
//   3. With an old etcd, which has no such notification on request, a StateProof shows that the range is unchanged.
// No proof makes the watch skip an event. All need only the right to read the range.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/messages.h"
#include "client/connection/pager.h"
#include "client/connection/state_proof.h"
#include "client/connection/watch.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/timer.h"

namespace witan::client {

// The state of a range that the owner of a view has read.
struct ViewStart {
  static ViewStart after(const Pager& listing) { return {listing.cluster(), listing.revision(), listing.keys()}; }

  uint64_t cluster = 0;
  Revision revision = 0;
  std::optional<int64_t> keys;  // their number in the watched range, if it is known
};

// The meaning of the revision of a batch.
enum class Completeness : uint8_t {
  // All events up to the revision were delivered, so revisions never fall. Uses proofs 1 and 2.
  Events,
  // The delivered events add up to the state of the revision. Also uses proof 3. Events of keys that were both created
  // and deleted before such a proof can follow the proof, and the revision is lower again while such a key exists.
  State,
};

struct ViewOptions {
  std::string key;
  std::string range_end;  // as in RangeRequest
  ViewStart start;
  Completeness completeness = Completeness::Events;
  bool own_stream = true;                // as in WatchOptions
  bool in_parts = false;                 // as in WatchOptions
  Duration check_interval = seconds(3);  // between two reads of the cluster's revision
  Duration check_timeout = seconds(5);
  std::vector<std::string> prefixes{};  // as in WatchCreateRequest; `key` must have one of them
};

struct ViewBatch {
  std::vector<Event> events;  // as in WatchBatch; empty if only the revision or the time has risen
  Revision revision = 0;      // see Completeness
  bool more = false;          // as in WatchBatch
  // With this batch, the view has all changes that were acknowledged before this time. Set if the time has risen.
  std::optional<Instant> confirmed;
};

struct ViewEnd {
  enum class Reason : uint8_t {
    Compacted,  // the history that the view needs is gone
    Restored,   // the cluster has returned to an older state, or was replaced
    Refused,    // the servers refuse to let this client read or watch the range
  };
  Reason reason = Reason::Refused;
  Error error;  // OutOfRange, unless the reason is Refused
};

// Keeps trying while no server answers. All calls and callbacks run on the loop of the Api. A callback never runs
// inside a call, and may destroy the watch.
class ViewWatch {
 public:
  struct Handlers {
    Function<void(ViewBatch)> on_batch;
    Function<void(const ViewEnd&)> on_end;  // the last callback
    // A check has read the cluster's revision, or has failed for a passing reason. Optional.
    Function<void(const Result<Revision>&)> on_check = nullptr;
  };

  // `api` must outlive the watch.
  ViewWatch(Api& api, ViewOptions options, Handlers handlers);

  // Seeks a proof for `revision` without waiting for the next check. Replaces the revision of an earlier call; 0: none.
  void hurry_to(Revision revision);
  // No events arrive between these two calls, so that a slow owner can bound its memory. Repeated calls have no effect.
  void pause();
  void resume();
  // Replaces ViewOptions::prefixes for all revisions that are not delivered yet.
  void set_prefixes(std::vector<std::string> prefixes);

 private:
  // The cluster had at most this revision when a read was sent.
  struct Check {
    Instant sent;
    Revision revision = 0;
  };

  // Counts the keys, and derives the revision of the view.
  void on_batch(WatchBatch batch);
  // Passes the last part of a batch to the owner, with the checks that revision_ confirms.
  void deliver(std::vector<Event> events);
  // Calls a handler that may destroy this object.
  template <class Handler, class Argument>
  void notify(Handler& handler, Argument argument);

  // Reads the cluster's revision.
  void check();
  // Ends the view after a restore, or seeks a proof for the revision. The cluster had `known` at the time `sent`.
  void on_checked(const Result<RangeResponse>& response, Instant sent, Revision known);

  // Begins a series of polls with growing pauses, unless its first poll is already due.
  void start_polls();
  // Seeks proof 2 or 3, as long as a check or hurry_to() is ahead of the view.
  void poll();
  // Starts proof 3 if it can succeed and is due.
  void prove_state();
  // Raises the revision of the view after a successful proof 3.
  void on_proof(const Result<StateProof::Outcome>& outcome);

  // These stop all work, and call on_end.
  void end_restored();
  void end_with(const Error& error);
  void end(const ViewEnd& end);

  Api& api_;
  ViewOptions options_;
  Handlers handlers_;
  const uint64_t restores_;       // Api::restores() at the start
  std::unique_ptr<Watch> watch_;  // null during a pause, and after the end
  bool ended_ = false;
  Revision delivered_;           // all events up to this revision were delivered
  Revision revision_;            // the events add up to the state of this revision; delivered_ <= revision_
  std::optional<int64_t> keys_;  // their number in that state

  Check last_check_;
  std::optional<Check> open_check_;  // the oldest check that is not confirmed, so that a lagging view confirms some
  Revision wanted_ = 0;              // from hurry_to()
  Duration poll_pause_{};            // before the next poll; 0: there is none

  std::unique_ptr<StateProof> proof_;  // in progress
  StateProof::Outcome proven_;         // the last successful one
  bool event_is_due_ = false;          // a proof has found a change that has not arrived
  std::optional<Instant> last_proof_;  // the start of the last proof for a check

  env::Timer check_timer_;
  env::Timer poll_timer_;
  Guard guard_;
};

}  // namespace witan::client
