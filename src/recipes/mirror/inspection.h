// Inspection: the state of a copy and of its source, from which a mirror or a verification starts.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "foundation/base/time.h"
#include "recipes/mirror/checkpoint.h"
#include "recipes/mirror/clusters.h"

namespace witan::mirror {

inline constexpr Duration kCheckpointPoll = milliseconds(100);  // between inspections that wait for another mirror

struct Inspection {
  // Returns the checkpoint of this source; its revision is 0 for an empty prefix without a checkpoint. Errors:
  //   Invalid  the prefix is promoted, has foreign keys, or has the copy of another source or of a lost source
  //   Corrupt  the checkpoint is unreadable
  Result<Checkpoint> own_checkpoint(const Prefixes& prefixes) const;
  // The same, but a checkpoint that is ahead of the source is an error, too.
  Result<Checkpoint> continuable_checkpoint(const Prefixes& prefixes) const;

  // The destination, at one revision.
  uint64_t destination_id = 0;
  client::Revision destination_revision = 0;
  client::KeyValue stored;                // the key of the checkpoint; its mod_revision is 0 if it does not exist
  std::optional<std::string> first_key;   // below the prefix
  int64_t mirrors = 0;                    // in the election
  std::optional<client::KeyValue> fence;  // of a promoted copy (promotion.h)

  // The source, which is read afterwards, so that only a loss puts a checkpoint ahead of it.
  Instant begun;  // before both reads
  client::ResponseHeader source;
};

// Returns two requests, one of which finds the first key below `prefix` that is not below /witan/.
std::array<client::RangeRequest, 2> first_key_requests(const std::string& prefix);

// Reads both clusters. Errors name their cluster.
void inspect(const Clusters& clusters, client::Api::Done<Inspection> done);

// The error for a copy that has revisions which its source lacks.
Error lost_source();

}  // namespace witan::mirror
