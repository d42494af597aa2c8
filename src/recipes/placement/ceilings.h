// Ceilings: the evidence that the disk of a partition's primary went back to an older copy (rule P15). No I/O.
//
// A primary stores each write before it sends the write, so no replica can be ahead of the primary under the primary's
// own fencing token. When the last primary returns after all holders were down, the version from which the partition
// goes on is therefore a *ceiling* for that token. A replica above a ceiling has writes that the primary has lost:
//
//   1. a is the primary with the token 41. a and b store 41:100. b crashes, and a removes b from the holders.
//   2. a crashes, and returns with a copy of its disk that has 41:10. a is promoted again, so 41:10 is a ceiling.
//   3. b returns with 41:100 (VersionsTest.RemovedReplicaRevealsAPrimaryWhoseDiskWentBack).
//
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <optional>
#include <vector>

#include "recipes/placement/holders.h"
#include "recipes/placement/keys.h"

namespace witan::placement {

struct Ceiling {
  bool covers(Revision token) const { return since < token && token <= until; }

  // The revisions of the comparisons before and after the primary's claim. They stand for the token, because no
  // controller may have been running while the primary had its slot.
  Revision since = 0;
  Revision until = 0;
  Version version{};
  // The participants that had left the holders with their data, and have not reported a version since.
  std::vector<Holder> witnesses{};

  friend bool operator==(const Ceiling&, const Ceiling&) = default;
};

// Is stored with the partition's owners, which only controllers write. The record of the holders is no safe place,
// because participants of 0.4 rewrite that record without the fields that they do not know.
struct CeilingRecord {
  // Adds the ceiling of the last primary, and drops the least useful ceiling if the list is full.
  void add(Ceiling ceiling);
  // Notes a comparison at `revision`, after which the partition goes on from `best`.
  void note_comparison(Revision revision, const Version& best);
  // Returns the ceiling's version if `version` is above the ceiling of its token.
  std::optional<Version> exceeded_by(const Version& version) const;

  std::vector<Holder> witnesses() const;
  bool is_witness(const Holder& running) const;
  void forget_witness(const Holder& running);

  Epoch epoch = 0;              // a later epoch voids the record, because the operator has accepted a loss
  Revision compared = 0;        // any token above this revision belongs to the last primary
  std::vector<Ceiling> list{};  // the oldest first

  friend bool operator==(const CeilingRecord&, const CeilingRecord&) = default;
};

}  // namespace witan::placement
