#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "core/store/acl.h"
#include "core/store/derived.h"
#include "core/store/path.h"
#include "core/store/snapshot.h"
#include "core/store/snapshot_layout.h"
#include "core/store/state.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/base/crc32c.h"

namespace witan::store {
namespace {

// Limit of counters. Counting up from it never overflows.
constexpr int64_t kMaxCounted = int64_t{1} << 62;

// A key and its version after a change; null: the key was deleted.
struct Row {
  std::string_view key;
  VersionRef version;
};

// Returns false if the fields are invalid. `newest` is the highest valid revision.
bool read_row(std::string_view bytes, Revision newest, Row& out) {
  FieldReader r(bytes);
  Blob value;
  for (FieldReader values(bytes); values.next();) {
    if (values.field() == 8) value = Blob::with_front(values.bytes());
  }
  Version* const version = new_version(std::move(value));
  out.version = VersionRef(version);
  while (r.next()) {
    switch (r.field()) {
      case 1: out.key = r.bytes(); break;
      case 2: version->create_revision = Revision(r.sint()); break;
      case 3: version->mod_revision = Revision(r.sint()); break;
      case 4: version->version = r.sint(); break;
      case 5: version->lease = LeaseId(r.sint()); break;
      case 6: version->created = Stamp(WallTime{r.sint()}); break;
      case 7: version->modified = Stamp(WallTime{r.sint()}); break;
      default: break;
    }
  }
  if (!r.ok()) return false;
  if (version->mod_revision == Revision(0)) {
    out.version = VersionRef();
    return true;
  }
  return version->create_revision >= Revision(2) && version->create_revision <= version->mod_revision &&
         version->mod_revision <= newest && version->version >= 1 && version->version <= kMaxCounted;
}

}  // namespace

struct SnapshotDecoder::Progress {
  // Reads all complete records of `bytes` and returns their total length. The remaining bytes are the beginning of a
  // record.
  size_t parse(std::string_view bytes);
  bool parse_prologue(std::string_view bytes);
  bool read(RecordType type, std::string_view body);
  bool read_position(std::string_view body);
  bool set_levels(uint64_t first, uint64_t marked);
  bool read_alarm(std::string_view body);
  bool read_access(std::string_view body);
  bool read_quota(std::string_view body);
  bool read_former_acl(std::string_view body);
  bool read_former_znode(std::string_view body);
  bool read_lease(std::string_view body);
  bool read_directory(std::string_view body);
  bool read_znode(std::string_view body);
  bool read_hidden(std::string_view body);
  bool read_key(std::string_view body);
  bool read_batch(std::string_view body);
  bool read_change(std::string_view body);
  bool read_end(std::string_view body);
  bool close_batch();
  bool build();
  bool refuse(Code code, std::string what) {
    if (!error) error = Error{code, fmt::format("snapshot, at byte {}: {}", offset, what)};
    return false;
  }
  bool damaged(std::string_view what) {
    return refuse(Code::Corrupt, fmt::format("{}; the snapshot is damaged", what));
  }

  std::unique_ptr<Store> store = std::make_unique<Store>();
  State* state = nullptr;  // state of `store`
  std::string rest;        // received bytes of an incomplete record
  uint64_t offset = 0;     // position of parse() in the stream
  uint32_t crc = 0;        // checksum of all bytes before `offset`
  bool begun = false;
  RecordType last = RecordType::Position;
  bool positioned = false;
  bool complete = false;
  uint64_t records = 0;
  Digest digest;
  ReadRows rows;
  std::shared_ptr<ChangeBatch> batch;  // the batch whose Change records are being read
  uint64_t batch_changes = 0;
  WallTime batch_stamp;
  std::optional<Error> error;
};

SnapshotDecoder::SnapshotDecoder() : progress_(std::make_unique<Progress>()) {
  progress_->state = progress_->store->state_.get();
}
SnapshotDecoder::~SnapshotDecoder() = default;

Result<> SnapshotDecoder::feed(std::string_view bytes) {
  Progress& p = *progress_;
  if (p.error) return std::unexpected(*p.error);
  CHECK(p.store != nullptr, "a snapshot was fed after its end");
  if (p.rest.empty()) {
    p.rest.assign(bytes.substr(p.parse(bytes)));
  } else {
    p.rest.append(bytes);
    p.rest.erase(0, p.parse(p.rest));
  }
  if (p.error) return std::unexpected(*p.error);
  return {};
}

size_t SnapshotDecoder::Progress::parse(std::string_view bytes) {
  size_t used = 0;
  const auto use = [&](size_t n) {
    crc = crc32c(bytes.substr(used, n), crc);
    used += n;
    offset += n;
  };
  if (!begun) {
    if (bytes.size() < kSnapshotPrologue || !parse_prologue(bytes)) return used;
    begun = true;
    use(kSnapshotPrologue);
  }
  while (used < bytes.size()) {
    const std::string_view left = bytes.substr(used);
    if (last == RecordType::End) {
      if (complete || left.size() > 4) return damaged("there are bytes after the end"), used;
      if (left.size() < 4) return used;
      if (get_fixed32(left.data()) != crc) return damaged("the checksum is wrong"), used;
      complete = true;
      return used + 4;
    }
    ByteReader r(left.substr(1));
    const uint64_t length = r.varint();
    if (!r.ok()) {
      // A varint has at most ten bytes. A shorter one may be incomplete.
      if (left.size() > 10) damaged("the length of a record is invalid");
      return used;
    }
    if (length > kMaxRecord) return damaged("a record is too long"), used;
    if (r.remaining() < length) return used;
    if (!read(static_cast<RecordType>(left[0]), r.bytes(length))) {
      damaged("a record is invalid");
      return used;
    }
    use(left.size() - r.remaining());
  }
  return used;
}

bool SnapshotDecoder::Progress::parse_prologue(std::string_view bytes) {
  if (!bytes.starts_with(kSnapshotMagic)) return refuse(Code::Corrupt, "the data is not a snapshot");
  const uint32_t format = get_fixed32(bytes.data() + kSnapshotMagic.size());
  state->first_level = format < snapshot_format_at(kFeatureOfConsul) ? kFeatureOfZnodes : kFeatureOfConsul;
  if (format >= 1 && format <= kSnapshotFormat) return true;
  return refuse(
      Code::Refused,
      fmt::format("the snapshot has format {}, and this program supports formats up to {}: install a newer version",
                  format, kSnapshotFormat));
}

// Records are ordered by type (place_of()), except that Change records follow each Batch.
bool SnapshotDecoder::Progress::read(RecordType type, std::string_view body) {
  const bool change_after_batch = last == RecordType::Change && type == RecordType::Batch;
  if (place_of(type) < place_of(last) && !change_after_batch) return false;
  if (positioned == (type == RecordType::Position)) return false;
  last = type;
  ++records;
  switch (type) {
    case RecordType::Position: return read_position(body);
    case RecordType::Alarm: return read_alarm(body);
    case RecordType::Access: return read_access(body);
    case RecordType::Quota: return read_quota(body);
    case RecordType::FormerAcl: return read_former_acl(body);
    case RecordType::FormerZnode: return read_former_znode(body);
    case RecordType::Lease: return read_lease(body);
    case RecordType::Directory: return read_directory(body);
    case RecordType::Znode: return read_znode(body);
    case RecordType::Hidden: return read_hidden(body);
    case RecordType::Key: return read_key(body);
    case RecordType::Batch: return read_batch(body);
    case RecordType::Change: return read_change(body);
    case RecordType::End: return read_end(body);
  }
  return false;
}

bool SnapshotDecoder::Progress::read_position(std::string_view body) {
  FieldReader r(body);
  uint64_t allocated = 0;
  uint64_t marked_level = 0;
  uint64_t first_level = 0;
  // Zeros are not encoded, so the defaults must be replaced by 0. lease_keys_at_once keeps its default, because it is
  // never 0 and old formats do not contain it.
  state->compacted = Revision(0);
  state->settings = {.memory_quota_bytes = 0, .history_bytes = 0, .min_lease_ttl_ms = 0};
  while (r.next()) {
    switch (r.field()) {
      case 1: state->applied_index = r.uint(); break;
      case 2: state->revision = Revision(r.sint()); break;
      case 3: state->compacted = Revision(r.sint()); break;
      case 4: state->largest_stamp = WallTime{r.sint()}; break;
      case 5: allocated = r.uint(); break;
      case 6: state->settings.memory_quota_bytes = r.sint(); break;
      case 7: state->settings.history_bytes = r.sint(); break;
      case 8: state->settings.min_lease_ttl_ms = r.sint(); break;
      case 9: state->settings.enforce_znode_quotas = r.uint() != 0; break;
      case 10: state->settings.lease_keys_at_once = r.sint(); break;
      case 11: marked_level = r.uint(); break;
      case 12: first_level = r.uint(); break;
      case 13: state->znode_history_since = Revision(r.sint()); break;
      case 14: state->backups.history = r.uint(); break;
      case 15: state->backups.covered = WallTime{r.sint()}; break;
      case 16: state->backups.is_download = r.uint() != 0; break;
      case 30: state->restore.plan.jump_above = Revision(r.sint()); break;
      case 31: state->restore.plan.hold_ms = r.sint(); break;
      case 32: state->restore.skipped.add({.before = Revision(r.sint())}); break;
      case 33: state->restore.skipped.spans.front().after = Revision(r.sint()); break;
      case 34: state->restore.remember_ttl(r.sint()); break;
      case 35: state->restore.restored = Revision(r.sint()); break;
      default: break;
    }
  }
  positioned = true;
  const int64_t longest_hold_ms = marked_level >= kFeatureOfRestores ? LeaseTable::kMaxTtlMs : 0;
  if (state->restore.plan.hold_ms < 0 || state->restore.plan.hold_ms > longest_hold_ms) return false;
  constexpr Revision kMaxRevision(kMaxCounted);
  constexpr uint64_t kMaxAllocated = uint64_t{1} << 60;  // lease ids must not overflow either
  if (!r.ok() || allocated > kMaxAllocated || state->revision < Revision(1) || state->revision > kMaxRevision ||
      state->compacted < Revision(-1) || state->compacted > state->revision || state->settings.lease_keys_at_once < 1) {
    return false;
  }
  state->leases.restore_allocated(allocated);
  state->trimmed = state->compacted;
  state->history.start_at(std::max(state->compacted, Revision(2)));
  return marked_level == 0 || set_levels(first_level, marked_level);
}

bool SnapshotDecoder::Progress::set_levels(uint64_t first, uint64_t marked) {
  if (marked > kFeatureLevel) {
    return refuse(Code::Refused, fmt::format("the state has feature level {}, and this program supports levels up to "
                                             "{}: install a newer version",
                                             marked, kFeatureLevel));
  }
  if (first < kFeatureOfZnodes || first > marked) return false;
  state->first_level = static_cast<uint32_t>(first);
  state->marked_level = static_cast<uint32_t>(marked);
  state->access.follow_level(state->level());
  return true;
}

bool SnapshotDecoder::Progress::read_alarm(std::string_view body) {
  FieldReader r(body);
  AlarmChange alarm{.active = true};
  uint64_t kind = 0;
  while (r.next()) {
    if (r.field() == 1) alarm.member = MemberId(r.uint());
    if (r.field() == 2) kind = r.uint();
  }
  if (!r.ok() || kind < 1 || kind > static_cast<uint64_t>(AlarmKind::Corrupt)) return false;
  alarm.kind = static_cast<AlarmKind>(kind);
  state->alarms.apply(alarm);
  return true;
}

bool SnapshotDecoder::Progress::read_access(std::string_view body) {
  FieldReader r(body);
  if (!state->access.encoded().is_null() || state->level() < kFeatureOfAccess || !r.next() || r.field() != 1)
    return false;
  const std::string_view tables = r.bytes();
  return r.ok() && state->access.restore(tables);
}

// The keys follow later, and derive() counts them.
bool SnapshotDecoder::Progress::read_quota(std::string_view body) {
  FieldReader r(body);
  QuotaChange quota{.max_bytes = 0, .max_keys = 0};
  PrefixQuotas::Saved saved;
  Revision charged_at;
  while (r.next()) {
    switch (r.field()) {
      case 1: quota.prefix = r.bytes(); break;
      case 2: quota.max_bytes = r.sint(); break;
      case 3: quota.max_keys = r.sint(); break;
      case 4: quota.limits_memory = r.uint() != 0; break;
      case 5: quota.max_memory = r.sint(); break;
      case 6: saved.excess.bytes = r.sint(); break;
      case 7: saved.excess.keys = r.sint(); break;
      case 8: saved.excess.memory = r.sint(); break;
      case 9: charged_at = Revision(r.sint()); break;
      case 10: saved.history.push_back({charged_at, r.sint()}); break;
      case 11: saved.before_undo.bytes = r.sint(); break;
      case 12: saved.before_undo.keys = r.sint(); break;
      case 13: saved.before_undo.memory = r.sint(); break;
      default: break;
    }
  }
  if (!r.ok() || state->level() < kFeatureOfQuotas) return false;
  return state->prefix_quotas.restore(quota, std::move(saved));
}

bool SnapshotDecoder::Progress::read_former_acl(std::string_view body) {
  FieldReader r(body);
  std::string_view path;
  FormerAcl row;
  while (r.next()) {
    switch (r.field()) {
      case 1: path = r.bytes(); break;
      case 2: row.acl = Blob(r.bytes()); break;
      case 3: row.deleted = Revision(r.sint()); break;
      default: break;
    }
  }
  if (!r.ok() || state->level() < kFeatureOfAccess || !is_acl(row.acl) || row.deleted > state->revision) return false;
  state->former_acls.add(path, std::move(row));
  return true;
}

bool SnapshotDecoder::Progress::read_former_znode(std::string_view body) {
  FieldReader r(body);
  FormerZnode znode;
  uint64_t kind = 0;
  while (r.next()) {
    switch (r.field()) {
      case 1: znode.path = Blob(r.bytes()); break;
      case 2: znode.row.acl = Blob(r.bytes()); break;
      case 3: znode.row.acl_version = r.sint(); break;
      case 4: kind = r.uint(); break;
      case 5: znode.row.ttl_ms = r.sint(); break;
      case 6: znode.until = Revision(r.sint()); break;
      case 7: znode.sequence = r.sint(); break;
      default: break;
    }
  }
  const bool in_order =
      znode.until >= state->znode_history.newest() && znode.until > state->compacted && znode.until <= state->revision;
  const bool is_row = is_znode(znode.path) && is_acl(znode.row.acl) && kind <= static_cast<uint64_t>(ZnodeKind::Ttl);
  if (!r.ok() || state->level() < kFeatureOfRecovery || !in_order || !is_row) return false;
  znode.row.kind = static_cast<ZnodeKind>(kind);
  state->znode_history.add(std::move(znode));
  return true;
}

bool SnapshotDecoder::Progress::read_lease(std::string_view body) {
  FieldReader r(body);
  LeaseId id;
  LeaseRow row;
  LeaseHolder::Parts holder;
  uint64_t kind = 0;
  while (r.next()) {
    switch (r.field()) {
      case 1: id = LeaseId(r.sint()); break;
      case 2: kind = r.uint(); break;
      case 3: row.ttl_ms = r.sint(); break;
      case 4: row.remaining_ms = r.sint(); break;
      case 5: row.generation = r.uint(); break;
      case 6: row.ending = r.uint() != 0; break;
      case 7: row.owner = static_cast<uint32_t>(r.uint()); break;
      case 8: holder.subject = r.bytes(); break;
      case 9: holder.address = r.bytes(); break;
      default: break;
    }
  }
  if (!r.ok() || id == LeaseId(0) || kind > static_cast<uint64_t>(LeaseKind::Consul) || row.generation > kMaxCounted ||
      state->leases.find(id) != nullptr) {
    return false;
  }
  row.kind = static_cast<LeaseKind>(kind);
  row.holder = LeaseHolder(holder);
  if (!row.holder.empty() && state->level() < kFeatureOfHolders) return false;
  state->leases.insert(id, row);
  return true;
}

bool SnapshotDecoder::Progress::read_directory(std::string_view body) {
  FieldReader r(body);
  std::string_view path;
  Directory row;
  while (r.next()) {
    switch (r.field()) {
      case 1: path = r.bytes(); break;
      case 2: row.created = r.sint(); break;
      case 3: row.children = r.sint(); break;
      case 4: row.changed = Revision(r.sint()); break;
      default: break;
    }
  }
  rows.directories.emplace_back(Blob(path), row);
  return r.ok() && row.created <= kMaxCounted;
}

bool SnapshotDecoder::Progress::read_znode(std::string_view body) {
  FieldReader r(body);
  std::string_view path;
  ZnodeRow row;
  uint64_t kind = 0;
  while (r.next()) {
    switch (r.field()) {
      case 1: path = r.bytes(); break;
      case 2: row.acl = Blob(r.bytes()); break;
      case 3: row.acl_version = r.sint(); break;
      case 4: kind = r.uint(); break;
      case 5: row.ttl_ms = r.sint(); break;
      default: break;
    }
  }
  if (!r.ok() || kind > static_cast<uint64_t>(ZnodeKind::Ttl) || !is_acl(row.acl) || row.acl_version < -1 ||
      row.acl_version > kMaxCounted) {
    return false;
  }
  row.kind = static_cast<ZnodeKind>(kind);
  if (row.acl.empty()) row.acl = Blob();
  rows.znodes.emplace_back(Blob(path), std::move(row));
  return true;
}

// Reads the child counts from the record. Parents precede their children in key order, so the parent exists already.
bool SnapshotDecoder::Progress::read_hidden(std::string_view body) {
  Row row;
  if (!read_row(body, state->revision, row)) return false;
  Directory children;
  FieldReader r(body);
  while (r.next()) {
    switch (r.field()) {
      case 9: children.created = r.sint(); break;
      case 10: children.children = r.sint(); break;
      case 11: children.changed = Revision(r.sint()); break;
      default: break;
    }
  }
  const bool owned = row.version && row.version->lease != LeaseId(0);
  const bool makes_sense =
      is_hidden(row.key) && is_path(row.key) &&
      (HiddenTable::is_base(row.key) ? !owned : row.version && !(owned && children.children > 0)) &&
      (row.key == kHiddenRoot || state->hidden.exists(parent_of(row.key))) &&
      state->hidden.rows().find(row.key) == nullptr && children.children >= 0 &&
      children.created >= children.children && children.created <= kMaxCounted && children.changed <= state->revision;
  if (!r.ok() || !makes_sense) return false;
  state->hidden.restore(row.key, {.version = std::move(row.version), .children = children});
  return true;
}

bool SnapshotDecoder::Progress::read_key(std::string_view body) {
  Row row;
  if (!read_row(body, state->compacted - 1, row) || !row.version) return false;
  Index::Place place = state->index.find(row.key);
  if (place.found()) return false;
  state->index.insert(place, Blob(row.key));
  const Revision at = row.version->mod_revision;
  place.chain().push(at, std::move(row.version));
  state->index.add_live(place, 1);
  return true;
}

bool SnapshotDecoder::Progress::read_batch(std::string_view body) {
  if (!close_batch()) return false;
  FieldReader r(body);
  batch = std::make_shared<ChangeBatch>();
  while (r.next()) {
    switch (r.field()) {
      case 1: batch->revision = Revision(r.sint()); break;
      case 2: batch_stamp = WallTime{r.sint()}; break;
      case 3: batch_changes = r.uint(); break;
      default: break;
    }
  }
  const bool in_order =
      state->history.last() < state->history.first() || batch_stamp >= state->history.at(state->history.last()).stamp;
  if (!r.ok() || !in_order || batch->revision <= state->history.last() || batch->revision > state->revision)
    return false;
  if (batch->revision == state->history.last() + 1) return true;
  // Only the empty batch of a jump may follow a gap.
  state->history.skip_to(std::exchange(batch, nullptr)->revision, batch_stamp);
  return batch_changes == 0 && state->level() >= kFeatureOfRestores;
}

bool SnapshotDecoder::Progress::close_batch() {
  if (batch == nullptr) return true;
  if (batch->changes.size() != batch_changes) return false;
  const int64_t znode_bytes = state->znode_history.bytes_at(batch->revision);
  state->history.append(std::move(batch), batch_stamp, znode_bytes);
  batch = nullptr;
  batch_changes = 0;
  return true;
}

bool SnapshotDecoder::Progress::read_change(std::string_view body) {
  if (batch == nullptr || batch->changes.size() >= batch_changes) return false;
  Row row;
  if (!read_row(body, batch->revision, row)) return false;
  if (row.version && row.version->mod_revision != batch->revision) return false;
  Index::Place place = state->index.find(row.key);
  VersionRef before;
  if (place.found()) {
    // Rejects a key that changed twice in one revision, and a change at the compacted revision of a key that also has a
    // Key record.
    if (place.chain().latest_revision() == batch->revision || batch->revision == state->compacted) return false;
    before = place.chain().latest_ref();
  }
  if (!row.version && !before && batch->revision != state->compacted) return false;
  if (!place.found()) state->index.insert(place, Blob(row.key));
  place.chain().push(batch->revision, row.version);
  if (static_cast<bool>(before) != static_cast<bool>(row.version)) state->index.add_live(place, row.version ? 1 : -1);
  batch->changes.push_back({place.key(), std::move(before), std::move(row.version)});
  return true;
}

bool SnapshotDecoder::Progress::read_end(std::string_view body) {
  FieldReader r(body);
  uint64_t said = 0;
  while (r.next()) {
    switch (r.field()) {
      case 1: said = r.uint(); break;
      case 2: digest.high = r.fixed64(); break;
      case 3: digest.low = r.fixed64(); break;
      default: break;
    }
  }
  return r.ok() && close_batch() && said + 1 == records &&
         state->history.last() == std::max(state->revision, Revision(1));
}

bool SnapshotDecoder::Progress::build() {
  if (const auto wrong = derive(*state, std::move(rows))) return damaged(*wrong);
  if (store->digest() != digest) return damaged("the digest does not match the content");
  return true;
}

Result<std::unique_ptr<Store>> SnapshotDecoder::finish() {
  Progress& p = *progress_;
  if (!p.error && !p.complete) p.damaged("the snapshot is incomplete");
  if (!p.error) p.build();
  if (p.error) return std::unexpected(*p.error);
  return std::move(p.store);
}

}  // namespace witan::store
