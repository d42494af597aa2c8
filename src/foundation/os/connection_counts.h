// ConnectionCounts: env::ConnectionCounts as a map under a mutex. A mutex is fast enough, because names are entered and
// left rarely.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "foundation/env/connection_counts.h"

namespace witan::os {

class ConnectionCounts final : public env::ConnectionCounts {
 public:
  bool enter(std::string_view name, size_t most) override;
  void leave(std::string_view name) override;
  // Number of names whose count is above 0.
  size_t names() const;

 private:
  mutable std::mutex mutex_;
  std::map<std::string, size_t, std::less<>> counts_;  // guarded by mutex_; no count is 0
};

}  // namespace witan::os
