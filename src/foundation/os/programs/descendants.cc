#include "foundation/os/programs/descendants.h"

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "foundation/os/descriptor.h"

namespace witan::os {
namespace {

using ProcPath = std::array<char, 64>;  // ends with a zero byte

template <class... Numbers>
ProcPath proc_path(fmt::format_string<Numbers...> pattern, Numbers&&... numbers) {
  ProcPath path{};
  fmt::format_to_n(path.data(), path.size() - 1, pattern, std::forward<Numbers>(numbers)...);
  return path;
}

// Returns 0 unless the text starts with a number.
pid_t leading_id(std::string_view text) {
  pid_t id = 0;
  std::from_chars(text.data(), text.data() + text.size(), id);
  return id;
}

// Returns no bytes at the end of the file, and after an error.
std::string_view read_next(const Descriptor& file, std::span<char> buffer) {
  const ssize_t size = ::read(file.get(), buffer.data(), buffer.size());
  return {buffer.data(), static_cast<size_t>(std::max<ssize_t>(size, 0))};
}

// After `unshare --pid` without a new /proc, the ids in /proc belong to other processes than the ids of kill().
bool proc_has_our_ids() {
  ProcPath target{};
  const ssize_t size = ::readlink("/proc/self", target.data(), target.size() - 1);
  return size > 0 && leading_id(target.data()) == ::getpid();
}

// Returns 0 for a process that does not exist. proc(5) describes the line: "7 (name) S 1 ...".
pid_t parent_of(pid_t process) {
  constexpr size_t kNameEndToParent = std::string_view(") S ").size();
  const Descriptor file(::open(proc_path("/proc/{}/stat", process).data(), O_RDONLY | O_CLOEXEC));
  std::array<char, 128> buffer{};
  const std::string_view line = read_next(file, buffer);
  const size_t name_end = line.rfind(')');
  if (name_end == std::string_view::npos || name_end + kNameEndToParent >= line.size()) return 0;
  return leading_id(line.substr(name_end + kNameEndToParent));
}

// Visits the entries of a directory whose names are numbers. opendir() would allocate memory.
template <class Visit>
void for_each_id(const char* directory, Visit visit) {
  const Descriptor folder(::open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  alignas(dirent64) std::array<char, 8192> entries{};
  for (;;) {
    const ssize_t size = ::getdents64(folder.get(), entries.data(), entries.size());
    if (size <= 0) return;
    for (ssize_t at = 0; at < size;) {
      const void* record = &entries[at];  // aligned by the kernel
      const auto* entry = static_cast<const dirent64*>(record);
      const pid_t id = leading_id(entry->d_name);
      if (id > 0) visit(id);
      at += entry->d_reclen;
    }
  }
}

}  // namespace

Descendants::Source Descendants::fastest_source() {
  return ::access("/proc/thread-self/children", R_OK) == 0 ? Source::ChildrenFiles : Source::AllProcesses;
}

Descendants::Descendants(Source source) {
  if (!proc_has_our_ids()) return;
  add_children(::getpid(), source);
  // A breadth-first search, whose queue is the list itself.
  for (size_t next = 0; next < count_; ++next) add_children(processes_[next], source);
}

void Descendants::add_children(pid_t parent, Source source) {
  if (source == Source::AllProcesses) {
    for_each_id("/proc", [&](pid_t process) {
      if (parent_of(process) == parent) add(process);
    });
    return;
  }
  for_each_id(proc_path("/proc/{}/task", parent).data(),
              [&](pid_t thread) { add_listed(proc_path("/proc/{}/task/{}/children", parent, thread).data()); });
}

// The file has a space after each id. A read can end inside an id.
void Descendants::add_listed(const char* path) {
  const Descriptor file(::open(path, O_RDONLY | O_CLOEXEC));
  std::array<char, 4096> buffer{};
  pid_t child = 0;
  for (std::string_view text = read_next(file, buffer); !text.empty(); text = read_next(file, buffer)) {
    for (const char letter : text) {
      if (letter >= '0' && letter <= '9') {
        child = child * 10 + (letter - '0');
      } else if (child > 0) {
        add(child);
        child = 0;
      }
    }
  }
}

void Descendants::add(pid_t process) {
  if (count_ == kMostProcesses) return;
  processes_[count_] = process;
  ++count_;
}

}  // namespace witan::os
