#include "program/migrate/etcd/key_records.h"

#include <algorithm>

#include "foundation/base/coding.h"

namespace witan::migrate::etcd {
namespace {

using store::LeaseId;
using store::Revision;

constexpr size_t kRevisionBytes = 17;  // the revision, an underscore, and the position in the revision
constexpr char kTombstoneMark = 't';
constexpr std::string_view kFinishedCompaction = "finishedCompactRev";
constexpr std::string_view kScheduledCompaction = "scheduledCompactRev";
constexpr int64_t kMaxTtlSeconds = 9'000'000'000;  // etcd's limit

std::string revision_bytes(Revision revision, uint64_t position) {
  return big_endian(static_cast<uint64_t>(revision.value)) + '_' + big_endian(position);
}

Result<Revision> read_revision(std::string_view bytes, uint64_t offset) {
  constexpr auto kMax = static_cast<uint64_t>(store::StoreBuilder::FromHistory::kMaxRevision.value);
  if (bytes.size() != kRevisionBytes || bytes[8] != '_' || number_of_big_endian(bytes.substr(0, 8)) > kMax) {
    return damaged_at(offset, "a revision is invalid");
  }
  return Revision(static_cast<int64_t>(number_of_big_endian(bytes.substr(0, 8))));
}

}  // namespace

std::string big_endian(uint64_t number) {
  std::string bytes;
  put_fixed64(bytes, number);
  std::ranges::reverse(bytes);
  return bytes;
}

uint64_t number_of_big_endian(std::string_view bytes) {
  uint64_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

// The generated class would copy key and value, but the result points into the entry.
Result<store::BuiltChange> read_change(const BoltEntry& entry) {
  const bool deletes = entry.key.size() == kRevisionBytes + 1 && entry.key.back() == kTombstoneMark;
  const Revision revision = TRY(read_revision(entry.key.substr(0, entry.key.size() - (deletes ? 1 : 0)), entry.offset));
  store::BuiltChange change{.revision = revision, .deletes = deletes};
  Revision modified;
  FieldReader fields(entry.value);
  while (fields.next()) {
    switch (fields.field()) {
      case 1: change.key = fields.bytes(); break;
      case 2: change.created = Revision(fields.sint()); break;
      case 3: modified = Revision(fields.sint()); break;
      case 4: change.version = fields.sint(); break;
      case 5: change.value = fields.bytes(); break;
      case 6: change.lease = LeaseId(fields.sint()); break;
      default: break;
    }
  }
  // `etcdutl snapshot restore --bump-revision` writes an empty record.
  const bool is_valid = change.key.empty() ? entry.value.empty() : deletes || modified == revision;
  if (!fields.ok() || !is_valid) return damaged_at(entry.offset, "the record of a key is invalid");
  return change;
}

Result<> write_change(BoltWriter& writer, const store::BuiltChange& change, uint64_t position) {
  std::string key = revision_bytes(change.revision, position);
  if (change.deletes) key += kTombstoneMark;
  std::string value;
  FieldWriter fields(value);
  fields.bytes(1, change.key);
  if (!change.deletes && !change.key.empty()) {
    fields.sint(2, change.created.value);
    fields.sint(3, change.revision.value);
    fields.sint(4, change.version);
    fields.bytes(5, change.value);
    fields.sint(6, change.lease.value);
  }
  return writer.put(key, value);
}

Result<LeaseRecord> read_lease(const BoltEntry& entry) {
  LeaseRecord lease;
  FieldReader fields(entry.value);
  while (fields.next()) {
    if (fields.field() == 1) lease.id = LeaseId(fields.sint());
    if (fields.field() == 2) lease.ttl_ms = 1000 * std::clamp<int64_t>(fields.sint(), 0, kMaxTtlSeconds);
  }
  if (!fields.ok() || entry.key != big_endian(static_cast<uint64_t>(lease.id.value))) {
    return damaged_at(entry.offset, "the record of a lease is invalid");
  }
  return lease;
}

Result<> write_lease(BoltWriter& writer, const LeaseRecord& lease) {
  std::string value;
  FieldWriter fields(value);
  fields.sint(1, lease.id.value);
  fields.sint(2, (lease.ttl_ms + 999) / 1000);
  return writer.put(big_endian(static_cast<uint64_t>(lease.id.value)), value);
}

Result<Revision> read_compacted(const BoltReader& database) {
  Revision compacted(-1);
  const auto note = [&](const BoltEntry& entry) -> Result<> {
    if (entry.key != kFinishedCompaction && entry.key != kScheduledCompaction) return {};
    const Revision revision = TRY(read_revision(entry.value, entry.offset));
    compacted = std::max(compacted, revision);
    return {};
  };
  TRY(database.for_each(kMetaBucket, note));
  return compacted;
}

Result<> write_meta_bucket(BoltWriter& writer, Revision compacted) {
  if (compacted >= Revision(0)) {
    TRY(writer.put(kFinishedCompaction, revision_bytes(compacted, 0)));
    TRY(writer.put(kScheduledCompaction, revision_bytes(compacted, 0)));
  }
  return writer.end_bucket(kMetaBucket);
}

}  // namespace witan::migrate::etcd
