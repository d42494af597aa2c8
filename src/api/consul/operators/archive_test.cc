#include "api/consul/operators/archive.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace witan::api::consul {
namespace {

std::string archive_of(const std::vector<ArchiveRecord>& records) {
  ArchiveWriter writer;
  for (const ArchiveRecord& record : records) EXPECT_TRUE(writer.add(record));
  std::string archive;
  for (size_t left = writer.start(9, 2, WallTime{5000}); left > 0; --left) archive += *writer.next();
  return archive;
}

// The error; empty if there is none.
std::string verdict_of(ArchiveReader& reader) {
  for (;;) {
    const Result<bool> done = reader.step();
    if (!done) return done.error().message;
    if (*done) return "";
  }
}

std::string verdict_on(std::string archive) {
  ArchiveReader reader(std::move(archive));
  return verdict_of(reader);
}

std::string tar_in(std::string_view archive) {
  std::string tar;
  for (wire::Gunzip gunzip(archive); !*gunzip.expand(tar, 4096);) {
  }
  return tar;
}

constexpr auto kEntryKind = ArchiveRecord::Kind::Entry;

TEST(Archive, RecordsOfAllSizesAreReadBack) {
  for (const size_t size : {0, 1, 16'370, 16'371, 16'372, 16'373, 300'000}) {
    const std::string value(size, 'v');
    ArchiveReader reader(archive_of({{kEntryKind, "a", value, ""}, {kEntryKind, "b", "", "{}"}}));
    ASSERT_EQ(verdict_of(reader), "") << size;
    ASSERT_EQ(reader.records().size(), 2U);
    EXPECT_EQ(reader.records()[0].value, value);
    EXPECT_EQ(reader.records()[1].attributes, "{}");
    EXPECT_EQ(reader.meta().id, "2-9-5000");
  }
  EXPECT_EQ(verdict_on(archive_of({})), "");
}

TEST(Archive, CutOrChangedFileIsRefused) {
  const std::string archive = archive_of({{kEntryKind, "key", "value", ""}});
  for (size_t size = 0; size < archive.size(); ++size) EXPECT_NE(verdict_on(archive.substr(0, size)), "") << size;
  EXPECT_NE(verdict_on(archive + "x"), "");
  std::string tar = tar_in(archive);
  tar[tar.find("value")] = 'V';
  EXPECT_THAT(verdict_on(wire::Gzip().compress(tar, true)), ::testing::HasSubstr("a checksum is wrong"));
}

TEST(Archive, InvalidOrUnorderedRecordsAreRefused) {
  EXPECT_THAT(verdict_on(archive_of({{kEntryKind, "a", "", ""}, {kEntryKind, "a", "", ""}})),
              ::testing::HasSubstr("record 2 is invalid"));
  EXPECT_THAT(verdict_on(archive_of({{ArchiveRecord::Kind::Node, "a", R"({"name":"b"})", ""}})),
              ::testing::HasSubstr("record 1 is invalid"));
}

TEST(Archive, WriterRefusesMoreThanTheReaderTakes) {
  const std::string value(size_t{1} << 20, 'v');
  ArchiveWriter writer;
  size_t added = 0;
  while (added < 1000 && writer.add({kEntryKind, "k", value, ""})) ++added;
  EXPECT_EQ(added, (kMaxStateBytes >> 20) - 1);
}

}  // namespace
}  // namespace witan::api::consul
