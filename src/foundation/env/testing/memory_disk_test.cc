#include "foundation/env/testing/memory_disk.h"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

namespace witan::env {
namespace {

using testing::MemoryDisk;

Result<> write(MemoryDisk& disk, const std::string& path, std::string_view bytes) {
  auto file = disk.open(path, OpenMode::ReadWrite);
  if (!file) file = disk.open(path, OpenMode::Create);
  if (!file) return std::unexpected(file.error());
  const std::string_view pieces[] = {bytes};
  return (*file)->write_at(0, pieces);
}

// The contents that the file may have after a power failure; "gone" if it may not exist.
std::set<std::string> possible_contents(const MemoryDisk& disk, const std::string& path) {
  std::set<std::string> out;
  Rng rng(1);
  disk.after_power_failure(rng, [&](MemoryDisk& survivor) {
    const std::vector<std::string> paths = survivor.paths();
    out.insert(std::ranges::find(paths, path) == paths.end() ? "gone" : survivor.bytes(path));
  });
  return out;
}

TEST(MemoryDisk, PowerFailureKeepsAnyPartOfAnUnsyncedWrite) {
  MemoryDisk disk;
  disk.put("data/a", "old");
  ASSERT_TRUE(write(disk, "data/a", "new"));
  EXPECT_EQ(disk.bytes("data/a"), "new");
  EXPECT_EQ(possible_contents(disk, "data/a"), (std::set<std::string>{"old", "nld", "ned", "new"}));
  const auto file = disk.open("data/a", OpenMode::ReadWrite);
  ASSERT_TRUE(file && (*file)->sync());
  EXPECT_EQ(possible_contents(disk, "data/a"), std::set<std::string>{"new"});
}

TEST(MemoryDisk, NameIsDurableAfterASyncOfItsOwnDirectory) {
  MemoryDisk disk;
  disk.put("data/a", "old");
  disk.put("data/a.tmp", "new");
  ASSERT_TRUE(disk.rename("data/a.tmp", "data/a"));
  EXPECT_EQ(possible_contents(disk, "data/a"), (std::set<std::string>{"old", "new"}));
  ASSERT_TRUE(disk.sync_directory("data/log"));
  EXPECT_EQ(possible_contents(disk, "data/a"), (std::set<std::string>{"old", "new"}));
  ASSERT_TRUE(disk.sync_directory("data"));
  EXPECT_EQ(possible_contents(disk, "data/a"), std::set<std::string>{"new"});
}

TEST(MemoryDisk, ChosenOperationsFail) {
  MemoryDisk disk;
  disk.put("data/a", "old");
  disk.fail_at(disk.operations() + 1, false, "no space left on device");
  EXPECT_TRUE(disk.sync_directory("data"));
  EXPECT_EQ(write(disk, "data/a", "new").error().message, "cannot write data/a: no space left on device");
  EXPECT_TRUE(disk.sync_directory("data"));
  disk.fail_at(disk.operations(), true, "power failure");
  EXPECT_FALSE(disk.sync_directory("data"));
  EXPECT_FALSE(disk.remove("data/a"));
  disk.heal();
  EXPECT_TRUE(disk.remove("data/a"));
}

TEST(MemoryDisk, LockIsExclusiveUntilItsReleaseOrTheEndOfItsProcess) {
  MemoryDisk disk;
  auto lock = disk.lock("data");
  ASSERT_TRUE(lock);
  EXPECT_EQ(disk.lock("data").error().code, Code::Exists);
  lock->reset();
  const auto again = disk.lock("data");
  ASSERT_TRUE(again);
  disk.release_locks();
  EXPECT_TRUE(disk.lock("data"));
}

}  // namespace
}  // namespace witan::env
