#include "program/cli/cluster/member_files.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/time.h"
#include "foundation/os/disk.h"
#include "foundation/wire/json.h"
#include "program/cli/key_text.h"

namespace witan::cli {
namespace {

// The commands of the other dialects keep their data in a subfolder.
std::string folder_of_member(const std::string& directory) {
  return os::Disk().open(directory + "/witan/identity", env::OpenMode::Read) ? directory + "/witan" : directory;
}

}  // namespace

// Disk::lock() would write to the directory, which may be read-only or belong to another user.
bool is_member_running(const std::string& directory) {
  const int descriptor = ::open((folder_of_member(directory) + "/lock").c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) return false;
  const int locked = ::flock(descriptor, LOCK_SH | LOCK_NB);
  const bool is_held = locked != 0 && errno == EWOULDBLOCK;
  ::close(descriptor);
  return is_held;
}

Result<node::StateCopy> read_member_files(const std::string& directory, Progress& progress,
                                          std::vector<std::string>& warnings) {
  constexpr int kAttempts = 3;                            // a running member may change a file while the file is read
  constexpr Duration kUntilRecorded = milliseconds(300);  // a member records its applied index every 100 ms
  os::Disk disk;
  progress.show("reading the data directory");
  Result<node::StateCopy> copy = Error();
  for (int attempt = 0; attempt < kAttempts && !copy; ++attempt) {
    if (is_member_running(directory)) std::this_thread::sleep_for(kUntilRecorded);
    const auto process = is_member_running(directory) ? node::MemberProcess::Running : node::MemberProcess::Stopped;
    copy = node::copy_state(folder_of_member(directory), {.disk = disk}, process);
  }
  progress.clear();
  if (!copy) return copy;
  if (!copy->warning.empty()) warnings.push_back(copy->warning);
  if (copy->has_other_voters) {
    warnings.push_back(fmt::format(
        "the files of one member cannot show whether the other members acknowledged later writes. The copy ends at "
        "revision {}, of {}. `witan recover --dry-run --data-dir DIR` on each stopped member finds the newest log",
        copy->store->revision(), wire::time_text(copy->store->largest_stamp())));
  }
  if (copy->unconfirmed > 0) {
    warnings.push_back(fmt::format("the copy includes {} whose commit this member had not recorded when it stopped",
                                   counted(copy->unconfirmed, "write")));
  }
  return copy;
}

}  // namespace witan::cli
