#include "foundation/os/connection_counts.h"

#include "foundation/base/check.h"

namespace witan::os {

bool ConnectionCounts::enter(std::string_view name, size_t most) {
  const std::lock_guard lock(mutex_);
  const auto at = counts_.find(name);
  const size_t there = at == counts_.end() ? 0 : at->second;
  if (there >= most) return false;
  if (there == 0) {
    counts_.emplace(name, 1);
  } else {
    ++at->second;
  }
  return true;
}

void ConnectionCounts::leave(std::string_view name) {
  const std::lock_guard lock(mutex_);
  const auto at = counts_.find(name);
  CHECK(at != counts_.end(), "leave() without enter(): {}", name);
  if (--at->second == 0) counts_.erase(at);
}

size_t ConnectionCounts::names() const {
  const std::lock_guard lock(mutex_);
  return counts_.size();
}

}  // namespace witan::os
