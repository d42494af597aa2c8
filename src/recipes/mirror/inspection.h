// Inspection: the state of a copy and of its source, from which a mirror or a verification starts.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "foundation/base/time.h"
#include "recipes/mirror/checkpoint.h"
#include "recipes/mirror/clusters.h"
#include "recipes/mirror/copies.h"

namespace witan::mirror {

inline constexpr Duration kCheckpointPoll = milliseconds(100);  // between inspections that wait for another mirror

struct Inspection {
  // The destination, at one revision.
  uint64_t destination_id = 0;
  client::Revision destination_revision = 0;
  Copies copies;
  bool sees_other_copies = true;           // false: the client may read only the records of its own prefix
  std::optional<std::string> first_key{};  // below the prefix

  // The source, which is read afterwards, so that only a loss puts a checkpoint ahead of it.
  Instant begun{};  // before both reads
  client::ResponseHeader source{};
};

// Reads both clusters. Errors name their cluster.
void inspect(const Clusters& clusters, client::Api::Done<Inspection> done);
// The same, without the fields of the source.
void inspect_destination(const Clusters& clusters, client::Api::Done<Inspection> done);

}  // namespace witan::mirror
