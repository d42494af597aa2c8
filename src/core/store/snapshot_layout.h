// Constants of the snapshot format: docs/internals/formats/snapshot.md. Only for the encoder, the decoder and their
// tests.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string_view>

#include "core/store/feature_level.h"

namespace witan::store {

inline constexpr std::string_view kSnapshotMagic = "WITANSTO";
// Format 1 has no Znode and Hidden records, format 2 no ending leases, format 3 no level in its digest, format 4 no
// Access and FormerAcl records and no owners of leases, format 5 no Quota records, format 6 no FormerZnode records,
// format 7 no limits of memory and no skipped revisions. The decoder reads all of them.
inline constexpr uint32_t kSnapshotFormat = 8;
// A state is written in the format that the oldest program of its feature level reads.
constexpr uint32_t snapshot_format_at(uint32_t level) {
  if (level >= kFeatureOfRestores) return 8;
  if (level >= kFeatureOfRecovery) return 7;
  if (level >= kFeatureOfQuotas) return 6;
  if (level >= kFeatureOfAccess) return 5;
  return level >= kFeatureOfLevels ? 4 : level >= kFeatureOfEnding ? 3 : 2;
}
inline constexpr size_t kSnapshotPrologue = 12;  // magic and format

// A record consists of its type, its length as a varint, and fields in protobuf's wire format. Records are in the order
// of place_of().
enum class RecordType : uint8_t {
  Position = 1,  // exactly one
  Alarm = 2,
  Lease = 3,      // by id
  Directory = 4,  // by path
  Key = 5,        // by key; the version at the compacted revision, if it was written before that revision
  Batch = 6,      // a revision, starting with the compacted one; its Change records follow
  Change = 7,
  End = 8,           // exactly one, followed by the checksum
  Znode = 9,         // by path; access list, kind, time to live
  Hidden = 10,       // by path; a znode below /zookeeper
  Access = 11,       // at most one; the encoded auth::Tables
  FormerAcl = 12,    // by path; the access list of a deleted znode
  Quota = 13,        // by prefix; the limits
  FormerZnode = 14,  // by revision
};
constexpr int place_of(RecordType type) {
  constexpr int kPlaces[] = {0, 1, 2, 5, 6, 11, 12, 13, 14, 7, 8, 3, 9, 4, 10};
  const auto index = static_cast<size_t>(type);
  return index < std::size(kPlaces) ? kPlaces[index] : 0;
}

// Records are at most a key and a value long. The decoder rejects longer records.
inline constexpr uint64_t kMaxRecord = uint64_t{1} << 30;

}  // namespace witan::store
