// Partition: the controller's decoded copy of the keys of one partition, updated from watch events. No I/O.
//
// The controller and the participants communicate only through keys (docs/internals/formats/placement.md):
//
//   order       the state that a replica should enter; written by the controller
//   report      the state that the replica has, and the last order that it has answered; written by the participant
//   slot        the lock that a replica needs for a state with a bound, such as the primary
//   owners      the participants to which the partition is assigned
//   holders     the participants that have the partition's data
//   inquiry     the controller's question for the version of a replica's data, with the answer
//   preference  an operator's list of participants, which overrides the planner
//
// Orders, reports and inquiries belong to one *incarnation* of a participant: the create revision of its registration.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/messages.h"
#include "recipes/placement/decision.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/model.h"
#include "recipes/placement/participant_table.h"

namespace witan::placement {

using Members = std::vector<MemberRef>;

// The order and the report of one registration. A revision is 0 if the key does not exist.
struct ReplicaKeys {
  // Keys of an earlier registration mean nothing. They vanish with its lease.
  bool is_current() const { return incarnation == member->incarnation(); }
  // Whether a transition is outstanding: the order is deleted or unanswered, or the replica has left the ordered state
  // without an error.
  bool is_pending() const {
    return order_modified == 0 || acknowledged != order_modified || (error.empty() && state != ordered);
  }
  // Whether the replica serves, and is not told to stop serving.
  bool is_up(const Model& model) const { return model.serves(state) && (!ordered || model.serves(*ordered)); }

  MemberRef member;
  Revision incarnation = 0;
  Revision order_created = 0;
  Revision order_modified = 0;
  std::optional<StateId> ordered{};  // none: absent or unreadable
  uint32_t slot = 0;
  Epoch epoch = 0;  // Order::epoch
  Revision report_created = 0;
  Revision report_modified = 0;
  StateId state = 0;          // the initial state without a readable report, and in the error state
  Revision acknowledged = 0;  // the mod revision of the last order that the report answers
  Revision token = 0;         // the fencing token, in a state with a bound
  std::string error{};        // set exactly in the error state
};

struct InquiryKey {
  MemberRef member;
  Revision incarnation = 0;
  Revision modified = 0;
  Inquiry inquiry;  // the default if the value is unreadable, which counts as outdated
};

struct Partition {
  struct Slot {
    DecisionInput::Slot slot;
    std::string holder;  // the id of the participant that has the slot
    Revision token = 0;  // the fencing token: the create revision of the key
  };

  // Takes a change of one of the partition's keys.
  // Errors: the value is unreadable.
  Result<> apply(const ParsedKey& key, const client::Event& change, const Model& model, ParticipantTable& participants);
  // Null if the member's present registration has no order and no report.
  const ReplicaKeys* replica_of(const Member& member) const;
  // Null if the member's present registration has no inquiry.
  const InquiryKey* inquiry_of(const Member& member) const;
  // Describes the member's replica for decide(), without the target and the holders. Requires a live member.
  Candidate candidate(const Member& member, const Model& model) const;
  // The slots that a new order must not name: those that exist, and those that a replica is about to take.
  std::vector<DecisionInput::Slot> taken_slots(const Model& model) const;

  std::vector<ReplicaKeys> replicas;
  std::vector<Slot> slots;
  // The participants that have been given the partition's data and should keep it, the primary first. They get their
  // replicas back after an absence, even in a frozen placement.
  Members owners;
  Revision owners_modified = 0;
  bool owners_damaged = false;            // the key is deleted, unreadable or outdated, and must be written again
  bool tracks_holders = false;            // IdList::tracks_holders of the owners
  std::optional<CeilingRecord> ceilings;  // IdList::ceilings of the owners
  std::optional<Holders> holders;         // the last readable value
  Revision holders_modified = 0;
  bool holders_damaged = false;  // the key is deleted or unreadable, and must be written again
  Members preference;
  std::vector<InquiryKey> inquiries;
  NamedAmounts weights;
};

}  // namespace witan::placement
