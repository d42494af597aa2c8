// Copies: what the records of a destination say about one copy, and about the copies that overlap it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/connection/messages.h"

namespace witan::mirror {

// The records of one prefix (docs/internals/formats/mirror.md).
struct CopyRecords {
  // The revision of the last promotion; 0 if the copy is not promoted.
  client::Revision promoted_at() const;
  // Checkpoint::checked, or its substitute for the checkpoint of an earlier release; 0 without a checkpoint.
  client::Revision checked() const;

  std::string prefix;
  client::KeyValue stored{};                   // the key of the checkpoint; its mod_revision is 0 if it does not exist
  std::vector<client::KeyValue> candidates{};  // the mirrors in the election
  std::optional<client::KeyValue> fence{};     // promotion.h
};

struct Copies {
  // `records` are keys below kMirrorRecords.
  static Copies around(const std::string& prefix, const std::vector<client::KeyValue>& records);

  // Returns the last promoted copy among those that protect a key of `own`; null if there is none.
  //
  // The promotion of an overlapping copy counts until a mirror of `own` writes again, which only a demotion can do. So
  // the demotion of one prefix does not have to change the records of another.
  const CopyRecords* last_promoted() const;
  client::Revision promoted_at() const { return last_promoted() == nullptr ? 0 : last_promoted()->promoted_at(); }

  CopyRecords own;
  std::vector<CopyRecords> overlapping{};  // with a wider or a narrower prefix
};

}  // namespace witan::mirror
