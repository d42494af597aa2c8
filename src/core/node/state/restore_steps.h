// RestoreSteps: completes a restore after the new cluster has started (core B6, B7). Runs on the state's loop.
//
// `witan restore` runs on each member alone and must give equal states, so it cannot use a clock. It leaves a
// store::RestorePlan in the state instead, and the leader logs the steps of that plan:
//   1. the jump of the revision, before the first write;
//   2. the ends of all restored leases, after writes have been held for the planned time.
// Each step changes the plan, so a new leader continues where its predecessor stopped.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "core/node/ports/proposal.h"
#include "core/store/store.h"
#include "foundation/base/log.h"
#include "foundation/env/loop.h"

namespace witan::node {

class RestoreSteps {
 public:
  RestoreSteps(env::Loop& loop, ProposeAsLeader propose, Logger logger)
      : loop_(loop), propose_(std::move(propose)), logger_(std::move(logger)) {}

  // This member knows a leader. The first call starts the time of the hold.
  void leader_known(const store::Store& store);
  // A leader calls this when its state contains all entries of earlier leaders.
  void lead() { role_ = Role::Leader; }
  void stop_leading() { role_ = Role::Follower; }
  // Proposes the next step if this member leads and the step is due.
  void run(const store::Store& store);
  // `store` is the state after `step`.
  void applied(const store::RestoreStep& step, const store::Store& store);

  // The rest of the hold by this member's clock; zero while the leases are being ended; nullopt: writes are not held.
  std::optional<Duration> hold_left(const store::Store& store) const;

 private:
  enum class Role : uint8_t { Follower, Leader, LeaderWithProposal };

  Duration time_with_leader() const { return first_leader_ ? loop_.now() - *first_leader_ : Duration::zero(); }

  env::Loop& loop_;
  ProposeAsLeader propose_;
  Logger logger_;
  Role role_ = Role::Follower;
  // Each process counts for itself, so a change of the leader neither shortens the hold nor starts it again.
  std::optional<Instant> first_leader_;
};

}  // namespace witan::node
