// The controller's knowledge of who has the data of a partition, from the partition's keys (rules P9 to P11). No I/O.
//
// A *holder* is a participant that is recorded as having the data. In a *strict* placement, the primary maintains that
// record. In other placements, the controller infers the holders: a replica joins when it has come up while a holder
// served, and leaves when it fails or is offline while others take writes. A start without any holder begins a new
// *epoch*; if a holder has named its storage, that needs an operator. A replica *claims* a *slot*, a lock key, before
// it becomes the primary. The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "recipes/placement/holders.h"
#include "recipes/placement/participant_table.h"
#include "recipes/placement/partition.h"
#include "recipes/placement/records.h"

namespace witan::placement {

// Returns the holders as they should be stored. None: a strict placement has lost the record, and has no primary.
std::optional<Holders> track_holders(const Partition& partition, const Definition& definition);

// The member of a holder or former holder; null unless the member is live with the entry's storage.
MemberRef present_member(const Holder& entry, const ParticipantTable& participants);

// Why a holder cannot be promoted, such as "is absent". Requires such a holder.
std::string hindrance_of(const Holder& holder, const ParticipantTable& participants);

// The best that the holders of a partition offer.
enum class Supply : uint8_t {
  Present,  // a holder is online, or can come online
  Awaited,  // the partition waits for a holder
  None,     // a replica may begin an epoch
};
Supply supply_of(const Partition& partition, const std::optional<Holders>& holders,
                 const ParticipantTable& participants, const Definition& definition);

}  // namespace witan::placement
