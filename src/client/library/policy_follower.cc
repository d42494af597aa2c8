#include "client/library/policy_follower.h"

#include <utility>

#include "client/connection/login.h"

namespace witan::library {

PolicyFollower::PolicyFollower(client::Api& api, std::string service, FollowPolicy policy, OnChange on_change)
    : api_(api), service_(std::move(service)), rule_(policy.guard), cache_(std::move(policy.cache)),
      on_change_(std::move(on_change)),
      guarded_(api.loop(), policy.guard, policy.cached.value_or(client::InstanceSet()), [this] { publish(); }),
      review_(api.loop()) {
  if (cache_) review_cache();
}

void PolicyFollower::update(const Result<client::InstanceSet>& listed) {
  refusal_ = listed ? std::nullopt : std::optional(listed.error());
  listed ? guarded_.update(*listed) : on_change_(listed);
}

void PolicyFollower::publish() {
  // The end of the guard's time must not give the instances back to a caller that has lost its right.
  if (refusal_ && client::Login::is_loss_of_access(*refusal_)) return;
  if (cache_) cache_->write(guarded_.shown());
  on_change_(guarded_.shown());
  const bool begins = guarded_.kept() > 0 && !was_keeping_;
  was_keeping_ = guarded_.kept() > 0;
  if (begins) api_.troubles().report({Code::NotFound, guard_notice(service_, guarded_.kept(), *rule_)});
}

void PolicyFollower::review_cache() {
  constexpr Duration kInterval = seconds(3);
  const std::string problem = cache_->problem();
  if (!problem.empty() && problem != reported_problem_) api_.troubles().report({Code::Io, problem});
  reported_problem_ = problem;
  cache_->retry();
  review_.start(kInterval, [this] { review_cache(); });
}

}  // namespace witan::library
