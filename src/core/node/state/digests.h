// Digests of the members' states, and the decision which members are in the minority (core S7). No I/O, no clock.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "core/raft/types.h"
#include "core/store/store.h"

namespace witan::node {

// Digests after each of the newest entries. Members apply at different speeds, but must compare the same entry.
class DigestLog {
 public:
  // Called after every applied entry, in order.
  void record(raft::Index index, const store::Digest& digest);
  // Removes all digests, because the state was replaced by another one.
  void clear();
  // nullopt: not recorded, or older than the newest kSlots entries.
  std::optional<store::Digest> at(raft::Index index) const;
  raft::Index newest() const { return newest_; }

 private:
  struct Slot {
    raft::Index index;  // 0: empty
    store::Digest digest;
  };
  static constexpr size_t kSlots = 4096;

  std::vector<Slot> slots_ = std::vector<Slot>(kSlots);  // entry i is in slot i % kSlots
  raft::Index newest_;
};

struct DigestReport {
  MemberId member;
  bool voter = false;
  store::Digest digest;
};

// The result of compare_digests().
struct DigestComparison {
  std::vector<MemberId> majority;  // members with the digest that more than half of all voters have; may be empty
  std::vector<MemberId> minority;  // all other members, if there is a majority
  bool split = false;              // the digests differ and none has a majority
};

// `voters` is the number of voters in the configuration, including those without a report. All reports must be for the
// same entry.
DigestComparison compare_digests(const std::vector<DigestReport>& reports, size_t voters);

}  // namespace witan::node
