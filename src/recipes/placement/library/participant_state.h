// ParticipantState: the state that the copies of a Participant share.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "client/library/session_state.h"
#include "recipes/placement/library/conversions.h"
#include "recipes/placement/library/gate.h"
#include "recipes/placement/library/partition_tasks.h"
#include "recipes/placement/replicas.h"
#include "witan/data_versions.h"
#include "witan/participant.h"

namespace witan::library {

class ParticipantState {
 public:
  ParticipantState(std::shared_ptr<SessionState> the_session, const std::string& name, ParticipantOptions the_options)
      : session(std::move(the_session)), keys(placement_keys(name)), options(std::move(the_options)) {}

  static Role role(std::shared_ptr<HoldingState> holding, int partition, std::string state,
                   std::shared_ptr<void> pass = {}) {
    return {std::move(holding), partition, std::move(state), std::move(pass)};
  }
  static Transition transition(const placement::Hop& hop, std::shared_ptr<HoldingState> holding, std::string state,
                               std::stop_token stop) {
    return {role(std::move(holding), static_cast<int>(hop.partition), std::move(state)), hop.from, hop.to,
            static_cast<TransitionReason>(hop.reason), std::move(stop)};
  }
  static DataTransition with_data(Transition transition, std::shared_ptr<const TransitionData> data) {
    return {std::move(transition), std::move(data)};
  }
  // As Participant::enter().
  Result<Role> enter(int partition, std::string_view state,
                     PartitionGate::Deadline deadline = PartitionGate::Deadline::max()) const;

  const std::shared_ptr<SessionState> session;
  const Result<placement::Keys> keys;
  const ParticipantOptions options;
  const std::shared_ptr<PartitionGate> gate = std::make_shared<PartitionGate>();
  const std::shared_ptr<PartitionTasks> tasks = std::make_shared<PartitionTasks>();
  std::atomic<bool> runs = false;
};

}  // namespace witan::library
