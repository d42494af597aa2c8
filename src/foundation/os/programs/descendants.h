// Descendants: a list of the processes below this process, in any process group or session.
#pragma once

#include <sys/types.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

namespace witan::os {

// Allocates no memory, so that a forked child of a process with threads can make the list. The list can lack processes
// that start or change their parent meanwhile. The list is empty unless /proc shows the namespace of this process.
class Descendants {
 public:
  enum class Source : uint8_t {
    ChildrenFiles,  // /proc/PID/task/TID/children, which needs a kernel with CONFIG_PROC_CHILDREN
    AllProcesses,   // /proc/PID/stat of each process of the machine
  };
  static Source fastest_source();

  explicit Descendants(Source source = fastest_source());

  // Each process comes before its children. Includes zombies.
  std::span<const pid_t> processes() const { return std::span(processes_).first(count_); }

 private:
  // The list takes 64 KiB of the stack. Further processes appear in a later list, after the listed ones have ended.
  static constexpr size_t kMostProcesses = 16 << 10;

  // Appends the children of all threads of `parent`.
  void add_children(pid_t parent, Source source);
  // Appends the ids in one file `children`.
  void add_listed(const char* path);
  // Ignores the process if the list is full.
  void add(pid_t process);

  std::array<pid_t, kMostProcesses> processes_{};
  size_t count_ = 0;
};

}  // namespace witan::os
