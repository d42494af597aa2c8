#include "core/node/consensus/pruning.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

namespace witan::node {

void Pruning::run() {
  const RaftDriver& driver = parts_.driver;
  if (is_busy_ || driver.loop().now() < next_run_ || !driver.status().ready_to_serve) return;
  if (driver.raft().configuration().joint || !driver.raft().configuration_committed()) return;
  next_run_ = driver.loop().now() + driver.options().election;
  const Members members = list_members(driver.raft().configuration());
  if (const MemberInfo* const learner = abandoned_learner(members))
    return remove(*learner, "it is silent, and the voter of its name answers");
  if (parts_.wanted.empty()) return;
  if (const MemberInfo* const member = unwanted_member(members))
    return remove(*member, "--members-file lacks its name");
  unbar_unlisted_names();
}

const MemberInfo* Pruning::abandoned_learner(const Members& members) const {
  const RaftDriver& driver = parts_.driver;
  for (const MemberInfo& learner : members) {
    const auto is_live_namesake = [&](const MemberInfo& voter) {
      return !voter.is_learner && voter.name == learner.name &&
             parts_.followers.of(voter.id).silent < driver.options().election;
    };
    if (!learner.is_learner || std::ranges::none_of(members, is_live_namesake)) continue;
    const MemberRecord record = record_of(*driver.raft().configuration().find(learner.id));
    const Duration limit = replacement_limit(record.wishes.replace_after_ms, driver.options().election);
    if (record.has_cluster_file && parts_.followers.of(learner.id).silent >= limit) return &learner;
  }
  return nullptr;
}

const MemberInfo* Pruning::unwanted_member(const Members& members) {
  WantedNames missing = parts_.wanted;
  std::vector<const MemberInfo*> unwanted;
  for (const MemberInfo& member : members) {
    if (!member.is_learner || member.is_spare) missing.erase(member.name);
    if (!member.name.empty() && !parts_.wanted.contains(member.name)) unwanted.push_back(&member);
  }
  if (unwanted.empty() || missing.empty()) waiting_.end();
  if (unwanted.empty()) return nullptr;
  // All wanted members join first. So a misspelt name removes nobody, and a new voter comes before an old one goes.
  if (!missing.empty()) {
    waiting_.raise("{} is not removed until {} of --members-file has joined", unwanted.front()->name, *missing.begin());
    return nullptr;
  }
  // The removal of a silent member never costs the quorum. The leader goes last, so that one election is enough.
  return std::ranges::max(unwanted, {}, [this](const MemberInfo* member) {
    return std::pair(member->id != parts_.driver.self(), parts_.followers.of(member->id).silent);
  });
}

void Pruning::remove(const MemberInfo& member, std::string_view reason) {
  const auto plan = [id = member.id](const raft::Configuration& now, ChangeContext context) {
    context.bars_names = false;
    return plan_change(now, RemoveMember{id}, context);
  };
  change(plan, fmt::format("removing {} ({}), because {}", member.name, member.id, reason));
}

void Pruning::unbar_unlisted_names() {
  const std::vector<std::string>& barred = parts_.driver.raft().configuration().barred;
  const auto unlisted =
      std::ranges::find_if(barred, [this](const std::string& name) { return !parts_.wanted.contains(name); });
  if (unlisted == barred.end()) return;
  const auto plan = [name = *unlisted](const raft::Configuration& now, const ChangeContext& context) {
    PlannedChange planned{now, context.self};
    std::erase(planned.target.barred, name);
    return planned;
  };
  change(plan, fmt::format("the removed member {} may join when --members-file lists it again", *unlisted));
}

void Pruning::change(MembershipServer::Plan plan, std::string report) {
  is_busy_ = true;
  parts_.membership.change_by(std::move(plan), [this, report = std::move(report)](const Result<ChangeAnswer>& answer) {
    is_busy_ = false;
    if (answer && *answer) parts_.log.info("{}", report);
  });
}

}  // namespace witan::node
