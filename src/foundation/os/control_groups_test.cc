#include "foundation/os/control_groups.h"

#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "foundation/os/machine.h"
#include "foundation/os/memory.h"

namespace witan::os {
namespace {

class MemoryTest : public ::testing::Test {
 protected:
  ~MemoryTest() override { std::filesystem::remove_all(root_); }
  void write(const std::string& path, const std::string& text) {
    std::filesystem::create_directories((root_ + path).substr(0, (root_ + path).rfind('/')));
    std::ofstream(root_ + path) << text;
  }

  const std::string root_ =
      (std::filesystem::temp_directory_path() / ("witan-memory-test-" + std::to_string(getpid()))).string();
};

TEST_F(MemoryTest, AThrottleIsALimitOfTheProcessButLowersNoDefault) {
  write("/proc/meminfo", "MemTotal: 1000 kB\n");
  write("/proc/self/cgroup", "0::/a\n");
  write("/sys/fs/cgroup/a/memory.high", "2000000\n");
  EXPECT_FALSE(process_memory_limit(root_));
  write("/sys/fs/cgroup/memory.high", "5000\n");
  EXPECT_EQ(process_memory_limit(root_).value_or(MemoryLimit()).bytes, 5000U);
  EXPECT_EQ(usable_memory(root_), 1'024'000U);
}

TEST_F(MemoryTest, ANestedGroupOfVersion1InAContainerIsALimitOfTheProcess) {
  write("/proc/meminfo", "MemTotal: 1000 kB\n");
  write("/proc/self/cgroup", "4:memory:/docker/id/service\n");
  write("/sys/fs/cgroup/memory/service/memory.limit_in_bytes", "5000\n");
  EXPECT_EQ(process_memory_limit(root_).value_or(MemoryLimit()).bytes, 5000U);
}

TEST_F(MemoryTest, IsTheMachinesMemoryWithoutALimit) {
  EXPECT_EQ(usable_memory(root_), 0u) << "not known";
  write("/proc/meminfo", "MemTotal:       1000 kB\nMemFree: 5 kB\n");
  EXPECT_EQ(usable_memory(root_), 1'024'000u);
  write("/proc/self/cgroup", "0::/system.slice/witan.service\n");
  write("/sys/fs/cgroup/system.slice/witan.service/memory.max", "max\n");
  EXPECT_EQ(usable_memory(root_), 1'024'000u);
  EXPECT_GT(usable_memory(), uint64_t{1} << 20) << "this machine";
}

TEST_F(MemoryTest, LowestLimitOfTheVersion2GroupsApplies) {
  write("/proc/meminfo", "MemTotal: 1000 kB\n");
  write("/proc/self/cgroup", "0::/system.slice/witan.service\n");
  write("/sys/fs/cgroup/system.slice/witan.service/memory.max", "500000\n");
  EXPECT_EQ(usable_memory(root_), 500'000u);
  write("/sys/fs/cgroup/system.slice/memory.max", "400000\n");
  EXPECT_EQ(usable_memory(root_), 400'000u);
}

TEST_F(MemoryTest, Version1LimitIsFoundAtTheTopInAContainer) {
  write("/proc/meminfo", "MemTotal: 1000 kB\n");
  write("/proc/self/cgroup", "5:cpu,cpuacct:/docker/abc\n4:memory:/docker/abc\n0::/docker/abc\n");
  write("/sys/fs/cgroup/cpu/docker/abc/memory.limit_in_bytes", "1\n");
  write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "300000\n");
  EXPECT_EQ(usable_memory(root_), 300'000u);
}

using CoreLimitTest = MemoryTest;

TEST_F(CoreLimitTest, LowestQuotaOfTheVersion2GroupsIsRoundedUp) {
  write("/proc/self/cgroup", "0::/pod/container\n");
  write("/sys/fs/cgroup/pod/container/cpu.max", "max 100000\n");
  EXPECT_EQ(core_limit_of_groups(root_), std::nullopt);
  write("/sys/fs/cgroup/pod/container/cpu.max", "400000 100000\n");
  EXPECT_EQ(core_limit_of_groups(root_), 4U);
  write("/sys/fs/cgroup/pod/cpu.max", "125000 50000\n");
  EXPECT_EQ(core_limit_of_groups(root_), 3U);
}

TEST_F(CoreLimitTest, Version1QuotaIsFoundAtTheTopInAContainer) {
  write("/proc/self/cgroup", "6:cpuset:/other\n5:cpu,cpuacct:/docker/abc\n0::/\n");
  write("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000\n");
  write("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "-1\n");
  EXPECT_EQ(core_limit_of_groups(root_), std::nullopt);
  write("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "200000\n");
  EXPECT_EQ(core_limit_of_groups(root_), 2U);
}

TEST_F(CoreLimitTest, MalformedFilesAreNoLimit) {
  write("/proc/self/cgroup", "\n:\n0::\n0::x//\n");
  for (const char* text : {"", "100000", "100000 0", "0 100000", "x y", "99999999999999999999999 1"}) {
    write("/sys/fs/cgroup/cpu.max", text);
    EXPECT_EQ(core_limit_of_groups(root_), std::nullopt) << text;
  }
}

TEST_F(CoreLimitTest, UsableCoresAreTheLowerOfQuotaAndAffinity) {
  EXPECT_EQ(usable_cores(root_), allowed_cores());
  write("/proc/self/cgroup", "0::/\n");
  write("/sys/fs/cgroup/cpu.max", "10000 100000\n");
  EXPECT_EQ(usable_cores(root_), 1U);
  write("/sys/fs/cgroup/cpu.max", "4294967296 1\n");
  EXPECT_EQ(usable_cores(root_), allowed_cores());
}

}  // namespace
}  // namespace witan::os
