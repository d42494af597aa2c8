#include "server/restore.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "api/etcd/snapshot_padding.h"
#include "base/coding.h"
#include "base/digest.h"
#include "server/node_options.h"
#include "store/snapshot.h"

namespace witan::server {
namespace {

constexpr size_t kDigestBytes = 32;
constexpr size_t kPieceBytes = size_t{1} << 20;
constexpr std::string_view kStateMagic = "WITANSTO";  // docs/formats/snapshot.md

Result<std::string> read_at(env::File& file, uint64_t offset, size_t size) {
  std::string bytes(size, '\0');
  const auto read = TRY(file.read_at(offset, bytes));
  bytes.resize(read);
  return bytes;
}

// Whether the file is a bbolt database, as etcd's backups are. The meta page begins with this number after a page
// header of 16 bytes.
bool is_bbolt(std::string_view head) {
  constexpr uint32_t kMagic = 0xed0cdaed;
  return head.size() >= 20 && get_fixed32(head.data() + 16) == kMagic;
}

std::unexpected<Error> damaged(const std::string& path, std::string_view what) {
  return fail(Code::Corrupt,
              fmt::format("{} is damaged: {}; copy it again from its origin, or use an older backup", path, what));
}

// Returns the size of the state in the file, after the quick checks: the kind of the file, its size and its trailer.
Result<uint64_t> state_bytes(const std::string& path, env::File& file) {
  const auto size = TRY(file.size());
  const auto head = TRY(read_at(file, 0, 32));
  if (is_bbolt(head)) {
    return fail(
        Code::Refused,
        fmt::format("{} is a database of etcd, which cannot be restored here. To move its keys, restore it with "
                    "etcdutl, start etcd on that, and copy from there: "
                    "etcdctl --endpoints=OLD make-mirror NEW",
                    path));
  }
  if (!head.starts_with(kStateMagic)) {
    return fail(
        Code::Invalid,
        fmt::format("{} is not a backup: name a file that `etcdctl snapshot save` wrote from this service", path));
  }
  if (size < api::etcd::kSnapshotAlignment + kDigestBytes) return damaged(path, "its end is missing");
  const uint64_t padded = size - kDigestBytes;
  const auto trailer = TRY(read_at(file, padded - api::etcd::kSnapshotTrailerBytes, api::etcd::kSnapshotTrailerBytes));
  const std::optional<uint64_t> length = api::etcd::snapshot_length(trailer, padded);
  if (!length) return damaged(path, "its end is missing");
  return *length;
}

Result<node::Backup> read_backup(env::Disk& disk, const std::string& path) {
  const auto file = TRY(disk.open(path, env::OpenMode::Read));
  const auto length = TRY(state_bytes(path, *file));
  const uint64_t padded = api::etcd::padded_snapshot_bytes(length);
  Sha256 sha;
  store::SnapshotDecoder decoder;
  Result<> fed;
  for (uint64_t offset = 0; offset < padded;) {
    const auto piece = TRY(read_at(*file, offset, std::min<uint64_t>(kPieceBytes, padded - offset)));
    if (piece.empty()) return damaged(path, "it became shorter while it was read");
    sha.update(piece);
    if (fed && offset < length) fed = decoder.feed(std::string_view(piece).substr(0, length - offset));
    offset += piece.size();
  }
  const auto digest = sha.finish();
  const std::string checksum(digest.begin(), digest.end());
  const auto written = TRY(read_at(*file, padded, kDigestBytes));
  // Checked before the decoder's error, because that error is misleading if the file is damaged.
  if (written != checksum) return damaged(path, "its checksum does not match");
  auto store = fed ? decoder.finish() : std::unexpected(fed.error());
  if (!store) return fail(store.error().code, fmt::format("{}: {}", path, store.error().message));
  return node::Backup{.store = std::move(*store), .checksum = checksum, .revision_bump = 0};
}

std::string names(const config::Config& target) {
  std::string text;
  for (const config::NamedAddress& member : target.initial_cluster) text += (text.empty() ? "" : ", ") + member.name;
  return text;
}

std::string describe(const std::string& path, const store::Store& store) {
  const store::Usage usage = store.usage();
  std::string text = fmt::format("read {}: revision {}, {} keys, {} leases and sessions\n", path, store.revision(),
                                 usage.keys, usage.leases);
  if (usage.leases > 0) text += "a restored lease or session has its full time again, counted from the first start\n";
  for (const store::AlarmChange& alarm : store.alarms()) {
    text += fmt::format("the alarm {} of member {} was active; it is not restored\n",
                        alarm.kind == store::AlarmKind::Corrupt ? "CORRUPT" : "NOSPACE", alarm.member);
  }
  return text;
}

}  // namespace

Result<std::string> restore(const Restore& options, const node::DiskContext& context) {
  if (options.target) {
    // Checked before the file is read, which can take long. create_member_from_backup() checks it again.
    TRY(node::check_vacant(node_options(*options.target), context.disk));
  }
  auto backup = TRY(read_backup(context.disk, options.file));
  std::string text = describe(options.file, *backup.store);
  if (!options.target) return text + "the file is whole; nothing was written\n";
  const config::Config& target = *options.target;
  const store::Revision revision = backup.store->revision() + options.revision_bump;
  backup.revision_bump = options.revision_bump;
  const auto identity = TRY(node::create_member_from_backup(node_options(target), context, std::move(backup)));
  text += fmt::format("wrote {}: member {} of the new cluster {:x} ({}), at revision {}\n", target.data_dir,
                      target.name, identity.cluster_id, names(target), revision);
  if (options.revision_bump == 0) text += kBumpAdvice;
  if (target.initial_cluster.size() > 1) {
    text += "restore the same file with the same --initial-cluster on every other member before it starts\n";
  }
  return text;
}

}  // namespace witan::server
