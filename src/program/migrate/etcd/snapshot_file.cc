#include "program/migrate/etcd/snapshot_file.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/digest.h"
#include "program/migrate/etcd/key_records.h"

namespace witan::migrate::etcd {
namespace {

constexpr size_t kChecksumBytes = 32;
constexpr size_t kSector = 512;  // etcd recognizes the checksum by the remainder of the size
constexpr size_t kHashAtOnce = size_t{1} << 20;

std::string bytes_of(Sha256& hash) {
  const auto digest = hash.finish();
  return {digest.begin(), digest.end()};
}

// Returns the checksum and the secret.
Result<std::pair<std::string, std::string>> hash_database(env::File& file, uint64_t size, const OnProgress& progress) {
  Sha256 checksum;
  Sha256 secret;
  secret.update("the secret of an imported cluster");
  for (uint64_t offset = 0; offset < size;) {
    progress("computing the checksum", offset, size);
    const std::string piece = TRY(env::read_up_to(file, offset, std::min<uint64_t>(kHashAtOnce, size - offset)));
    if (piece.empty()) return damaged_at(offset, "the file became shorter while it was read");
    checksum.update(piece);
    secret.update(piece);
    offset += piece.size();
  }
  return std::pair(bytes_of(checksum), bytes_of(secret));
}

}  // namespace

Result<SnapshotFile> open_snapshot(env::File& file, Checksum checksum, const OnProgress& progress) {
  const uint64_t size = TRY(file.size());
  const std::string head = TRY(env::read_up_to(file, 0, 20));
  if (head.starts_with("WITANSTO")) return fail(Code::Invalid, "it is a backup of Witan, which `witan restore` reads");
  if (head.size() < 20) return damaged_at(size, "the file ends too early");
  if (!is_bolt_database(head)) {
    return fail(Code::Invalid, "at byte 16: it is no snapshot of etcd, which `witan backup` or etcdctl would save");
  }
  // The meta pages are read first, because they tell how much of a truncated file is missing.
  BoltReader database = TRY(BoltReader::open(file, size));
  const bool has_checksum = size % kSector == kChecksumBytes;
  if (!has_checksum && checksum == Checksum::Required) {
    if (size % kSector != 0) return damaged_at(size, "the file ends without a whole checksum");
    return fail(Code::Invalid, fmt::format("at byte {}: the file ends without a checksum: it is truncated, or a copy "
                                           "of member/snap/db, which needs `witan import etcd --skip-hash-check`",
                                           size));
  }
  const uint64_t end = size - (has_checksum ? kChecksumBytes : 0);
  auto [sum, secret] = TRY(hash_database(file, end, progress));
  if (has_checksum && TRY(env::read_up_to(file, end, kChecksumBytes)) != sum) {
    return damaged_at(end, "the checksum does not match the bytes before it");
  }
  if (!database.has_bucket(kKeyBucket) || !database.has_bucket(kMetaBucket)) {
    return fail(Code::Invalid, "at byte 0: it is a bbolt database of another program than etcd");
  }
  return SnapshotFile{std::move(database), std::move(sum), std::move(secret)};
}

Result<> append_checksum(env::File& file, uint64_t size, const OnProgress& progress) {
  const std::string sum = TRY(hash_database(file, size, progress)).first;
  const std::string_view pieces[] = {sum};
  return file.write_at(size, pieces);
}

}  // namespace witan::migrate::etcd
