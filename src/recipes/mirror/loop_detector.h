// LoopDetector: ends an active mirror whose writes would return to its source through other mirrors (flows.h).
//
// A mirror publishes its flows, and then reads those of its source. So the last mirror of a loop sees another mirror,
// even if all start at once. It then waits for the return of its own flow before it writes. Its flows are pending
// meanwhile, so that they end no mirror that writes already. The detector keeps reading after that wait.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/connection/election.h"
#include "foundation/base/guard.h"
#include "foundation/env/timer.h"
#include "recipes/mirror/clusters.h"
#include "recipes/mirror/flows.h"

namespace witan::mirror {

class LoopDetector {
 public:
  // No callback runs inside the constructor.
  struct Handlers {
    Task on_clear;     // at most once: the mirror may write
    Task on_denied;    // the source does not show its mirrors, so the detector ends, and lets the mirror write
    Task on_overflow;  // at most once: the detector passes on only a part of the flows, so a loop may stay hidden
    Function<void(Error)> on_error;  // the last callback, which may destroy the detector; Invalid for a loop
  };

  // `clusters` must outlive the detector. `mirror` is Options::id.
  LoopDetector(const Clusters& clusters, client::Place leadership, uint64_t mirror, Handlers handlers);

 private:
  void read();
  void on_records(const client::RangeResponse& records);
  // Whether this mirror would pass a flow of its source back to the keys from which the flow came.
  bool closes_loop(const Flow& flow, bool waits) const;
  // Writes the flows, and reads again.
  void publish(std::string flows);
  // Calls on_clear, unless that has happened.
  void clear();
  void fail_with(const Error& error);

  const Clusters& clusters_;
  const client::Place leadership_;
  const uint64_t mirror_;
  Handlers handlers_;
  uint64_t source_id_ = 0;
  std::optional<uint64_t> destination_id_;  // known after the first write
  std::string published_;
  std::optional<Instant> waits_until_;
  bool is_clear_ = false;
  env::Timer timer_;
  Guard guard_;
};

// The check for a mirror that takes no part in the election: refuses if a flow into the source has the id of the
// destination. `records` are the keys below kMirrorRecords in the source.
Result<> check_no_reverse_mirror(const client::RangeResponse& records, const Prefixes& prefixes,
                                 uint64_t destination_id);

}  // namespace witan::mirror
