// Verification: finds out whether a copy equals its source, at a revision that the source has at the start or later.
// Only reads, and takes no part in the election.
//
// The source may change meanwhile. So the verification waits until a mirror's checkpoint has reached that revision,
// and compares the copy as it was at that checkpoint with the revision that the checkpoint names. Without a mirror
// that makes progress, it compares the present states.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/guard.h"
#include "foundation/base/log.h"
#include "foundation/env/timer.h"
#include "recipes/mirror/comparison.h"
#include "recipes/mirror/judgement.h"

namespace witan::mirror {

struct Findings {
  static constexpr size_t kMostExamples = 20;  // fit on a screen
  struct Example {
    Difference::Kind kind = Difference::Kind::Missing;
    std::string key;  // in the destination
  };

  bool equal() const { return missing + different + extra == 0; }

  Comparison::Revisions revisions;  // that were compared
  bool at_checkpoint = false;       // the checkpoint claims that these revisions are equal
  int64_t keys = 0;                 // of the source
  uint64_t missing = 0;
  uint64_t different = 0;
  uint64_t extra = 0;
  std::vector<Example> examples;        // the first differences
  std::string obstacle;                 // why no mirror and no repair can continue the copy; empty if they can
  std::optional<Change> largest_write;  // among those that would remove the differences
};

class Verification {
 public:
  // Calls `done` once, unless this object has ended. `done` must not destroy the object. Errors name their cluster.
  // With `revisions`, compares these at once, and a compaction is the error OutOfRange.
  Verification(Clusters clusters, Function<void(Result<Findings>)> done, Logger log,
               std::optional<Comparison::Revisions> revisions = std::nullopt,
               size_t most_examples = Findings::kMostExamples);

  // Passes each difference to `observer`, in the order of the keys. Requires `revisions`, so that no difference
  // repeats.
  void observe(Function<void(const Difference&)> observer) { observer_ = std::move(observer); }

 private:
  // Reads the checkpoint and the revision of the source.
  void read_state();
  // Starts the comparison, or waits for the mirror.
  void on_state(const Inspection& found);
  // Compares the next page, or reports the findings after the last page.
  void compare();
  // Begins again after a compaction, or reports the error.
  void on_error(const Error& error);
  // Logs a line about the progress, at most once in kReportInterval.
  void report(const std::string& line);

  const Clusters clusters_;
  Function<void(Result<Findings>)> done_;
  Function<void(const Difference&)> observer_;
  const Logger log_;
  const size_t most_examples_;
  int attempt_ = 1;
  client::Revision target_ = 0;     // of the source at the start of this attempt
  client::Revision stored_at_ = 0;  // the revision of the checkpoint in the destination
  Instant stored_since_;            // when stored_at_ was first seen
  Instant next_report_;
  std::optional<Comparison> comparison_;
  Findings findings_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::mirror
