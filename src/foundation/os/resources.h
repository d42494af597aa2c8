// Limits of the resources of this process. Private to os.
#pragma once

#include <sys/resource.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstddef>

namespace witan::os {

// Returns the lowest descriptor that a connection may not have. The kernel assigns the lowest free number, so
// connections below this bound leave `spare` descriptors to the rest of the process, whatever other listeners accept.
inline int descriptor_limit(size_t spare) {
  rlimit limit{};
  if (spare == 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur > INT_MAX) return INT_MAX;
  return static_cast<int>(limit.rlim_cur - std::min<rlim_t>(limit.rlim_cur, spare));
}

// True if the errno value reports a lack of descriptors, memory or processes.
inline bool is_shortage(int error) {
  return error == EMFILE || error == ENFILE || error == ENOMEM || error == ENOBUFS || error == EAGAIN;
}

}  // namespace witan::os
