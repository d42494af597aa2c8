// Checkpoint: the key in the destination that tells how far the copy is (docs/formats/mirror.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "client/messages.h"

namespace witan::mirror {

// In place of the id of a cluster: the source has lost revisions that the copy has.
inline constexpr uint64_t kLostSource = 0;

struct Checkpoint {
  uint64_t cluster = 0;           // the id of the source
  std::string prefix;             // in the source
  client::Revision revision = 0;  // the copy has all changes up to this revision; 0: a comparison is unfinished
};

// Both belong to the prefix in the destination.
std::string checkpoint_key(std::string_view prefix);
std::string election_name(std::string_view prefix);

std::string encode(const Checkpoint& checkpoint);
// Error: Corrupt.
Result<Checkpoint> decode_checkpoint(std::string_view value);

}  // namespace witan::mirror
