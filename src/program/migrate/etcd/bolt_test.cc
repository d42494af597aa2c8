#include <map>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "foundation/base/coding.h"
#include "foundation/base/rng.h"
#include "program/migrate/etcd/bolt_reader.h"
#include "program/migrate/etcd/bolt_writer.h"
#include "program/migrate/etcd/key_records.h"
#include "program/migrate/etcd/testing/memory_file.h"

namespace witan::migrate::etcd::bolt_test {
namespace {

using Entries = std::map<std::string, std::string>;
using ::testing::StartsWith;
constexpr size_t kPage = BoltWriter::kPageSize;

testing::MemoryFile file_of(const Entries& entries) {
  testing::MemoryFile file;
  BoltWriter writer(file);
  for (const auto& [key, value] : entries) EXPECT_TRUE(writer.put(key, value));
  EXPECT_TRUE(writer.end_bucket("b"));
  EXPECT_TRUE(writer.end_bucket("a"));
  const uint64_t size = writer.finish().value();
  EXPECT_EQ(size, file.bytes.size());
  return file;
}

Result<Entries> entries_of(testing::MemoryFile& file, std::string_view bucket = "b") {
  const BoltReader reader = TRY(BoltReader::open(file, file.bytes.size()));
  Entries entries;
  const auto add = [&](const BoltEntry& entry) {
    EXPECT_EQ(file.bytes.substr(entry.offset, entry.key.size()), entry.key);
    entries.emplace(entry.key, entry.value);
    return Result<>();
  };
  TRY(reader.for_each(bucket, add));
  return entries;
}

// Two leaves in the pages 3 and 4, and their branch in page 5.
std::string error_after(size_t offset, uint32_t number) {
  testing::MemoryFile file = file_of({{"k1", "v"}, {"k2", std::string(3000, 'v')}, {"k3", std::string(3000, 'v')}});
  set_fixed32(file.bytes.data() + offset, number);
  const Result<Entries> read = entries_of(file);
  return read ? "accepted" : read.error().message;
}

TEST(Bolt, TreesOfOneToThreeLevelsAreReadAsWritten) {
  Rng rng(1);
  for (const uint64_t count : {0, 1, 119, 400}) {
    Entries entries;
    for (uint64_t i = 0; i < count; ++i) entries[big_endian(i)] = std::string(2100 + rng.below(9000), 'v');
    testing::MemoryFile file = file_of(entries);
    EXPECT_TRUE(entries_of(file) == entries) << count;
    EXPECT_EQ(entries_of(file, "a"), Entries());
  }
}

TEST(Bolt, DamageIsReportedWithItsOffset) {
  EXPECT_EQ(error_after(3 * kPage + 4000, 1), "accepted");
  EXPECT_THAT(error_after(kPage + 40, 9), StartsWith("at byte 4096: the checksum of a meta page"));
  EXPECT_THAT(error_after(3 * kPage, 9), StartsWith("at byte 12288: the header of a page"));
  EXPECT_THAT(error_after(3 * kPage + 12, 1 << 30), StartsWith("at byte 12288: the header of a page"));
  EXPECT_THAT(error_after(3 * kPage + 28, 5000), StartsWith("at byte 12304: an element"));
  EXPECT_THAT(error_after(3 * kPage + 36, 16), StartsWith("at byte 12320: an element"));  // overlaps the first element
  EXPECT_THAT(error_after(4 * kPage + 32, 0), StartsWith("at byte 16416: the keys are out of order"));
  EXPECT_THAT(error_after(5 * kPage + 24, 5), StartsWith("at byte 20496: a page is used twice"));
  EXPECT_THAT(error_after(5 * kPage + 24, 99), StartsWith("at byte 20496: a page is outside"));
}

}  // namespace
}  // namespace witan::migrate::etcd::bolt_test
