#include "core/node/state/restore_steps.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string_view>

#include "core/store/feature_level.h"
#include "foundation/base/planted.h"

namespace witan::node {
namespace {

// A session of Consul without a TTL is only a key below this prefix (docs/internals/formats/registry.md).
constexpr std::string_view kConsulSessions = "/witan/sessions/";

}  // namespace

void RestoreSteps::leader_known(const store::Store& store) {
  if (first_leader_) return;
  first_leader_ = loop_.now();
  if (const std::optional<Duration> left = hold_left(store)) {
    logger_.info("writes are held for up to {} s, until the leases and sessions of the old cluster have ended",
                 std::chrono::ceil<std::chrono::seconds>(*left).count());
  }
}

void RestoreSteps::run(const store::Store& store) {
  using Kind = store::RestoreStep::Kind;
  if (role_ != Role::Leader || store.level() < store::kFeatureOfRestores) return;
  const store::RestorePlan& plan = store.restore().plan;
  const bool hold_is_over = planted(Bug::RestoreHoldsNoWrites) ? plan.holds_writes() : hold_left(store) == Duration();
  if (!plan.owes_jump() && !hold_is_over) return;
  const auto step = plan.owes_jump() ? store::RestoreStep{.kind = Kind::Jump, .above = plan.jump_above}
                                     : store::RestoreStep{.kind = Kind::EndLeases, .sessions = kConsulSessions};
  role_ = Role::LeaderWithProposal;
  propose_(step, [this](bool appended) {
    if (!appended && role_ == Role::LeaderWithProposal) role_ = Role::Leader;
  });
}

void RestoreSteps::applied(const store::RestoreStep& step, const store::Store& store) {
  if (role_ == Role::LeaderWithProposal) role_ = Role::Leader;
  if (step.kind != store::RestoreStep::Kind::EndLeases) {
    logger_.info("the revision continues at {}, above the fencing tokens of earlier histories", store.revision());
  } else if (!store.restore().plan.holds_writes()) {
    logger_.info("all restored leases and sessions have ended: writes are accepted again");
  }
}

std::optional<Duration> RestoreSteps::hold_left(const store::Store& store) const {
  const store::RestorePlan& plan = store.restore().plan;
  if (!plan.holds_writes()) return std::nullopt;
  return std::max<Duration>(milliseconds(plan.hold_ms) - time_with_leader(), Duration::zero());
}

}  // namespace witan::node
