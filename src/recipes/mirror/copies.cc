#include "recipes/mirror/copies.h"

#include <algorithm>

#include "foundation/base/planted.h"
#include "recipes/mirror/changes.h"
#include "recipes/mirror/checkpoint.h"

namespace witan::mirror {
namespace {

CopyRecords records_of_copy(const std::string& prefix, const std::vector<client::KeyValue>& records) {
  const std::string checkpoint = checkpoint_key(prefix);
  const std::string fence = fence_key(prefix);
  const std::string election = election_name(prefix) + '/';
  CopyRecords copy{.prefix = prefix};
  for (const client::KeyValue& record : records) {
    if (record.key == checkpoint) {
      copy.stored = record;
    } else if (record.key == fence) {
      copy.fence = record;
    } else if (record.key.starts_with(election)) {
      copy.candidates.push_back(record);
    }
  }
  return copy;
}

}  // namespace

// A demotion replaces the checkpoint first, and an operator may have deleted the fence. So either mark is enough.
client::Revision CopyRecords::promoted_at() const {
  if (fence) return fence->mod_revision;
  return decode_checkpoint(stored.value).value_or(Checkpoint()).promoted ? stored.mod_revision : 0;
}

// An earlier release has left no record of other clients' writes, so all keys up to its last write count as its own.
// A repeated promotion writes the checkpoint again after the applications' writes, but keeps the creation of the fence.
client::Revision CopyRecords::checked() const {
  const client::Revision recorded = decode_checkpoint(stored.value).value_or(Checkpoint()).checked;
  if (recorded != 0) return std::min(recorded, stored.mod_revision);
  return fence ? std::min(fence->create_revision, stored.mod_revision) : stored.mod_revision;
}

Copies Copies::around(const std::string& prefix, const std::vector<client::KeyValue>& records) {
  Copies copies{.own = records_of_copy(prefix, records)};
  if (planted(Bug::PromotionOfExactPrefix)) return copies;
  for (const std::string& other : copies_in(records)) {
    const bool overlaps = other != prefix && Prefixes{prefix, other}.overlap();
    if (overlaps) copies.overlapping.push_back(records_of_copy(other, records));
  }
  return copies;
}

const CopyRecords* Copies::last_promoted() const {
  const CopyRecords* last = own.promoted_at() == 0 ? nullptr : &own;
  for (const CopyRecords& other : overlapping) {
    const bool counts = other.promoted_at() > own.stored.mod_revision;
    if (counts && (last == nullptr || other.promoted_at() > last->promoted_at())) last = &other;
  }
  return last;
}

}  // namespace witan::mirror
