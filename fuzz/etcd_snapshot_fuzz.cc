// Imports damaged snapshots of etcd. The input is either a list of changes to the bytes of a valid database, or a list
// of records. Checks that each error has an offset or a remedy, and that an accepted store survives Witan's snapshot
// and an export. The readers of origins get the database, and the input as a backup of Witan.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/store/snapshot.h"
#include "foundation/base/check.h"
#include "foundation/base/fuzz_input.h"
#include "program/migrate/etcd/access_records.h"
#include "program/migrate/etcd/export.h"
#include "program/migrate/etcd/import.h"
#include "program/migrate/etcd/key_records.h"
#include "program/migrate/etcd/origin.h"
#include "program/migrate/etcd/testing/memory_file.h"

namespace witan::migrate::etcd {
namespace {

using store::Revision;
using testing::ignore_progress;
using testing::MemoryFile;

// Two bytes for each change.
MemoryFile database_of(std::string_view records, int64_t compacted) {
  MemoryFile file;
  BoltWriter writer(file);
  Revision revision(2);
  const std::string large(3000, 'v');
  for (size_t i = 0; i + 1 < records.size(); i += 2) {
    const auto what = static_cast<uint8_t>(records[i]);
    revision = revision + (i == 0 ? 0 : what % 3 == 0 ? 0 : what > 250 ? 2 : 1);
    const store::BuiltChange change{.key = records.substr(i + 1, records[i + 1] == 0 ? 0 : 1),
                                    .revision = revision,
                                    .deletes = what % 4 == 0,
                                    .created = Revision(2),
                                    .version = 1,
                                    .lease = store::LeaseId(what / 100),
                                    .value = what == 'M' ? std::string_view(large) : "v"};
    CHECK(write_change(writer, change, i));
  }
  const auth::Tables tables{.users = {{.name = "root", .password = "hash", .roles = {"r", "root"}}},
                            .roles = {{.name = "r", .grants = {{"a", "b"}}}}};
  CHECK(writer.end_bucket(kKeyBucket) && write_lease(writer, {store::LeaseId(1), 5000}) &&
        writer.end_bucket(kLeaseBucket) && write_meta_bucket(writer, Revision(compacted)) &&
        write_access(writer, tables) && writer.finish());
  return file;
}

// The used bytes are at the beginning of each page.
MemoryFile damaged_database(FuzzInput& input) {
  static const MemoryFile whole = database_of("1aMbMc4a1d", 3);
  MemoryFile file = whole;
  while (!input.empty()) {
    const size_t page = input.byte() % (whole.bytes.size() / BoltWriter::kPageSize);
    const size_t offset = input.byte();
    file.bytes[page * BoltWriter::kPageSize + offset] = static_cast<char>(input.byte());
  }
  return file;
}

void fuzz(std::string_view bytes) {
  FuzzInput input(bytes);
  const uint8_t kind = input.byte();
  MemoryFile file =
      kind >= 128 ? damaged_database(input) : database_of(bytes.substr(bytes.empty() ? 0 : 1, 200), kind - 1);
  const Result<Origin> origin = origin_of_snapshot(file);
  CHECK(origin, "{}", origin.error().message);
  MemoryFile backup{std::string(bytes)};
  const Result<Origin> label = origin_of_backup(backup);
  CHECK(label && repeats_revision(backup, *label), "damage must only leave the origin unknown");
  const Result<Imported> imported = import_snapshot(file, Checksum::Optional, ignore_progress);
  if (!imported) {
    const Error& error = imported.error();
    CHECK(error.code == Code::Refused || error.message.starts_with("at byte "), "{}", error.message);
    return;
  }
  std::string state;
  for (store::SnapshotEncoder encoder(*imported->store); encoder.next(size_t{1} << 20, state);) {
  }
  store::SnapshotDecoder decoder;
  (void)decoder.feed(state);
  const auto copy = decoder.finish();
  CHECK(copy, "{}", copy.error().message);
  MemoryFile out;
  const auto exported = export_snapshot(**copy, out, ignore_progress);
  CHECK(exported || exported.error().code == Code::Refused, "{}", exported.error().message);
}

}  // namespace
}  // namespace witan::migrate::etcd

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::migrate::etcd::fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}
