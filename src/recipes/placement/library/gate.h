// PartitionGate: admits requests to the replicas that serve, and lets a transition wait for the admitted ones.
//
// A routed call that runs past its deadline may never return. A primary that waited for such a call behind a closed
// gate would serve nothing, and keep its successor out until the transition's timeout. So the gate opens again while
// the call hangs. That is safe, because the transition has not begun: the effect is that of an order that arrives
// later. Only a state with a bound opens again, because a replica that is being promoted has already claimed its slot.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "client/library/holding_state.h"
#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "recipes/placement/model.h"

namespace witan::library {

// All functions may be called from any thread.
class PartitionGate {
 public:
  using Deadline = std::chrono::steady_clock::time_point;
  struct Admission {
    std::shared_ptr<HoldingState> holding;
    std::string state;
    uint64_t request = 0;  // for leave()
  };

  void set_model(const placement::Model& model);
  void open(int partition, placement::StateId state, std::shared_ptr<HoldingState> holding);
  void close(int partition);

  // Each success must be followed by leave(). Waits for the replica for `patience`. Errors: NotLeader; Invalid for an
  // unknown state.
  Result<Admission> admit(int partition, std::string_view worst, Duration patience,
                          Deadline deadline = Deadline::max());
  void leave(int partition, uint64_t request);
  // Waits until all admitted requests have left. Returns false if `stop` was requested before. Calls `on_delay`
  // once if the wait is long; it must not use the gate. Requires close(), and returns with the gate closed.
  bool wait_until_empty(int partition, const std::stop_token& stop, Task on_delay);

 private:
  struct Running {
    uint64_t request = 0;
    Deadline deadline;
  };
  // Exists while it is open or has requests.
  struct Entry {
    std::shared_ptr<HoldingState> holding;
    bool is_open = false;
    placement::StateId state = 0;
    std::vector<Running> requests;
  };

  // Erases a closed entry without requests. Requires the mutex.
  void erase_if_unused(std::map<int, Entry>::iterator entry);

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::optional<placement::Model> model_;
  std::map<int, Entry> entries_;
  uint64_t last_request_ = 0;
};

}  // namespace witan::library
