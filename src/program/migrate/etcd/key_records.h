// The records of etcd for keys, leases and the compacted revision: docs/internals/formats/etcd-snapshot.md. The
// functions that read fail with Corrupt and the offset, or with Io; those that write fail with Io.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/store/history_builder.h"
#include "program/migrate/etcd/bolt_reader.h"
#include "program/migrate/etcd/bolt_writer.h"

namespace witan::migrate::etcd {

inline constexpr std::string_view kKeyBucket = "key";
inline constexpr std::string_view kLeaseBucket = "lease";
inline constexpr std::string_view kMetaBucket = "meta";

std::string big_endian(uint64_t number);
// Requires 8 bytes.
uint64_t number_of_big_endian(std::string_view bytes);

Result<store::BuiltChange> read_change(const BoltEntry& entry);
// `position` counts the changes of the revision from 0.
Result<> write_change(BoltWriter& writer, const store::BuiltChange& change, uint64_t position);

struct LeaseRecord {
  store::LeaseId id;
  int64_t ttl_ms = 0;
};
Result<LeaseRecord> read_lease(const BoltEntry& entry);
// Rounds the TTL up to whole seconds. The ids must ascend as unsigned numbers.
Result<> write_lease(BoltWriter& writer, const LeaseRecord& lease);

// -1 without a compaction. A compaction that etcd has not finished counts, because its clients see it.
Result<store::Revision> read_compacted(const BoltReader& database);
// Writes the whole bucket.
Result<> write_meta_bucket(BoltWriter& writer, store::Revision compacted);

}  // namespace witan::migrate::etcd
