// Partition: the keys of one partition as its controller knows them, and their meaning for a decision.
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
  StateId state = 0;  // the initial state without a readable report, and in the error state
  Revision acknowledged = 0;
  Revision token = 0;
  std::string error{};  // set exactly in the error state
};

struct InquiryKey {
  MemberRef member;
  Revision incarnation = 0;
  Revision modified = 0;
  Inquiry inquiry;  // if unreadable, older than any revision
};

struct Partition {
  struct Slot {
    Situation::Slot slot;
    std::string holder;
    Revision token = 0;
  };

  // Takes a change of one of the partition's keys.
  // Errors: the value is unreadable.
  Result<> apply(const ParsedKey& key, const client::Event& change, const Model& model, ParticipantTable& participants);
  // Null if the member's present registration has no order and no report.
  const ReplicaKeys* replica_of(const Member& member) const;
  // Null if the member's present registration has no inquiry.
  const InquiryKey* inquiry_of(const Member& member) const;
  Candidate candidate(const Member& member, const Model& model) const;
  std::vector<Situation::Slot> taken_slots(const Model& model) const;

  std::vector<ReplicaKeys> replicas;
  std::vector<Slot> slots;
  // The participants that have been given the partition's data and should keep it, the primary first. They get their
  // replicas back after an absence, even in a frozen placement.
  Members owners;
  Revision owners_modified = 0;
  bool owners_damaged = false;     // the key does not hold `owners`
  bool tracks_holders = false;     // IdList::tracks_holders of the owners
  std::optional<Holders> holders;  // the last readable value
  Revision holders_modified = 0;
  bool holders_damaged = false;  // the key does not hold `holders`
  Members preference;
  std::vector<InquiryKey> inquiries;
  NamedAmounts weights;
};

}  // namespace witan::placement
