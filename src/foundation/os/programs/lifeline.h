// Lifeline: makes the kernel kill a process group when this process ends, also by SIGKILL.
#pragma once

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <array>

namespace witan::os {

// A pipe of which only this process has the ends. When one end is closed, the kernel sends the signal of the other end
// to its owner (fcntl(2), F_SETSIG). Unlike PR_SET_PDEATHSIG, the signal also reaches the children of a program. Unlike
// kill(), the signal never reaches a later group with the same id.
class Lifeline {
 public:
  Lifeline() = default;
  ~Lifeline() { cut(); }
  Lifeline(const Lifeline&) = delete;
  Lifeline& operator=(const Lifeline&) = delete;

  // Has no effect if the machine has no descriptors left.
  void tie_to(pid_t group) {
    if (::pipe2(ends_.data(), O_CLOEXEC) != 0) return;
    for (const int end : ends_) {
      ::fcntl(end, F_SETOWN, -group);
      ::fcntl(end, F_SETSIG, SIGKILL);
      ::fcntl(end, F_SETFL, O_ASYNC);
    }
  }
  // Lets the group outlive this process.
  void untie() {
    for (const int end : ends_) ::fcntl(end, F_SETFL, 0);
  }
  // Kills the group now.
  void cut() {
    for (int& end : ends_) {
      if (end >= 0) ::close(end);
      end = -1;
    }
  }

 private:
  std::array<int, 2> ends_ = {-1, -1};
};

}  // namespace witan::os
