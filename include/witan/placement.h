// Placement: who serves which partition in which state, while programs come, fail and restart.
//
//   witan::Placement(client, "/placement/db").create({.partitions = 64, .replicas = 3});
//
//   witan::Participant me(session, "/placement/db", {.id = "db1", .zone = "a", .address = address});
//   me.run(stop, [](witan::Transition& t) { return change_role(t.partition(), t.to()); });
//
//   auto primary = witan::Router(client, "/placement/db").find(key);
//
// This header defines and manages a placement. witan/participant.h takes part in one, and witan/router.h reads one.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "witan/callable.h"
#include "witan/client.h"
#include "witan/export.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/wait.h"

namespace witan {

namespace library {
class HolderSetState;
struct PlacementAccess;
}  // namespace library

// ---- The definition -----------------------------------------------------------------------------

// The states of a replica, and the legal transitions between them. `states` lists, in this order:
//   1. the states with a bound, if any. The first replicas of a partition get these states;
//   2. the state of all other replicas, if any;
//   3. states that a replica only passes through, if any;
//   4. the state of a participant without a replica.
// A replica takes the shortest path that passes through no state with a bound. Such a path must exist between any two
// states. "Primary" in these headers means the first state of the model, if that state has a bound.
struct WITAN_API StateModel {
  struct State {
    std::string name;  // 1 to 32 of a-z, 0-9, '_' and '-', but not "error"
    int bound = 0;     // the most replicas of one partition in this state, at any time; 0: no bound

    friend bool operator==(const State&, const State&) = default;
  };
  std::vector<State> states;                                     // 2 to 16
  std::vector<std::pair<std::string, std::string>> transitions;  // from, to

  static StateModel primary_replica();  // offline <-> replica <-> primary (1)
  static StateModel leader_standby();   // offline <-> standby <-> leader (1)
  static StateModel online_offline();   // offline <-> online

  friend bool operator==(const StateModel&, const StateModel&) = default;
};

// Durations are rounded up to milliseconds. `partitions` and `model` cannot change.
struct PlacementSpec {
  int partitions = 0;  // 1 to 100,000; numbered from 0
  int replicas = 1;    // of each partition, with the primary; 1 to 16
  StateModel model = StateModel::primary_replica();
  std::vector<std::string> tags{};  // a participant must have all of them; 32 at most
  // The replicas that a drain leaves to each partition. Below this number, a partition gets replicas on other
  // participants even during the delay. 0: one less than `replicas`, but at least one.
  int min_replicas = 0;
  // How long the replicas of an absent participant wait for its return. Its primaries move at once.
  std::chrono::nanoseconds delay = std::chrono::seconds(30);
  // A transition begins only while fewer than this many run on its participant, and in all. Transitions that replace
  // an absent, leaving or drained primary do not wait.
  int throttle = 10;  // 1 to 1,000
  int total_throttle = 1000;
  std::chrono::nanoseconds transition_timeout = std::chrono::minutes(5);
  // If a larger share of the participants is absent, the placement is frozen until they return or accept_loss().
  int max_absent_percent = 50;
  // Freezes the placement: no participant gets a replica that it did not have. Primaries still move.
  bool maintenance = false;
  // Only controllers with ControlOptions::planner take part in the election, and that planner places the replicas.
  bool own_planner = false;

  friend bool operator==(const PlacementSpec&, const PlacementSpec&) = default;
};

// The holders of a partition are the participants that have its data. These settings say who maintains that set.
struct Durability {
  // false: the controller records each finished copy, and a partition without holders starts again after the delay.
  // true: the primary maintains the holders (HolderSet), and only a holder becomes the primary. Needs a model with one
  // primary, no other bound, and a state for the other replicas. Cannot change.
  bool strict = false;
  // In a strict placement, the fewest holders of an acknowledged write, with the primary; 1 to `replicas`.
  int min_holders = 1;

  friend bool operator==(const Durability&, const Durability&) = default;
};

struct PlacementSettings {
  PlacementSpec spec{};
  Durability durability{};

  friend bool operator==(const PlacementSettings&, const PlacementSettings&) = default;
};

// Ids, zones and tags have 1 to 100 bytes of UTF-8 without control characters. An id has no '/' or ','.
struct ParticipantInfo {
  std::string id{};       // stays the same when the program restarts
  std::string zone{};     // empty: a zone of its own
  std::string address{};  // for routers; any text of 255 bytes at most
  int weight = 1;         // its share of the replicas and primaries; 1 to 10,000
  int capacity = 0;       // the most replicas; 0: no limit
  std::vector<std::string> tags{};

  friend bool operator==(const ParticipantInfo&, const ParticipantInfo&) = default;
};

using DimensionAmounts = std::map<std::string, int64_t>;  // by the name of the dimension

// The partition of a key, from 0 to `partitions` - 1; 0 if `partitions` is below 1. The mapping never changes.
WITAN_API int partition_of(std::string_view key, int partitions);

// ---- Planning -----------------------------------------------------------------------------------

// For each partition the ids of its participants. The first ones get the states with a bound.
using Assignment = std::vector<std::vector<std::string>>;

struct PlanRequest {
  PlacementSpec spec;
  std::vector<ParticipantInfo> participants;  // by id, without addresses; also the absent ones during the delay
  Assignment present;                         // empty: nothing is placed yet
};

// Returns at most `replicas` different participants of the request for each partition. After an error, an exception or
// a wrong result, the present assignment stays, and PlacementStatus::problems has the reason.
using PlacementPlanner = Callable<Result<Assignment>(const PlanRequest&)>;

// The built-in planner, as a pure function. A partition gets fewer replicas if the constraints leave no room.
// Errors: Invalid for a request that breaks a limit.
WITAN_API Result<Assignment> plan_placement(const PlanRequest& request);

struct PlanQuery {
  std::optional<PlacementSpec> spec{};  // in place of the stored one
  std::vector<std::string> without{};   // ids that count as gone
};

struct PlacementPlan {
  struct Move {
    int partition = 0;
    bool primary = false;  // the primary changes; otherwise a replica moves
    std::string from;      // empty: an additional one
    std::string to;        // empty: one less
    std::string why;
  };
  std::vector<Move> moves;            // by partition
  std::vector<std::string> problems;  // replicas that cannot be placed, and why
  std::string frozen;                 // why the moves do not begin; empty if they do
};

// ---- The state ----------------------------------------------------------------------------------

enum class Drain : uint8_t {
  None,
  Evacuate,  // the replicas move to other participants, if those have room
  Restart,   // the replicas go offline, and wait for the participant during the delay
};

struct PlacementStatus {
  struct Replica {
    std::string participant;
    std::string state;           // "error" after a failed transition
    std::string next;            // the state that the replica is told to enter; empty if it has done so
    Revision fencing_token = 0;  // in a state with a bound
    std::string error;
  };
  struct Partition {
    std::vector<Replica> replicas;        // by state, then by id
    std::vector<std::string> preference;  // see prefer()
  };
  struct Member {
    ParticipantInfo info;
    bool live = false;
    bool leaving = false;
    bool expired = false;  // has been absent or drained for longer than the delay
    Drain drain = Drain::None;
    size_t replicas = 0;  // with the primaries
    size_t primaries = 0;
  };

  PlacementSpec spec;
  Revision revision = 0;
  std::string controller;  // its name; empty if there is none
  // No transition runs or is due. Replicas can still be missing, or in the error state.
  bool settled = false;
  std::string frozen;                // why no data moves; empty if data may move
  std::vector<Member> participants;  // by id
  std::vector<Partition> partitions;
  std::vector<std::string> problems;  // unplaced replicas, unreadable keys, and failures of the planner
};

// A participant that has the data of a partition.
struct Holder {
  std::string id;
  std::string storage;   // DataOptions::storage
  std::string address;   // empty unless `present`
  std::string state;     // in which the replica serves; empty if the holder is not online
  bool present = false;  // the participant runs, with this storage
  bool primary = false;

  friend bool operator==(const Holder&, const Holder&) = default;
};

// A participant that was a holder, and was not told to delete its data.
struct FormerHolder {
  std::string id;
  std::string storage;
  int64_t epoch = 0;  // if below the partition's epoch, the participant may have writes that the partition has lost

  friend bool operator==(const FormerHolder&, const FormerHolder&) = default;
};

struct PartitionData {
  // 0: the partition is new. Rises with each start without a holder, so above 1, data may have been lost.
  int64_t epoch = 0;
  std::vector<Holder> holders;
  std::vector<FormerHolder> former;  // the latest first; 32 at most
};

struct DataStatus {
  struct Partition {
    PartitionData data;
    std::string waiting;  // if the partition has no primary for lack of a holder: the cause and the remedy
  };
  PlacementStatus placement;
  Durability durability;
  std::vector<Partition> partitions;
};

struct DrainProgress {
  size_t replicas = 0;  // that the participant still has

  friend bool operator==(const DrainProgress&, const DrainProgress&) = default;
};

struct DrainOptions {
  Drain mode = Drain::Evacuate;
  // Runs after each change: on the thread of drain(), or with a callback on the callback thread.
  Callable<void(const DrainProgress&)> on_progress{};
};

struct ControlOptions {
  std::string name{};  // for people, 100 bytes at most; empty: the participant's id, or "<host>:<process id>"
  // Both functions run on the thread of Placement::control() or Participant::run().
  PlacementPlanner planner{};  // used if PlacementSpec::own_planner is set
  Callable<void(bool leads)> on_leading{};
};

// The name of a placement. Its keys are below "<name>/". Except for create(), ensure() and remove(), all functions
// fail with NotFound if the placement does not exist, and with Corrupt if its definition is unreadable.
class WITAN_API Placement {
 public:
  Placement(const Client& client, std::string name);

  // Creates a placement that is not strict. Changes nothing if the placement exists with an equal spec. Errors:
  // Invalid, with the limit or the missing path of the model; Exists with another spec; Refused while participants of
  // a removed placement of this name still run.
  Result<> create(const PlacementSpec& spec) const;
  // Creates the placement unless it exists, and returns the stored settings. A program may call this at every start,
  // because an operator's changes stay. Errors: as create(), but Exists only for a difference that no update can make:
  // in the partitions, the model or `strict`. After keep_trying(), it waits for the cluster, a right and a quota.
  Result<PlacementSettings> ensure(const PlacementSpec& spec, const Durability& durability = {}) const;
  Result<PlacementSpec> spec() const;
  Result<PlacementSettings> settings() const;
  // Calls `change` with the stored settings, and stores the result; again if someone else was faster. Errors: Invalid;
  // Refused, unless `force`, if the participants would have room for fewer of the wanted replicas than before.
  Result<> update(const Callable<void(PlacementSettings&)>& change, bool force = false) const;
  // Gives a partition to the first participants of `ids` that are live, or absent within the delay, whatever their
  // zones, tags and capacities. An empty list returns the partition to the planner. Errors: Invalid for an unknown
  // partition, a repeated id or more than 32 ids; Refused, unless `force`, for an id that is not known.
  Result<> prefer(int partition, const std::vector<std::string>& ids, bool force = false) const;
  // Deletes the placement. Its participants go offline and end. Errors: NotFound; Refused, unless `force`, while there
  // are participants.
  Result<> remove(bool force = false) const;

  // These three functions read the whole placement at one revision.
  Result<PlacementStatus> status() const;
  Result<DataStatus> data_status() const;
  // The moves from the present assignment to the built-in planner's. Changes nothing. Errors: Refused for a placement
  // with its own planner; NotFound for an unknown id.
  Result<PlacementPlan> plan(const PlanQuery& query = {}) const;

  // Takes all replicas from a participant, and returns when it can stop without harm: its primaries have moved, and
  // each of its partitions has `min_replicas` elsewhere. The participant stays drained until enable(), also after a
  // Timeout or its restart. Errors: NotFound for an unknown id; Timeout.
  Result<> drain(const std::string& id, const Wait& wait, DrainOptions options = {}) const;
  // The destruction of the Watch ends the waiting, but not the drain.
  [[nodiscard]] Watch drain(const std::string& id, DrainOptions options, Callback<void> done) const;
  // Ends a drain. Errors: NotFound for an unknown id.
  Result<> enable(const std::string& id) const;
  // Takes the replicas in the error state offline, so that the controller can start them again. Returns their number.
  // An empty id means all participants. Errors: NotFound for an unknown id; Invalid for an unknown partition.
  Result<size_t> reset(const std::string& id = {}, std::optional<int> partition = {}) const;
  // Gives up the absent participants now, so that their replicas are built anew on others. Returns their ids.
  // The partitions of a strict placement still wait for their holders.
  Result<std::vector<std::string>> accept_loss() const;
  // Gives up the holders of one or all partitions that wait (DataStatus::Partition::waiting). Acknowledged writes may
  // be lost: each partition begins a new epoch, on the latest former holder that is present, or else empty. Returns
  // these partitions. Errors: Invalid for an unknown partition; Refused if the named partition does not wait. A
  // placement that compares versions (witan/data_versions.h) keeps its present holders; in a stopped partition, it
  // gives up the holders with the newer data.
  Result<std::vector<int>> accept_data_loss(std::optional<int> partition = {}) const;

  // Takes part in the election of the controller, without being a participant, until `stop` is requested. Errors:
  // NotFound, also when the placement is removed; Invalid if the placement needs a planner; Refused without
  // permissions.
  Result<> control(const Session& session, const std::stop_token& stop, const ControlOptions& options = {}) const;

 private:
  friend class HolderSet;
  friend struct library::PlacementAccess;

  std::shared_ptr<library::Engine> engine_;
  std::string name_;
};

// The holders of one partition of a strict placement, as its primary maintains them. No acknowledged write is lost if
//   - the primary acknowledges a write only after it has stored the write and replicate() has succeeded;
//   - no write runs between the last step of a copy and the return of admit();
//   - a replica confirms a write only if it has stored that write and all earlier ones;
//   - a replica rejects writes and copies with a lower fencing token than it has seen, or has had as the primary, also
//     after Dropped. It also rejects those for another Holder::storage, and a late copy that is older than its data;
//   - a replica keeps its data until a copy is complete, or until a transition has the reason Dropped.
//
// A restore of the cluster brings back old holders ("After a restore" in docs/learn/library/placement.md). A replica
// must therefore fail a transition with the origin Own if its data is missing and cannot be copied, and must save its
// data before a copy that lacks acknowledged writes replaces the data.
//
// Use one object for a fencing token, because replicate() remembers the holders. Copies share that memory. All
// functions may be called from any thread, and run one at a time. Their errors: Refused with is_lost() if the token is
// not the primary's; Invalid for an unknown partition, or a placement that is not strict; those of the servers.
class WITAN_API HolderSet {
 public:
  // Sends no request. `fencing_token` is the primary's, and is valid from the start of the transition to the primary.
  HolderSet(const Placement& placement, int partition, Revision fencing_token);

  // Calls `send` for each holder other than the primary, and removes the holders for which `send` fails. `send` must
  // not call this object. Needs the servers only at the first call, and after a failure or a change. After an error,
  // the write must not be acknowledged, but may survive. Errors: Refused if fewer than `min_holders` have the write.
  Result<> replicate(const Callable<Result<>(const Holder&)>& send) const;

  // Makes a replica a holder. The replica must have all earlier writes. `ticket` is its DataTransition::ticket(). A
  // program without replicate() must treat the replica as a holder after an error, too, until remove() succeeds.
  // Errors: Refused if the replica has restarted or has another order by now; Invalid for a text that is no ticket.
  Result<> admit(std::string_view ticket) const;
  // After a success, `id` is no holder, and no earlier admit() can take effect. Errors: Refused if fewer than
  // `min_holders` would remain; Invalid for the primary's own id.
  Result<> remove(const std::string& id) const;
  // Reads the holders from the servers.
  // replicate() obeys a higher `min_holders` only after read(), admit() or remove().
  Result<PartitionData> read() const;

 private:
  std::shared_ptr<library::HolderSetState> state_;
};

}  // namespace witan
