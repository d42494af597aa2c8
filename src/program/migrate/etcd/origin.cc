#include "program/migrate/etcd/origin.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/store/snapshot_layout.h"
#include "foundation/base/coding.h"
#include "foundation/base/digest.h"
#include "foundation/base/result.h"
#include "foundation/env/disk.h"
#include "program/migrate/etcd/bolt_reader.h"
#include "program/migrate/etcd/key_records.h"

namespace witan::migrate::etcd {
namespace {

// Walks over the records of the state in a backup.
class RecordWalk {
 public:
  struct Record {
    store::RecordType type = store::RecordType::End;  // also for a damaged record
    std::string_view fields{};                        // valid until the next call; cut off in a large record

    // 0 if the record lacks the field.
    uint64_t number(uint32_t field) const {
      for (FieldReader in(fields); in.next();) {
        if (in.field() == field) return in.uint();
      }
      return 0;
    }
  };

  explicit RecordWalk(env::File& file) : file_(file) {}

  Result<Record> next() {
    constexpr size_t kWindowBytes = 8192;
    constexpr size_t kWholeBytes = 1024;  // more than a position or a batch needs
    if (offset_ + kWholeBytes > window_offset_ + window_.size()) {
      window_ = TRY(env::read_up_to(file_, offset_, kWindowBytes));
      window_offset_ = offset_;
    }
    ByteReader in(std::string_view(window_).substr(offset_ - window_offset_));
    const auto type = static_cast<store::RecordType>(in.u8());
    const uint64_t length = in.varint();
    if (!in.ok() || length > store::kMaxRecord) return Record{};
    offset_ = window_offset_ + window_.size() - in.remaining() + length;
    return Record{type, in.rest().substr(0, length)};
  }

 private:
  env::File& file_;
  uint64_t offset_ = store::kSnapshotPrologue;  // of the next record; at least window_offset_
  uint64_t window_offset_ = 0;
  std::string window_;
};

// The creation of a key outlasts compactions. A time above `newest_ms` is from the clock of an imported ZooKeeper.
bool is_created_again(const RecordWalk::Record& key, const Origin& earlier, int64_t newest_ms) {
  constexpr uint32_t kCreateRevisionField = 2;
  constexpr uint32_t kCreatedField = 6;
  const auto created_ms = static_cast<int64_t>(key.number(kCreatedField));
  const auto revision = static_cast<int64_t>(key.number(kCreateRevisionField));
  return revision <= earlier.revision && earlier.stamp_ms < created_ms && created_ms <= newest_ms;
}

Result<Origin> origin_in_database(env::File& file) {
  const uint64_t size = TRY(file.size());
  const BoltReader database = TRY(BoltReader::open(file, size));
  Origin origin{.revision = std::max<int64_t>(TRY(read_compacted(database)).value, 1)};
  std::string members;
  const auto add_change = [&](const BoltEntry& entry) -> Result<> {
    const int64_t revision = TRY(read_change(entry)).revision.value;
    origin.revision = std::max(origin.revision, revision);
    return {};
  };
  const auto add_label = [&](const BoltEntry& entry) -> Result<> {
    if (entry.key.size() == sizeof(uint64_t)) origin.cluster = number_of_big_endian(entry.key);
    return {};
  };
  const auto add_member = [&](const BoltEntry& entry) -> Result<> {
    members += entry.key;
    return {};
  };
  TRY(database.for_each(kKeyBucket, add_change));
  TRY(database.for_each(kOriginBucket, add_label));
  TRY(database.for_each("members", add_member));
  // An etcd that was restored from an export still has the label, but is another cluster.
  if (!members.empty()) origin.cluster = get_fixed64(reinterpret_cast<const char*>(sha1(members).data()));
  return origin;
}

}  // namespace

Result<Origin> origin_of_backup(env::File& file) {
  constexpr uint32_t kRevisionField = 2;
  constexpr uint32_t kStampField = 4;
  RecordWalk walk(file);
  const RecordWalk::Record position = TRY(walk.next());
  if (position.type != store::RecordType::Position) return Origin{};
  return Origin{.cluster = position.number(kOriginField),
                .revision = static_cast<int64_t>(position.number(kRevisionField)),
                .stamp_ms = static_cast<int64_t>(position.number(kStampField))};
}

Result<Origin> origin_of_snapshot(env::File& file) {
  Result<Origin> origin = origin_in_database(file);
  if (!origin && origin.error().code == Code::Corrupt) return Origin{};
  return origin;
}

Result<bool> repeats_revision(env::File& backup, const Origin& earlier) {
  constexpr uint32_t kRevisionField = 1;
  constexpr uint32_t kStampField = 2;
  const Origin own = TRY(origin_of_backup(backup));
  RecordWalk walk(backup);
  while (true) {
    const RecordWalk::Record record = TRY(walk.next());
    if (record.type == store::RecordType::End) return false;
    if (record.type == store::RecordType::Key && is_created_again(record, earlier, own.stamp_ms)) return true;
    if (record.type != store::RecordType::Batch) continue;
    const auto revision = static_cast<int64_t>(record.number(kRevisionField));
    const auto stamp_ms = static_cast<int64_t>(record.number(kStampField));
    if (revision > earlier.revision) return false;
    if (stamp_ms > earlier.stamp_ms) return true;
  }
}

}  // namespace witan::migrate::etcd
