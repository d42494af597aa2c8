// ForkClosing: keeps sockets from the children of fork(). A child with a copy would keep a port taken, and a connection
// open, after its parent has died. Linux has a flag for this only at exec.
#pragma once

#include <mutex>

namespace witan::os {

// A fork on another thread waits while this object exists, so that no child gets a socket between its creation and
// add(). Keep the object only around calls that do not block.
class ForkClosing {
 public:
  // Without `is_wanted`, the object does nothing.
  explicit ForkClosing(bool is_wanted);

  // Later children get /dev/null in place of the socket. Ignores a negative number. The owner closes the socket as
  // usual.
  void add(int socket) const;

 private:
  std::unique_lock<std::mutex> lock_;
};

}  // namespace witan::os
