// The controller's comparison of the versions of a partition's data (rules P12, P13 and P15). No I/O and no clock.
//
// The record of the holders says who *had* all acknowledged writes. A holder that registers again may have another
// copy of its disk, so it counts as *confirmed* only after the primary has admitted it, or after it had the highest
// version in a comparison. Before each promotion, the controller asks the present holders for their versions:
//
//   - If a confirmed holder has answered, the highest version has all acknowledged writes. Absent holders can only
//     have further writes that were not acknowledged, so the partition does not wait for them.
//   - Otherwise any holder may be the only one with all writes, so all holders must answer.
//   - A timeout *skips* the holders that have not answered. A skipped holder is asked when it returns, and stops the
//     partition if its data is newer than the data with which the partition has gone on.
//   - Any other replica stops the partition if its version shows that a primary has lost writes (ceilings.h).
//
// The holders with the highest version become *eligible*: only they may *claim* the slot of the primary. The rules are
// those of docs/internals/guarantees/placement.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "recipes/placement/ceilings.h"
#include "recipes/placement/holders.h"
#include "recipes/placement/participant_table.h"
#include "recipes/placement/partition.h"
#include "recipes/placement/records.h"

namespace witan::placement {

struct Comparison {
  enum class State : uint8_t {
    Done,     // the partition has a primary or an eligible holder, or has no holders to compare
    Asking,   // an answer of a present holder is missing
    Waiting,  // for another holder, for the timeout, or for an operator
    Stopped,  // a skipped holder has newer data
  };
  struct Question {
    MemberRef member;
    Revision after = 0;  // Inquiry::after
  };

  // Asks for a version that is read later than `after`. Returns null until the key has a version or an error.
  const InquiryKey* ask(const Partition& partition, const MemberRef& member, Revision after);
  // Asks a live member for a version to compare with the ceilings. Returns whether the member has answered.
  bool ask_for_ceilings(const Partition& partition, const MemberRef& member);
  bool has_ceilings() const { return ceilings && !ceilings->list.empty(); }

  State state = State::Done;
  std::vector<Question> questions;  // the inquiries that should exist, with or without their answers
  Members held_back;                // may have newer data than the primary, so they get no replica yet
  std::string obstacle;             // the cause of Waiting and Stopped
  // While Waiting: the holders that could be promoted, and whether the timeout may end the wait.
  std::vector<std::string> available;
  bool may_time_out = false;
  std::optional<CeilingRecord> ceilings;  // as they should be stored, in one transaction with the holders
};

struct ComparisonInput {
  const Partition& partition;
  const Members& target;
  const ParticipantTable& participants;
  const Definition& definition;
  bool timed_out = false;  // Comparison::may_time_out has been true for the timeout of the definition
};

// Changes `holders` to the record that should be stored. The change is valid only as long as the stored record is
// unchanged. Each claim changes the stored record, so that condition also excludes a new primary.
Comparison compare_versions(const ComparisonInput& input, Holders& holders);

}  // namespace witan::placement
