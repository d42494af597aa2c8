// Descendants: the processes that this process starts from now on, and all that these start, in any process group.
#pragma once

#include <sys/types.h>

#include <vector>

namespace witan::cli {

class Descendants {
 public:
  // Makes this process the parent of orphans, so that a daemon remains a descendant. The present children are left out,
  // because a shell may have started them before it became this program.
  Descendants();

  // Kills the descendants except the calling process, which may be a forked child: the function allocates nothing.
  // Finds none if the process that created this object has ended.
  void kill() const;

 private:
  bool contains(pid_t process) const;

  pid_t root_;
  std::vector<pid_t> earlier_;
};

}  // namespace witan::cli
