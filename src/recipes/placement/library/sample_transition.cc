// testing::make_transition()
#include <memory>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "client/library/sample_holding.h"
#include "foundation/os/machine.h"
#include "recipes/placement/library/data_transition.h"
#include "recipes/placement/library/participant_state.h"
#include "witan/samples.h"

namespace witan {
namespace library {
namespace {

std::string sample_role_key(const testing::TransitionSample& sample) {
  return fmt::format("{}/samples/{}/{:016x}", sample.placement, sample.partition, os::random_seed());
}

DataTransition sample_transition(const testing::TransitionSample& sample,
                                 const std::shared_ptr<HoldingState>& holding) {
  placement::Hop hop;
  hop.partition = static_cast<placement::PartitionId>(sample.partition);
  hop.from = sample.from;
  hop.to = sample.to;
  hop.reason = static_cast<placement::Reason>(sample.reason);
  // As in a participant, the role has ended before such a transition begins.
  if (sample.reason == TransitionReason::Lost) holding->release();
  const TransitionData data{sample.origin, sample.epoch, sample.held_epoch, sample.online_holders, sample.ticket};
  return ParticipantState::with_data(ParticipantState::transition(hop, holding, sample.to, holding->stop.get_token()),
                                     std::make_shared<const TransitionData>(data));
}

}  // namespace
}  // namespace library

DataTransition testing::make_transition(const TransitionSample& sample) {
  return library::sample_transition(sample, library::offline_sample(library::sample_role_key(sample)));
}

Result<DataTransition> testing::make_transition(const Session& session, const TransitionSample& sample) {
  return library::sample_transition(sample, TRY(library::stored_sample(session, library::sample_role_key(sample))));
}

}  // namespace witan
