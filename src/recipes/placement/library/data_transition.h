// TransitionData: the facts of a DataTransition, which are read on the thread of the transition.
#pragma once

#include <stop_token>
#include <string>
#include <vector>

#include "client/library/engine.h"
#include "recipes/placement/holder_lookup.h"
#include "witan/participant.h"

namespace witan::library {

struct TransitionData {
  DataOrigin origin = DataOrigin::None;
  int64_t epoch = 0;
  int64_t held_epoch = 0;
  std::vector<Holder> online_holders{};
  std::string ticket{};
};

// Keeps trying while no server answers. Errors: the last one when `stop` is requested; those that no retry cures.
Result<TransitionData> read_transition_data(Engine& engine, const placement::Keys& keys, const placement::Hop& hop,
                                            const placement::Holder& self, const std::stop_token& stop);

}  // namespace witan::library
