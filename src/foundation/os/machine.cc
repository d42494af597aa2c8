#include "foundation/os/machine.h"

#include <fcntl.h>
#include <pwd.h>
#include <sched.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/utsname.h>
#include <unistd.h>
#include <ctime>

#include <algorithm>
#include <array>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <system_error>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/os/control_groups.h"
#include "foundation/os/fork_delay.h"

namespace witan::os {

unsigned allowed_cores() {
  cpu_set_t set;
  CPU_ZERO(&set);
  if (sched_getaffinity(0, sizeof(set), &set) != 0) return 1;
  return static_cast<unsigned>(std::max(1, CPU_COUNT(&set)));
}

unsigned usable_cores(const std::string& root) {
  const uint64_t allowed = allowed_cores();
  return static_cast<unsigned>(std::min(allowed, core_limit_of_groups(root).value_or(allowed)));
}

uint64_t random_seed() {
  uint64_t seed = 0;
  CHECK(getrandom(&seed, sizeof(seed), 0) == sizeof(seed), "the system gives no random bytes");
  return seed;
}

Duration processor_time() {
  timespec used{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
  return seconds(used.tv_sec) + Duration(used.tv_nsec);
}

WallTime wall_time() { return {std::chrono::system_clock::now().time_since_epoch() / milliseconds(1)}; }

namespace {

std::atomic<size_t> open_files_before_raise = 0;

}  // namespace

size_t original_open_files() { return open_files_before_raise; }

size_t raise_open_files() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 1024;  // the usual limit on Linux
  if (limit.rlim_cur < limit.rlim_max) {
    const rlimit wanted{.rlim_cur = limit.rlim_max, .rlim_max = limit.rlim_max};
    open_files_before_raise = limit.rlim_cur;
    if (setrlimit(RLIMIT_NOFILE, &wanted) == 0) limit = wanted;
  }
  return limit.rlim_cur;
}

namespace {

namespace fs = std::filesystem;

int64_t open_files() {
  std::error_code error;
  int64_t count = 0;
  fs::directory_iterator at("/proc/self/fd", error);
  for (; !error && at != fs::directory_iterator(); at.increment(error)) ++count;
  // The open directory itself is one of the entries.
  return error ? -1 : count - 1;
}

int64_t max_files() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return -1;
  return limit.rlim_cur == RLIM_INFINITY ? INT64_MAX : static_cast<int64_t>(limit.rlim_cur);
}

// Returns the total size of the files in `directory`. Files that are deleted meanwhile do not count.
int64_t bytes_of(const std::string& directory) {
  std::error_code error;
  int64_t total = 0;
  fs::directory_iterator at(directory, error);
  if (error) return -1;
  for (; !error && at != fs::directory_iterator(); at.increment(error)) {
    std::error_code gone;
    const uintmax_t size = at->is_regular_file(gone) ? at->file_size(gone) : 0;
    if (!gone) total += static_cast<int64_t>(size);
  }
  return error ? -1 : total;
}

struct Memory {
  int64_t virtual_bytes = -1;
  int64_t resident_bytes = -1;
};
Memory memory() {
  std::ifstream file("/proc/self/statm");
  int64_t all = 0;
  int64_t resident = 0;
  if (!(file >> all >> resident)) return {};
  const int64_t page = sysconf(_SC_PAGESIZE);
  return {.virtual_bytes = all * page, .resident_bytes = resident * page};
}

int64_t processor_ms() {
  rusage usage{};
  if (getrusage(RUSAGE_SELF, &usage) != 0) return -1;
  const auto ms = [](const timeval& time) { return int64_t{time.tv_sec} * 1000 + time.tv_usec / 1000; };
  return ms(usage.ru_utime) + ms(usage.ru_stime);
}

// Returns when this process was started. proc(5): field 22 of /proc/self/stat is the start in ticks since boot, and
// /proc/stat has the time of the boot.
WallTime process_started() {
  std::string text;
  if (!std::getline(std::ifstream("/proc/self/stat"), text)) return {};
  // Field 2 is the program's name in brackets, which may contain any character.
  std::istringstream fields(text.substr(std::min(text.size(), text.rfind(')') + 1)));
  std::string skipped;
  for (int field = 3; field < 22; ++field) fields >> skipped;
  int64_t ticks = 0;
  if (!(fields >> ticks)) return {};
  std::ifstream system("/proc/stat");
  for (std::string word; system >> word;) {
    int64_t boot = 0;
    if (word == "btime" && system >> boot) return {boot * 1000 + ticks * 1000 / sysconf(_SC_CLK_TCK)};
  }
  return {};
}

// A file system that makes its inodes on demand reports a total of 0.
int64_t free_inodes(const std::string& path) {
  struct statvfs system = {};
  return ::statvfs(path.c_str(), &system) == 0 && system.f_files > 0 ? static_cast<int64_t>(system.f_favail) : -1;
}

}  // namespace

Host describe_host() {
  Host host;
  utsname names{};
  if (uname(&names) == 0) {
    host.name = names.nodename;
    host.system = names.sysname;
    host.release = names.release;
    host.machine = names.machine;
  }
  const ForkDelay delay;
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 16384> text{};
  if (getpwuid_r(geteuid(), &entry, text.data(), text.size(), &found) == 0 && found != nullptr) {
    host.user = found->pw_name;
    host.home = found->pw_dir;
  }
  std::error_code error;
  host.directory = fs::current_path(error).string();
  return host;
}

WallTime program_modified_at() {
  struct stat facts{};
  if (stat("/proc/self/exe", &facts) != 0) return {};
  return {int64_t{facts.st_mtim.tv_sec} * 1000 + facts.st_mtim.tv_nsec / 1'000'000};
}

void Machine::measure(env::Loop& home, Function<void(env::MachineStats)> done) {
  worker_.run(
      [this, home = &home, done = std::move(done)]() mutable {
        const Memory used = memory();
        std::error_code unknown;  // gives sizes of -1
        const fs::space_info space = fs::space(directories_.log, unknown);
        const env::MachineStats stats{.open_files = open_files(),
                                      .max_files = max_files(),
                                      .log_bytes = bytes_of(directories_.log),
                                      .snapshot_bytes = bytes_of(directories_.snapshots),
                                      .resident_bytes = used.resident_bytes,
                                      .virtual_bytes = used.virtual_bytes,
                                      .processor_ms = processor_ms(),
                                      .started = process_started(),
                                      .disk_free_bytes = static_cast<int64_t>(space.available),
                                      .disk_bytes = static_cast<int64_t>(space.capacity),
                                      .free_inodes = free_inodes(directories_.log)};
        home->post([done = std::move(done), stats]() mutable { done(stats); });
      },
      Task());
}

int64_t creation_time_ns(const std::string& path) {
  struct statx file = {};
  const bool is_known =
      ::statx(AT_FDCWD, path.c_str(), 0, STATX_BTIME, &file) == 0 && (file.stx_mask & STATX_BTIME) != 0;
  return is_known ? (file.stx_btime.tv_sec * 1'000'000'000) + file.stx_btime.tv_nsec : 0;
}

uint64_t resident_memory() { return std::max<int64_t>(memory().resident_bytes, 0); }

}  // namespace witan::os
