// BulkTurns: the connections of a loop take turns to send large output. One answer for thousands of clients takes
// seconds to encrypt and send, and the loop must serve small requests meanwhile. Private to os.
#pragma once

#include <cstddef>
#include <deque>

#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::os {

// Belongs to one loop, and lives as long as that loop runs.
class BulkTurns {
 public:
  // Output up to this size needs no turn.
  static constexpr size_t kSmall = size_t{16} << 10;
  // The most that a connection sends in one turn.
  static constexpr size_t kSlice = size_t{256} << 10;
  // The output of all connections that needs no turn while no connection waits: a few milliseconds of work.
  static constexpr size_t kAtOnce = size_t{4} << 20;

  // Returns true if the caller may send `bytes` at once, and counts them. Otherwise the caller must wait().
  bool admit(size_t bytes);
  // Runs `send_slice` in a later turn of `loop`, after the slices that wait already.
  void wait(env::Loop& loop, Task send_slice);

 private:
  void schedule(env::Loop& loop);
  // Sends slices for about as long as the loop has `waited` for its other work.
  void run(env::Loop& loop, Duration waited);

  std::deque<Task> waiting_;
  size_t admitted_ = 0;  // bytes since the last run()
  bool is_scheduled_ = false;
};

}  // namespace witan::os
