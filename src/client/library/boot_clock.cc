#include "client/library/boot_clock.h"

#include <ctime>

namespace witan::library {

Instant boot_now() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return Instant{int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec};
}

}  // namespace witan::library
