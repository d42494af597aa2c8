// PartitionGate: admits requests to the replicas that serve, and lets a transition wait for the admitted ones.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "client/library/holding_state.h"
#include "foundation/base/time.h"
#include "recipes/placement/model.h"

namespace witan::library {

// All functions may be called from any thread.
class PartitionGate {
 public:
  struct Admission {
    std::shared_ptr<HoldingState> holding;
    std::string state;
  };

  void set_model(const placement::Model& model);
  void open(int partition, placement::StateId state, std::shared_ptr<HoldingState> holding);
  void close(int partition);

  // Each success must be followed by leave(). Waits for the replica for `patience`. Errors: NotLeader; Invalid for an
  // unknown state.
  Result<Admission> admit(int partition, std::string_view worst, Duration patience = {});
  void leave(int partition);
  // Waits until all admitted requests have left. Returns false if `stop` was requested before.
  bool wait_until_empty(int partition, const std::stop_token& stop);

 private:
  // Exists while it is open or has requests.
  struct Entry {
    std::shared_ptr<HoldingState> holding;  // null: closed
    placement::StateId state = 0;
    size_t requests = 0;
  };

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::optional<placement::Model> model_;
  std::map<int, Entry> entries_;
};

}  // namespace witan::library
