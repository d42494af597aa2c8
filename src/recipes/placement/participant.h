// Participant: the life cycle of a process that hosts replicas of a placement.
//
// The participant reads the placement's definition, and registers its id with a key under its lease. While the
// registration lasts, a Replicas object carries out the controller's orders. After the loss of the lease or the key,
// the replicas go offline, and the participant registers again:
//
//   Unregistered -> Registering -> Registered -> SteppingDown -> Deregistering -> Unregistered (-> Ended)
//
// stop() begins a *hand-over*: the participant marks its registration as leaving, and serves until the controller has
// moved the replicas away. A participant can also be a candidate in the election of the controller.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/backoff.h"
#include "client/connection/batcher.h"
#include "client/connection/queue.h"
#include "client/connection/session.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"
#include "recipes/placement/controller.h"
#include "recipes/placement/definition_watch.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/records.h"
#include "recipes/placement/replicas.h"
#include "recipes/placement/version_answers.h"

namespace witan::placement {

struct ParticipantOptions {
  std::string id;                                 // must pass check_id()
  Profile profile{};                              // must pass check()
  Duration hand_over = seconds(10);               // between stop() and stepping down without orders
  Duration patience = seconds(12);                // the longest wait for the id, or for a right with roles
  std::optional<ControllerOptions> controller{};  // none: does not stand for election
  bool keeps_data = true;                         // false: refuses a strict placement
};

// All calls and callbacks run on the loop of the session. Callbacks must not call or destroy the participant.
class Participant {
 public:
  struct Handlers {
    ReplicaHandlers replicas;
    ControllerHandlers controller;  // without on_error
    // Runs once, before all handlers of replicas. The model does not change afterwards.
    Function<void(const Model&)> on_model;
    Function<void(std::string)> on_notice;
    // The last callback, after stop() or after an error that a retry would repeat. No handler runs any more.
    Function<void(Result<>)> on_end;
    Task on_start = nullptr;               // runs once, when the participant has joined for the first time
    VersionReader read_version = nullptr;  // null: refuses a placement that compares versions
  };

  // `session` must outlive the participant.
  Participant(client::Session& session, Keys keys, ParticipantOptions options, Handlers handlers);
  // Before on_end, the destruction is a crash: the slots stay until the lease ends.
  ~Participant();

  // As in Replicas. `incarnation` is the result of incarnation() when the role was granted.
  void finish(PartitionId partition, const Result<>& outcome);
  void release(Revision incarnation, PartitionId partition, uint64_t role);
  // The number of the present registration; 0 if there is none.
  Revision incarnation() const { return replicas_ ? replicas_->incarnation().number : 0; }
  // Asks the controller to hand the replicas over, and ends when they are offline.
  void stop();

 private:
  // The first definition starts the registration and the controller.
  void on_definition(const Result<Definition>& definition);
  client::Life life() const { return place_.lease == 0 ? client::Life::Starting : client::Life::Running; }
  // The servers refuse a read or write of the replicas, which repeat it. Aborts, or waits; but leaves the roles to
  // other participants if the refusals outlast the patience.
  void on_refusal(const Error& error);
  // Whether the last refusal is so recent that its retry may still follow.
  bool is_refused() const;
  // Stops without a hand-over. The first error becomes the result.
  void abort(const Error& error);
  // Takes the replicas offline without orders.
  void step_down();
  // Enters the next phase when the replicas are gone, and finally calls on_end.
  void reconcile();
  // The replicas of the present registration, and those of superseded registrations.
  std::vector<Replicas*> all_replicas() const;

  // The value of the registration.
  Profile profile() const;
  // Registers, which waits while another registration has the id.
  void register_id();
  void on_registered(const Result<client::Place>& place);
  // During that wait, reads the registrations of the id, and aborts if one outlasts the patience.
  void check_for_duplicate();
  void on_registrations(const client::RangeResponse& registrations);
  // Ends all roles at once, after the loss of the lease or of the key.
  void on_registration_lost(const std::string& why);
  // Ends the lost registration without waiting for its handlers, so that a slow handler blocks only its own partition.
  // The old replicas move to superseded_, and go offline there.
  void supersede();
  // Marks the registration, so that the controller hands the replicas over.
  void announce_leaving();
  // Marks the member's key likewise, and then ends the announcement.
  void record_leaving();
  // These three steps delete the registration, delete its orders, and register again unless the participant stops.
  void deregister();
  void delete_orders();
  void on_deregistered();

  client::Session& session_;
  client::Api& api_;
  const Keys keys_;
  const ParticipantOptions options_;
  Handlers handlers_;
  client::Session::ListenerId listener_ = 0;
  std::optional<Definition> definition_;
  std::optional<Controller> controller_;

  enum class Phase : uint8_t {
    Unregistered,
    Registering,
    Registered,
    SteppingDown,   // the replicas step down, because the registration is lost or the participant ends
    Deregistering,  // no replica is left, except for superseded ones
    Ended,
  } phase_ = Phase::Unregistered;
  client::Ticket ticket_ = 0;  // of the request in the session's lock queue for the id
  client::Place place_;        // the key, lease and create revision of the last registration
  struct Duplicate {
    Revision created = 0;
    Instant seen_since;
    uint64_t term = 0;  // of Raft
  };
  std::optional<Duplicate> duplicate_;  // the other registration that has the id
  struct Refusals {
    Instant first;
    Instant last;
  };
  std::optional<Refusals> refusals_;  // the latest series, which the participant has waited for
  HandlerLedger ledger_;
  std::vector<std::unique_ptr<Replicas>> superseded_;  // of lost registrations, until they are offline
  std::unique_ptr<Replicas> replicas_;                 // exactly in the phases Registered and SteppingDown
  std::optional<VersionAnswers> answers_;              // as long as replicas_, if the program reports versions
  // Announced: the registration says that the participant leaves.
  enum class Stop : uint8_t { None, Requested, Announced } stop_ = Stop::None;
  Result<> result_;

  client::Backoff backoff_;
  client::Batcher batcher_;
  env::Timer timer_;  // for the next step of the present phase
  env::Timer hand_over_;
  env::OncePerTurn reconcile_;
  DefinitionWatch definition_watch_;
  std::unique_ptr<Guard> phase_guard_;  // drops the callbacks of a phase that has ended
  Guard guard_;
};

}  // namespace witan::placement
