// Ending: lets the main thread wait while callbacks of the client library print changes.
#pragma once

#include <atomic>

#include "foundation/os/descriptor.h"

namespace witan::cli {

class Ending {
 public:
  Ending();

  // Ends wait(). May be called on any thread; only the first exit code counts.
  void end(int exit_code);
  // Returns the exit code. Without a call of end(), returns kDone when the reader of standard output has gone, so that
  // `witan watch KEY | head -1` ends after the first change.
  int wait() const;

 private:
  os::Descriptor event_;  // an eventfd
  std::atomic<int> exit_code_;
};

}  // namespace witan::cli
