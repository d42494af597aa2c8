// Participant: a program that serves the partitions of a placement (witan/placement.h).
//
//   witan::Participant me(session, "/placement/db", {.id = "db1", .zone = "a", .address = address});
//   me.run(stop, [](witan::Transition& t) { return change_role(t.partition(), t.to()); });
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "witan/callable.h"
#include "witan/client.h"
#include "witan/export.h"
#include "witan/holding.h"
#include "witan/messenger.h"
#include "witan/placement.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/tasks.h"

namespace witan {

namespace library {
class ParticipantState;
struct TransitionData;
}  // namespace library

// A replica in a state. Read the comment of Holding first. In a state with a bound, no more roles of the partition are
// held at any time than the bound allows, and each has a higher fencing token than the roles that ended before it. Such
// a role ends when the replica has left the state. Any other role ends when the replica is offline. All roles of a
// replica end when a transition fails, and with the session's lease. After release(), the replica steps down, and the
// controller may give it the state again.
class WITAN_API Role : public Holding {
 public:
  int partition() const { return partition_; }
  const std::string& state() const { return state_name_; }

 private:
  friend class library::ParticipantState;
  Role(std::shared_ptr<library::HoldingState> holding, int partition, std::string state, std::shared_ptr<void> pass);

  int partition_;
  std::string state_name_;
  std::shared_ptr<void> pass_;  // see Participant::enter()
};

enum class TransitionReason : uint8_t {
  Assigned,  // the controller changes the state
  Dropped,   // on the way offline: the partition has all its replicas elsewhere, so its data here may be deleted
  Stopped,   // on the way offline: the participant stops, is drained or has to copy again, and keeps the data
  Lost,      // the role has ended already, and another participant may have it
  Reset,     // from "error", by an operator
};

// "assigned", "dropped", "stopped", "lost" or "reset"
WITAN_API std::string_view transition_reason_name(TransitionReason reason);

// One legal transition of the model, or the transition from "error" to the last state of the model.
class WITAN_API Transition {
 public:
  int partition() const { return role_.partition(); }
  const std::string& from() const { return from_; }
  const std::string& to() const { return to_; }
  TransitionReason reason() const { return reason_; }
  // The role in to(), if that state has a bound; or else in from(), if that one has a bound; or else of the replica.
  // Held during the transition, unless the reason is Lost or from() is "error". A program may move the role elsewhere.
  Role& role() { return role_; }
  Revision fencing_token() const { return token_; }  // of role()
  // Asked to stop when the transition times out, and when a transition upwards has become pointless: its role has
  // ended, or the participant stops.
  std::stop_token stop_token() const { return stop_; }

 private:
  friend class library::ParticipantState;
  Transition(Role role, std::string from, std::string to, TransitionReason reason, std::stop_token stop);

  Role role_;
  Revision token_;
  std::string from_;
  std::string to_;
  TransitionReason reason_;
  std::stop_token stop_;
};

// An error, an exception or the timeout puts the replica into the state "error", until Placement::reset(). Handlers run
// on threads of the participant, several at once, but one at a time for a partition.
using TransitionHandler = Callable<Result<>(Transition&)>;

// The origin of the data of a replica that goes up.
enum class DataOrigin : uint8_t {
  None,          // the transition goes down
  Own,           // this participant is a holder
  Copy,          // this participant is no holder, or may be behind, so it must copy from an online holder
  NewPartition,  // the partition has never had data. The replica begins epoch 1
  NewEpoch,      // no holder is left. The replica begins a new epoch with the data that it has, if any
};

// "none", "own", "copy", "new-partition" or "new-epoch"
WITAN_API std::string_view data_origin_name(DataOrigin origin);

// A transition of Participant::run_with_data(). The holders are read just before a transition up. A transition down
// must run without the servers, so its results here are zero or empty.
//
// In a strict placement, a replica on its way up sends ticket() to primary(), which copies the data and admits the
// replica. If that fails, the handler should still return success: a replica that is up but no holder, also after its
// removal, goes offline after a second (reason Stopped) and up again.
class WITAN_API DataTransition : public Transition {
 public:
  DataOrigin origin() const;
  // The epoch of the partition, or the epoch that this replica begins.
  int64_t epoch() const;
  // The epoch in which this participant was last a holder; 0 if none is recorded. If that is an earlier epoch, the data
  // here may have writes that the partition has lost, so save the data before a copy replaces it.
  int64_t held_epoch() const;
  // The other holders that are online, the primary first.
  const std::vector<Holder>& online_holders() const;
  // The primary among online_holders(); null if there is none.
  const Holder* primary() const;
  // Names this replica for HolderSet::admit(), until the replica's next order. One line of text.
  const std::string& ticket() const;

 private:
  friend class library::ParticipantState;
  DataTransition(Transition transition, std::shared_ptr<const library::TransitionData> data);

  std::shared_ptr<const library::TransitionData> data_;
};

using DataTransitionHandler = Callable<Result<>(DataTransition&)>;

// Names the last write that a replica has stored; {0, 0} without data. A replica has all writes before its version.
// The primary stores a write before it sends the write to the other holders.
struct DataVersion {
  Revision token = 0;    // the fencing token of the primary that made the write
  int64_t sequence = 0;  // rises with each write of that primary

  friend auto operator<=>(const DataVersion&, const DataVersion&) = default;
};

// Runs on threads of the participant, for up to 16 partitions at once, and in any state of the replica: also while the
// replica is offline or in a transition. After an error or an exception, the function is called again each second.
// A promotion waits five seconds for the result, and then counts the holder as absent until the result arrives.
using DataVersionReader = Callable<Result<DataVersion>(int partition)>;

struct DataOptions {
  // The identity of the storage, such as a random text that is created with the data directory; a new one at each start
  // if the data is in memory. Under another identity the participant holds nothing. Up to 100 bytes, as a zone.
  std::string storage{};
  // Needed in a placement that compares versions (witan/data_versions.h). The storage must then differ from that of all
  // other disks.
  DataVersionReader read_version{};
};

struct ParticipantOptions {
  // As in ParticipantInfo.
  std::string id{};
  std::string zone{};
  std::string address{};
  int weight = 1;
  int capacity = 0;
  std::vector<std::string> tags{};

  // How long a participant that stops waits for the controller to hand its replicas over. It then steps down by itself.
  std::chrono::nanoseconds hand_over = std::chrono::seconds(10);
  bool controls = true;  // takes part in the election of the controller
  ControlOptions control{};
  // Gets a line for people when the participant joins, waits for its id or loses its lease. Runs on the thread of
  // run().
  Callable<void(const std::string&)> on_notice{};
  DimensionAmounts capacities{};  // in place of those of the dimensions (witan/placement_weights.h)
};

struct RunOptions {
  Callable<void()> on_start{};  // runs on the thread of run() after the first join
};

// A call of Router::call() or Router::scatter().
struct PartitionRequest {
  std::vector<std::string> keys;  // that belong to the partition; one for Router::call()
  Request call;                   // with the caller's body
};

// As a Handler of a messenger. The next transition of the replica waits until the handler has returned.
using PartitionHandler = Callable<Result<std::string>(const PartitionRequest&, Role&)>;
// As a TaskHandler. The next transition of the replica asks the attempt's stop_token() to stop, and waits for the
// handler, for 3 s or a tenth of the transition's timeout at most. The role is held meanwhile. If the handler then
// fails, or if the role ends, the task is given back without spending the attempt.
using PartitionTaskHandler = Callable<Result<std::string>(TaskAttempt&, Role&)>;

// The id of a task that Participant::work() runs where the partition is: "p<partition>:<id>". Can also name a schedule.
WITAN_API std::string partition_task_id(int partition, std::string_view id);

// Copies share the participant. All functions may be called from any thread.
class WITAN_API Participant {
 public:
  Participant(const Session& session, const std::string& name, ParticipantOptions options);

  // Takes part until `stop` is requested, over any number of lost leases, and while no server answers. After a loss,
  // takes all replicas offline and joins again. After `stop`, hands the replicas over. Returns when all replicas are
  // offline and all handlers have returned. Errors: Invalid for wrong options; NotFound if the placement does not exist
  // or is removed; Corrupt if its definition is unreadable at the start; Exists if another program has the id for
  // longer than the session's TTL and two seconds; Refused during another call of run(), or for a strict
  // placement; Exhausted without threads; at the start, those that keep_trying() covers.
  Result<> run(const std::stop_token& stop, const TransitionHandler& handler, const RunOptions& options = {}) const;
  // As run(), for replicas that keep data, in any placement.
  Result<> run_with_data(const std::stop_token& stop, const DataTransitionHandler& handler,
                         const DataOptions& data = {}, const RunOptions& options = {}) const;

  // Returns the role of a replica that is in `state` or in an earlier state of the model, and in no transition. An
  // empty state means the first one. The next transition of the replica waits until the result is destroyed, so keep
  // the result for one request only. Errors: NotLeader, after which the sender should ask a router again; Invalid for
  // an unknown state.
  Result<Role> enter(int partition, std::string_view state = {}) const;

  // Answers the calls of routers with a method of `messenger`, whose id must be that of this participant. A call that
  // enter() rejects does not reach the handler, and the router sends it again.
  void handle(const Messenger& messenger, const std::string& method, PartitionHandler handler) const;

  // As TaskQueue::work(), but each task runs on a participant that has the task's partition in the first state of the
  // model. The ids of the tasks must come from partition_task_id(); other tasks fail. All workers of the queue must use
  // this function, which sets the name and the rule of `options`.
  Result<> work(const TaskQueue& queue, const std::stop_token& stop, const PartitionTaskHandler& handler,
                WorkOptions options = {}) const;

 private:
  friend class library::ParticipantState;
  std::shared_ptr<library::ParticipantState> state_;
};

}  // namespace witan
