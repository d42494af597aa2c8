// ConnectionCounts: counts that all threads of a process share, for example the connections of each client address.
#pragma once

#include <cstddef>
#include <string_view>

namespace witan::env {

// Thread-safe. A call waits for concurrent calls only.
class ConnectionCounts {
 public:
  virtual ~ConnectionCounts() = default;
  // Adds 1 to the count of `name` and returns true; returns false and adds nothing if the count is `most` or more.
  virtual bool enter(std::string_view name, size_t most) = 0;
  // Subtracts 1 from the count of `name`. Requires an enter() of this name that was not taken back yet.
  virtual void leave(std::string_view name) = 0;
};

}  // namespace witan::env
