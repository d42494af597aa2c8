// DueTasks: finds the waiting tasks of a queue that could have started, in one pass over the tasks in the order of
// their ids.
//
// A task is *due* from the latest of three times: its last write, the end of its delay or backoff, and the completion
// of its last dependency. A dependency may come later in the pass. The task is then parked under the id of that
// dependency, so that no second pass is needed, which would block a member's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/btree_map.h>

#include "foundation/base/function.h"
#include "foundation/base/time.h"

namespace witan::inventory {

struct WaitingTask {
  WallTime due{};  // 0: unknown
  std::vector<std::string> tags{};
  std::vector<std::string> after{};  // the dependencies that are not examined yet
  bool is_retry = false;
  bool runs_alone = false;  // the last attempt has lost its worker
};

class DueTasks {
 public:
  // `on_free` gets each task whose dependencies are all done. Its time `due` may be in the future.
  explicit DueTasks(Function<void(WaitingTask)> on_free);

  void add_waiting(std::string_view id, WaitingTask task);
  void add_done(std::string_view id, WallTime ended);

 private:
  // `position` is the last id of the pass.
  void examine(WaitingTask task, std::string_view position);

  Function<void(WaitingTask)> on_free_;
  absl::btree_map<size_t, WallTime> done_;  // by the hash of the id, to save memory. A tree grows without a pause
  std::map<std::string, std::vector<WaitingTask>, std::less<>> parked_;
};

}  // namespace witan::inventory
