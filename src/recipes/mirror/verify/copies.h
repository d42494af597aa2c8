// check_mirror(): checks a copy whose source is another prefix of the same cluster. The rules:
//
//   equal       at each checkpoint, the copy equals the source at the revision that the checkpoint names. At a partial
//               checkpoint, each key may instead have its state of the next revision
//   checkpoint  the copy changes only together with its checkpoint
//   backwards   the revisions of checkpoints never fall, except to 0 for a comparison
//   once        a mirror that ends with success has copied all changes that were acknowledged before its start
//   verdict     a verification counts exactly the differences, at a revision that has those changes, too
//   ended       no lasting mirror ends by itself, because all faults pass
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/truth.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

struct MirrorHistory {
  struct Checkpoint {
    int64_t revision = 0;  // of the source; 0: a comparison is unfinished
    bool partial = false;
  };
  struct Revisions {
    int64_t source = 0;
    int64_t copy = 0;
  };
  struct Success {
    int64_t acknowledged = 0;  // the last change of the source before the start
    Instant ended;
  };
  struct Verification {
    int64_t acknowledged = 0;  // as above
    Revisions compared;
    uint64_t differences = 0;
  };

  // Returns the keys, without their prefix, that have another value or exist on only one side.
  std::set<std::string> differences(const Truth& truth, Revisions revisions) const;

  std::string source;  // the prefixes
  std::string copy;
  std::map<int64_t, Checkpoint> checkpoints;  // by the revision of their write
  std::vector<Success> successes;
  std::vector<Verification> verifications;
  std::vector<std::string> ends;  // the errors of lasting mirrors
};

std::vector<Violation> check_mirror(const Truth& truth, const MirrorHistory& history);

}  // namespace witan::verify
