// StateProof: finds out by reads whether a range has the same keys and values as at an earlier revision, the base.
// Private to this module: see ViewWatch.
//
//   1. If no present key was written after the base, each present key existed at the base, with the same value.
//   2. If the base also had the same number of keys, it had no other key.
//
// Keys that were both created and deleted after the base leave no trace, so the proof does not exclude their events.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/connection/api.h"
#include "client/connection/messages.h"
#include "client/connection/pager.h"
#include "foundation/base/guard.h"

namespace witan::client {

// Reads all keys without their values. A filter by revision would save the transfer, but etcd ignores the limit of a
// filtered read while it loads the values, so one request could take all its memory.
class StateProof {
 public:
  struct Claim {
    std::string key;
    std::string range_end;  // as in RangeRequest
    Revision base = 0;
    std::optional<int64_t> keys;  // their number at the base; none: the proof counts them in the history
    Revision target = 0;          // a proof for a lower revision is not wanted
  };
  enum class Verdict : uint8_t {
    Unchanged,
    Changed,
    Undecided,  // the cluster is below the target, or a read has failed for a passing reason
  };
  struct Outcome {
    Verdict verdict = Verdict::Undecided;
    // The others are set with Unchanged, and describe the present state.
    Revision revision = 0;
    uint64_t cluster = 0;
    int64_t keys = 0;
  };

  // Calls `done` once, unless the proof is destroyed before; `done` may destroy the proof. Errors:
  //   OutOfRange   the keys of the base cannot be counted, because its history was compacted
  //   others       the servers refuse the range
  StateProof(Api& api, Claim claim, Api::Done<Outcome> done);

 private:
  // Reads the present keys. Requires claim_.keys.
  void read_keys();
  // Applies step 1 to each page, and step 2 after the last page.
  void on_page(const Result<RangeResponse>& page);
  // Stops the reads, and calls `done`.
  void finish(Result<Outcome> outcome);

  Api& api_;
  Claim claim_;
  Api::Done<Outcome> done_;
  std::optional<Pager> pager_;
  Guard guard_;
};

}  // namespace witan::client
