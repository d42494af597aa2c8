#include <algorithm>
#include <array>
#include <optional>
#include <ranges>
#include <utility>

#include "core/store/snapshot.h"
#include "core/store/snapshot_layout.h"
#include "core/store/state.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/base/crc32c.h"

namespace witan::store {
namespace {

// Writes the fields of a version except the value, which follows them.
void write_version(FieldWriter& w, const Version& version) {
  w.sint(2, version.create_revision.value);
  w.sint(3, version.mod_revision.value);
  w.sint(4, version.version);
  w.sint(5, version.lease.value);
  w.sint(6, version.created.ms());
  w.sint(7, version.modified.ms());
}

void write_znode_fields(FieldWriter& w, std::string_view path, const ZnodeRow& row) {
  w.bytes(1, path);
  w.bytes(2, row.acl);
  w.sint(3, row.acl_version);
  w.uint(4, static_cast<uint64_t>(row.kind));
  w.sint(5, row.ttl_ms);
}

// Written at every level, because older programs skip unknown fields. Zeros take no bytes.
void write_restore(FieldWriter& w, const RestoreRecord& restore) {
  w.sint(30, restore.plan.jump_above.value);
  w.sint(31, restore.plan.hold_ms);
  for (const SkippedRevisions::Span& span : restore.skipped.spans | std::views::reverse) {
    w.sint(32, span.before.value);
    w.sint(33, span.after.value);
  }
  w.sint(34, restore.longest_ttl_ms);
  w.sint(35, restore.restored.value);
}

constexpr uint32_t kValueTag = 8 << 3 | static_cast<uint32_t>(WireType::Bytes);
// The cost of a key without a record, in bytes of the budget.
constexpr size_t kPassedKey = 64;
constexpr size_t kChecksumBytes = 4;

}  // namespace

// Writes the tables first, because the old content of their rows is kept in memory until it is written (core S4). Keys
// and history have versions, so the pin is sufficient for them.
struct SnapshotEncoder::Progress {
  explicit Progress(State& s, Digest d, bool only_measured)
      : state(s), pin(s.pins.hold(s.compacted)), applied_index(s.applied_index), revision(s.revision),
        compacted(s.compacted), digest(d), measuring(only_measured), leases(std::in_place, s.leases.rows()),
        directories(std::in_place, s.directories.rows()), znodes(std::in_place, s.znode_rows.rows()),
        hidden(std::in_place, s.hidden.rows()), former(std::in_place, s.former_acls.rows()),
        next_batch(std::max(s.compacted, Revision(2))) {
    head.append(kSnapshotMagic);
    put_fixed32(head, snapshot_format_at(s.level()));
    write_position();
    for (const AlarmChange& alarm : s.alarms.rows()) {
      record(head, RecordType::Alarm, [&](FieldWriter& w) {
        w.uint(1, alarm.member.value);
        w.uint(2, static_cast<uint64_t>(alarm.kind));
      });
    }
    if (const Blob& tables = s.access.encoded(); !tables.is_null()) {
      record(head, RecordType::Access, [&](FieldWriter& w) { w.bytes(1, tables); });
    }
    for (size_t row = 0; row < s.prefix_quotas.rows().size(); ++row) write_quota(row);
  }

  // The fields from 4 on are 0, and so absent, below kFeatureOfTenants.
  void write_quota(size_t row) {
    const PrefixQuota& quota = state.prefix_quotas.rows()[row];
    record(head, RecordType::Quota, [&](FieldWriter& w) {
      w.bytes(1, quota.prefix);
      w.sint(2, quota.max_bytes);
      w.sint(3, quota.max_keys);
      w.uint(4, quota.max_memory >= 0 ? 1 : 0);
      w.sint(5, std::max<int64_t>(quota.max_memory, 0));
      w.sint(6, quota.excess.bytes);
      w.sint(7, quota.excess.keys);
      w.sint(8, quota.excess.memory);
      for (const PrefixQuotas::HistoryCharge& charge : state.prefix_quotas.history_of(row)) {
        w.sint(9, charge.last.value);
        w.sint(10, charge.bytes);
      }
      w.sint(11, quota.before_undo.bytes);
      w.sint(12, quota.before_undo.keys);
      w.sint(13, quota.before_undo.memory);
    });
  }

  void write_position() {
    record(head, RecordType::Position, [&](FieldWriter& w) {
      w.uint(1, applied_index);
      w.sint(2, revision.value);
      w.sint(3, compacted.value);
      w.sint(4, state.largest_stamp.ms);
      w.uint(5, state.leases.allocated());
      w.sint(6, state.settings.memory_quota_bytes);
      w.sint(7, state.settings.history_bytes);
      w.sint(8, state.settings.min_lease_ttl_ms);
      w.uint(9, state.settings.enforce_znode_quotas ? 1 : 0);
      if (state.level() >= kFeatureOfEnding) w.sint(10, state.settings.lease_keys_at_once);
      w.uint(11, state.marked_level);
      if (state.marked_level != 0) w.uint(12, state.first_level);
      write_restore(w, state.restore);
      if (state.level() < kFeatureOfRecovery) return;
      w.sint(13, state.znode_history_since.value);
      w.uint(14, state.backups.history);
      w.sint(15, state.backups.covered.ms);
      w.uint(16, state.backups.is_download ? 1 : 0);
    });
  }

  template <class Body>
  void record(std::string& out, RecordType type, Body&& body) {
    fields.clear();
    FieldWriter w(fields);
    body(w);
    finish_record(out, type, {});
  }
  // Writes a key with its version; null: a deletion. Copies the value only once, because the value can be large. A null
  // value has no field 8, but an empty value has one.
  void record_of(std::string& out, RecordType type, const Blob& key, const Version* version) {
    fields.clear();
    FieldWriter w(fields);
    w.bytes(1, key);
    if (version != nullptr) write_version(w, *version);
    if (version == nullptr || version->value.is_null()) return finish_record(out, type, {});
    put_varint(fields, kValueTag);
    put_varint(fields, version->value.size());
    finish_record(out, type, version->value);
  }
  void finish_record(std::string& out, RecordType type, std::string_view value) {
    out.push_back(static_cast<char>(type));
    put_varint(out, fields.size() + value.size());
    out.append(fields);
    if (measuring) {
      left_out += value.size();
    } else {
      out.append(value);
    }
    ++records;
  }

  bool write_head(std::string& out) {
    out.append(head);
    head = std::string();
    return false;
  }
  bool write_lease(std::string& out) {
    const auto row = leases->next();
    if (!row) {
      leases.reset();
      return false;
    }
    record(out, RecordType::Lease, [&](FieldWriter& w) {
      w.sint(1, row->first.value);
      w.uint(2, static_cast<uint64_t>(row->second.kind));
      w.sint(3, row->second.ttl_ms);
      w.sint(4, row->second.remaining_ms);
      w.uint(5, row->second.generation);
      w.uint(6, row->second.ending ? 1 : 0);
      w.uint(7, row->second.owner);
      w.bytes(8, row->second.holder.subject());
      w.bytes(9, row->second.holder.address());
    });
    return true;
  }
  bool write_directory(std::string& out) {
    const auto row = directories->next();
    if (!row) {
      directories.reset();
      return false;
    }
    record(out, RecordType::Directory, [&](FieldWriter& w) {
      w.bytes(1, row->first);
      w.sint(2, row->second.created);
      w.sint(3, row->second.children);
      w.sint(4, row->second.changed.value);
    });
    return true;
  }
  bool write_znode(std::string& out) {
    const auto row = znodes->next();
    if (!row) {
      znodes.reset();
      return false;
    }
    record(out, RecordType::Znode, [&](FieldWriter& w) { write_znode_fields(w, row->first, row->second); });
    return true;
  }
  bool write_former(std::string& out) {
    const auto row = former->next();
    if (!row) {
      former.reset();
      return false;
    }
    record(out, RecordType::FormerAcl, [&](FieldWriter& w) {
      w.bytes(1, row->first);
      w.bytes(2, row->second.acl);
      w.sint(3, row->second.deleted.value);
    });
    return true;
  }
  bool write_former_znode(std::string& out) {
    if (next_former_znode == end_of_former_znodes) return false;
    const FormerZnode& znode = state.znode_history.at(next_former_znode++);
    record(out, RecordType::FormerZnode, [&](FieldWriter& w) {
      write_znode_fields(w, znode.path, znode.row);
      w.sint(6, znode.until.value);
      w.sint(7, znode.sequence);
    });
    return true;
  }

  bool write_hidden(std::string& out) {
    const auto row = hidden->next();
    if (!row) {
      hidden.reset();
      return false;
    }
    const HiddenRow& znode = row->second;
    record(out, RecordType::Hidden, [&](FieldWriter& w) {
      w.bytes(1, row->first);
      if (znode.version) {
        write_version(w, *znode.version);
        if (!znode.version->value.is_null()) w.bytes_always(8, znode.version->value);
      }
      w.sint(9, znode.children.created);
      w.sint(10, znode.children.children);
      w.sint(11, znode.children.changed.value);
    });
    return true;
  }
  // Writes the next Key records. One call visits a limited number of keys, because most keys may have no record.
  bool write_keys(std::string& out) {
    constexpr int kKeysAtOnce = 64;
    Index::Cursor cursor = state.index.lower_bound(next_key);
    for (int i = 0; i < kKeysAtOnce; ++i, cursor.next()) {
      if (cursor.done() || compacted <= Revision(2)) return false;
      cursor.prefetch();
      // Versions written at the compacted revision are part of the batch of that revision.
      const Version* const version = cursor.chain().at(compacted - 1);
      if (version == nullptr || cursor.chain().at(compacted) != version) {
        passed += kPassedKey;
        continue;
      }
      record_of(out, RecordType::Key, cursor.key(), version);
    }
    if (cursor.done()) return false;
    next_key = cursor.key();
    return true;
  }
  // Starts to load later batches, and then their keys and versions, which are scattered in memory.
  void prefetch_changes() const {
    constexpr int64_t kAhead = 4;
    if (next_batch + 2 * kAhead > revision) return;
    __builtin_prefetch(&state.history.at(next_batch + 2 * kAhead).batch->changes);
    const auto& changes = state.history.at(next_batch + kAhead).batch->changes;
    if (changes.empty()) return;
    __builtin_prefetch(changes.front().key.data());
    __builtin_prefetch(changes.front().after.get());
  }

  bool write_change(std::string& out) {
    if (next_batch > revision) return false;
    const History::Slot& slot = state.history.at(next_batch);
    const auto& changes = slot.batch->changes;
    if (next_change == 0) {
      prefetch_changes();
      record(out, RecordType::Batch, [&](FieldWriter& w) {
        w.sint(1, slot.batch->revision.value);
        w.sint(2, slot.stamp.ms);
        w.uint(3, changes.size());
      });
    }
    if (next_change < changes.size()) {
      const Change& change = changes[next_change++];
      record_of(out, RecordType::Change, change.key, change.after ? &*change.after : nullptr);
    }
    if (next_change >= changes.size()) {
      next_change = 0;
      next_batch = slot.batch->revision + 1;
    }
    return true;
  }
  bool write_end(std::string& out) {
    const uint64_t before = records;
    record(out, RecordType::End, [&](FieldWriter& w) {
      w.uint(1, before);
      w.fixed64(2, digest.high);
      w.fixed64(3, digest.low);
    });
    return false;
  }

  using Stage = bool (Progress::*)(std::string&);
  static constexpr std::array<Stage, 10> kStages = {
      &Progress::write_head,   &Progress::write_lease,  &Progress::write_directory,    &Progress::write_znode,
      &Progress::write_hidden, &Progress::write_former, &Progress::write_former_znode, &Progress::write_keys,
      &Progress::write_change, &Progress::write_end};

  State& state;
  Pin pin;
  const uint64_t applied_index;
  const Revision revision;
  const Revision compacted;
  const Digest digest;
  const bool measuring;  // counts the bytes of values instead of writing them
  std::optional<LeaseTable::Rows::Walk> leases;
  std::optional<Directories::Rows::Walk> directories;
  std::optional<ZnodeTable::Rows::Walk> znodes;
  std::optional<HiddenTable::Rows::Walk> hidden;
  std::optional<FormerAcls::Rows::Walk> former;
  std::string next_key;
  Revision next_batch;
  size_t next_change = 0;
  uint64_t next_former_znode = state.znode_history.first_after(compacted);
  const uint64_t end_of_former_znodes = state.znode_history.first_after(revision);

  // Writes until the output and the cost of visited keys reach `budget` bytes. Returns false when all stages are
  // complete.
  bool advance(size_t budget, std::string& out) {
    const size_t start = out.size();
    passed = 0;
    while (stage < kStages.size()) {
      if (!(this->*kStages[stage])(out)) ++stage;
      if (out.size() - start + passed >= budget) break;
    }
    length += out.size() - start + std::exchange(left_out, 0);
    return stage < kStages.size();
  }

  std::string head;    // the records that the constructor creates
  std::string fields;  // fields of the current record
  uint64_t records = 0;
  uint64_t length = 0;  // bytes written so far, without the checksum
  size_t left_out = 0;  // bytes of values that measuring has counted in this slice
  size_t passed = 0;    // cost of the keys without a record in this slice
  uint32_t crc = 0;
  size_t stage = 0;
};

SnapshotEncoder::SnapshotEncoder(Store& store)
    : progress_(std::make_unique<Progress>(*store.state_, store.digest(), false)) {}
SnapshotEncoder::~SnapshotEncoder() = default;
uint64_t SnapshotEncoder::applied_index() const { return progress_->applied_index; }

bool SnapshotEncoder::measure(size_t budget) {
  if (size_) return true;
  if (meter_ == nullptr) {
    const Progress& p = *progress_;
    CHECK(p.length == 0 && p.applied_index == p.state.applied_index,
          "measure() must precede next() and the next command");
    meter_ = std::make_unique<Progress>(p.state, p.digest, true);
  }
  std::string unused;
  if (meter_->advance(budget, unused)) return false;
  size_ = meter_->length + kChecksumBytes;
  meter_.reset();
  return true;
}

uint64_t SnapshotEncoder::size() const {
  CHECK(size_, "the snapshot has not been measured");
  return *size_;
}

bool SnapshotEncoder::next(size_t budget, std::string& out) {
  Progress& p = *progress_;
  const size_t start = out.size();
  if (p.stage == Progress::kStages.size()) return false;
  const bool more = p.advance(budget, out);
  p.crc = crc32c(std::string_view(out).substr(start), p.crc);
  if (more) return true;
  put_fixed32(out, p.crc);
  CHECK(!size_ || *size_ == p.length + kChecksumBytes, "a snapshot has {} bytes, but measure() returned {}",
        p.length + kChecksumBytes, *size_);
  p.pin = Pin();
  return false;
}

}  // namespace witan::store
