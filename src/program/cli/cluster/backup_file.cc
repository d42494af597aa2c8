#include "program/cli/cluster/backup_file.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "api/etcd/snapshot_padding.h"
#include "core/store/snapshot.h"
#include "core/store/snapshot_layout.h"
#include "foundation/base/coding.h"
#include "foundation/base/crc32c.h"
#include "foundation/base/digest.h"
#include "foundation/base/function.h"
#include "program/migrate/etcd/bolt_reader.h"
#include "program/migrate/etcd/origin.h"
#include "program/migrate/etcd/snapshot_file.h"
#include "program/migrate/etcd/wrapped_state.h"

namespace witan::cli {
namespace {

constexpr size_t kDigestBytes = 32;
constexpr size_t kPieceBytes = size_t{1} << 20;
constexpr std::string_view kStateMagic = "WITANSTO";  // docs/internals/formats/snapshot.md

std::unexpected<Error> damaged(const std::string& name, std::string_view what) {
  return fail(Code::Corrupt,
              fmt::format("{} is damaged: {}; copy it again from its origin, or use an older backup", name, what));
}

// Returns the size of the state in the file, after the quick checks: the kind of the file, its size and its trailer.
Result<uint64_t> state_bytes(const std::string& name, env::File& file) {
  const auto size = TRY(file.size());
  if (TRY(is_snapshot_of_etcd(file))) {
    return fail(Code::Refused, fmt::format("{} is a database of etcd, which `witan import etcd` reads", name));
  }
  if (!TRY(env::read_up_to(file, 0, kStateMagic.size())).starts_with(kStateMagic)) {
    return fail(Code::Invalid, fmt::format("{} is not a backup: name a file that `witan backup` wrote", name));
  }
  if (size < api::etcd::kSnapshotAlignment + kDigestBytes) return damaged(name, "its end is missing");
  const uint64_t padded = size - kDigestBytes;
  const auto trailer =
      TRY(env::read_up_to(file, padded - api::etcd::kSnapshotTrailerBytes, api::etcd::kSnapshotTrailerBytes));
  const std::optional<uint64_t> length = api::etcd::snapshot_length(trailer, padded);
  if (!length) return damaged(name, "its end is missing");
  return *length;
}

// As scan_backup(), for the file that `etcdctl snapshot save` receives from a member with the name etcd.
Result<std::string> scan_wrapped_backup(const std::string& name, env::File& file, Progress* progress,
                                        Function<void(std::string_view)>& take) {
  const auto show = [progress](std::string_view stage, uint64_t done, uint64_t total) {
    if (progress != nullptr) progress->show(stage, done, total);
  };
  const auto opened = migrate::etcd::open_snapshot(file, migrate::etcd::Checksum::Required, show);
  const Result<> read = opened ? migrate::etcd::read_wrapped_state(opened->database, std::ref(take)) : opened.error();
  if (!read) return damaged(name, read.error().message);
  return opened->checksum;
}

// Passes the state to `take` in pieces, and returns the checksum if it matches.
Result<std::string> scan_backup(const std::string& name, env::File& file, Progress* progress,
                                Function<void(std::string_view)> take) {
  if (TRY(is_wrapped_backup(file))) return scan_wrapped_backup(name, file, progress, take);
  const auto length = TRY(state_bytes(name, file));
  const uint64_t padded = api::etcd::padded_snapshot_bytes(length);
  Sha256 sha;
  for (uint64_t offset = 0; offset < padded;) {
    if (progress != nullptr) progress->show("reading the backup", offset, padded);
    const auto piece = TRY(env::read_up_to(file, offset, std::min<uint64_t>(kPieceBytes, padded - offset)));
    if (piece.empty()) return damaged(name, "it became shorter while it was read");
    sha.update(piece);
    if (offset < length) take(std::string_view(piece).substr(0, length - offset));
    offset += piece.size();
  }
  const auto digest = sha.finish();
  std::string checksum(digest.begin(), digest.end());
  if (TRY(env::read_up_to(file, padded, kDigestBytes)) != checksum) return damaged(name, "its checksum does not match");
  return checksum;
}

// Writes a backup from the pieces of its state.
class BackupWriter {
 public:
  explicit BackupWriter(env::File& file) : file_(file) {}

  Result<> append(std::string_view bytes) {
    sha_.update(bytes);
    return write(bytes);
  }
  // Returns the size of the file.
  Result<uint64_t> finish() {
    std::string padding;
    api::etcd::append_snapshot_padding(padding, size_);
    TRY(append(padding));
    const auto digest = sha_.finish();
    TRY(write(std::string(digest.begin(), digest.end())));
    return size_;
  }

 private:
  Result<> write(std::string_view bytes) {
    size_ += bytes.size();
    return file_.write_at(size_ - bytes.size(), {&bytes, 1});
  }

  env::File& file_;
  Sha256 sha_;
  uint64_t size_ = 0;
};

// Adds a field to the position, which is the first record in `head`.
Result<std::string> head_with_label(const std::string& name, std::string_view head, uint64_t cluster) {
  ByteReader in(head);
  std::string out(in.bytes(store::kSnapshotPrologue + sizeof(store::RecordType)));
  std::string position(in.sized_bytes());
  if (!in.ok()) return damaged(name, "its first record is incomplete");
  FieldWriter(position).uint(migrate::etcd::kOriginField, cluster);
  put_varint(out, position.size());
  out += position;
  out += in.rest();
  return out;
}

}  // namespace

// The first piece of the state follows the head of the database, so a truncated file is recognized, too.
Result<bool> is_wrapped_backup(env::File& file) {
  return migrate::etcd::is_bolt_database(TRY(env::read_up_to(file, 0, 32))) &&
         TRY(env::read_up_to(file, migrate::etcd::kWrappedStateOffset, kStateMagic.size())) == kStateMagic;
}

Result<bool> is_snapshot_of_etcd(env::File& file) {
  const std::string head = TRY(env::read_up_to(file, 0, 32));
  return migrate::etcd::is_bolt_database(head) && !TRY(is_wrapped_backup(file));
}

// The decoder keeps its first error for finish(). That error is misleading if the checksum does not match.
Result<BackupContents> read_backup(const std::string& name, env::File& file, Progress* progress) {
  const bool is_wrapped = TRY(is_wrapped_backup(file));
  const uint64_t cluster = is_wrapped ? 0 : TRY(migrate::etcd::origin_of_backup(file)).cluster;
  store::SnapshotDecoder decoder;
  const auto feed = [&](std::string_view piece) { (void)decoder.feed(piece); };
  std::string checksum = TRY(scan_backup(name, file, progress, feed));
  auto store = decoder.finish();
  if (!store) return fail(store.error().code, fmt::format("{}: {}", name, store.error().message));
  return BackupContents{.store = std::move(*store), .checksum = std::move(checksum), .cluster = cluster};
}

Result<> check_backup(const std::string& name, env::File& file, Progress* progress) {
  TRY(scan_backup(name, file, progress, [](std::string_view) {}));
  return {};
}

Result<uint64_t> write_backup(store::Store& store, env::File& file) {
  store::SnapshotEncoder encoder(store);
  BackupWriter writer(file);
  for (bool more = true; more;) {
    std::string piece;
    more = encoder.next(kPieceBytes, piece);
    TRY(writer.append(piece));
  }
  return writer.finish();
}

// The label moves the state by a few bytes within the file, so each piece is read before its predecessor is written.
Result<uint64_t> label_backup(const std::string& name, env::File& file, uint64_t cluster, Progress* progress) {
  constexpr size_t kCrcBytes = 4;
  TRY(check_backup(name, file, progress));
  const uint64_t length = TRY(state_bytes(name, file));
  const uint64_t end = length - std::min<uint64_t>(length, kCrcBytes);
  const std::string received_crc = TRY(env::read_up_to(file, end, kCrcBytes));
  BackupWriter writer(file);
  uint32_t old_crc = 0;
  uint32_t new_crc = 0;
  std::string pending;
  for (uint64_t offset = 0; offset < end; offset += kPieceBytes) {
    std::string piece = TRY(env::read_up_to(file, offset, std::min<uint64_t>(kPieceBytes, end - offset)));
    old_crc = crc32c(piece, old_crc);
    if (offset == 0) piece = TRY(head_with_label(name, piece, cluster));
    new_crc = crc32c(piece, new_crc);
    TRY(writer.append(pending));
    pending = std::move(piece);
  }
  if (ByteReader(received_crc).fixed32() != old_crc) return damaged(name, "the checksum of its state does not match");
  put_fixed32(pending, new_crc);
  TRY(writer.append(pending));
  return writer.finish();
}

Result<> BackupStream::feed(std::string_view bytes) {
  constexpr size_t kLongestTail = 2 * api::etcd::kSnapshotAlignment;
  tail_ += bytes;
  const size_t certain = tail_.size() - std::min(tail_.size(), kLongestTail);
  TRY(decoder_.feed(std::string_view(tail_).substr(0, certain)));
  decoded_ += certain;
  tail_.erase(0, certain);
  return {};
}

Result<std::unique_ptr<store::Store>> BackupStream::finish() {
  constexpr size_t kEndBytes = api::etcd::kSnapshotTrailerBytes + kDigestBytes;
  std::optional<uint64_t> length;
  if (tail_.size() >= kEndBytes) {
    length = api::etcd::snapshot_length(
        std::string_view(tail_).substr(tail_.size() - kEndBytes, api::etcd::kSnapshotTrailerBytes),
        decoded_ + tail_.size() - kDigestBytes);
  }
  if (!length || *length < decoded_) return fail(Code::Corrupt, "the end of the received data is missing");
  TRY(decoder_.feed(std::string_view(tail_).substr(0, *length - decoded_)));
  return decoder_.finish();
}

}  // namespace witan::cli
