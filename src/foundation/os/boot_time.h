// boot_now(): the time of CLOCK_BOOTTIME, which advances while the machine is suspended.
#pragma once

#include <ctime>

#include "foundation/base/time.h"

namespace witan::os {

inline Instant boot_now() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return Instant() + seconds(now.tv_sec) + Duration(now.tv_nsec);
}

}  // namespace witan::os
