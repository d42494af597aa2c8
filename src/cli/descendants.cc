#include "cli/descendants.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "os/descriptor.h"

namespace witan::cli {
namespace {

// Returns 0 for a zombie, and for a process that does not exist. proc(5) describes the line: "7 (name) S 1 ...".
pid_t parent_of(pid_t process) {
  std::array<char, 128> text{};
  fmt::format_to_n(text.data(), text.size() - 1, "/proc/{}/stat", process);
  const os::Descriptor file(::open(text.data(), O_RDONLY | O_CLOEXEC));
  const std::string_view line(text.data(), std::max<ssize_t>(::read(file.get(), text.data(), text.size()), 0));
  const size_t name_end = line.rfind(')');
  if (name_end == std::string_view::npos || name_end + 4 >= line.size() || line[name_end + 2] == 'Z') return 0;
  pid_t parent = 0;
  std::from_chars(&line[name_end + 4], line.data() + line.size(), parent);
  return parent;
}

template <class Visit>
void for_each_process(Visit visit) {
  const os::Descriptor folder(::open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  alignas(dirent64) std::array<char, 8192> entries{};
  for (ssize_t size = 0; (size = ::getdents64(folder.get(), entries.data(), entries.size())) > 0;) {
    for (ssize_t at = 0; at < size;) {
      const void* record = &entries[at];  // aligned by the kernel
      const auto* entry = static_cast<const dirent64*>(record);
      const std::string_view name = entry->d_name;
      pid_t process = 0;
      if (std::from_chars(name.begin(), name.end(), process).ec == std::errc()) visit(process);
      at += entry->d_reclen;
    }
  }
}

}  // namespace

Descendants::Descendants() : root_(::getpid()) {
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  for_each_process([&](pid_t process) {
    if (parent_of(process) == root_) earlier_.push_back(process);
  });
}

bool Descendants::contains(pid_t process) const {
  constexpr int kDeepest = 1000;  // ends a cycle that reused ids could cause
  for (int depth = 0; depth < kDeepest && process > 1; ++depth) {
    const pid_t parent = parent_of(process);
    if (parent == root_) return std::ranges::find(earlier_, process) == earlier_.end();
    process = parent;
  }
  return false;
}

void Descendants::kill() const {
  // A process can start another one during a pass. The limit is for processes that cannot die, as in a hanging disk.
  constexpr int kMostPasses = 100;
  const pid_t self = ::getpid();
  bool found = true;
  for (int pass = 0; pass < kMostPasses && std::exchange(found, false); ++pass) {
    for_each_process([&](pid_t process) {
      if (process != self && contains(process) && ::kill(process, SIGKILL) == 0) found = true;
    });
  }
}

}  // namespace witan::cli
