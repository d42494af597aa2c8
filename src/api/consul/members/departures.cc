#include "api/consul/members/departures.h"

#include <algorithm>
#include <utility>

#include <absl/strings/match.h>

namespace witan::api::consul {
namespace {

// A note expires, because a follower that becomes leader much later must not delete a new node of the same name. Only
// ticks with a leader count, so that a note outlasts an outage.
constexpr int kDepartureTicks = 60;

// True if the node has entries, and neither a member nor a client agent has its name.
bool is_orphaned_node(const View& view, const std::string& name) {
  const auto has_name = [&](const std::string& other) { return absl::EqualsIgnoreCase(other, name); };
  const std::vector<registry::Member>& members = view.membership().members;
  if (members.empty() || std::ranges::any_of(members, has_name, &registry::Member::name)) return false;
  if (const registry::NodePtr node = view.catalog().node(name)) return node->origin != registry::kOriginAgent;
  return std::ranges::any_of(view.sessions(), [&](const auto& session) { return has_name(session->node); });
}

}  // namespace

void Departures::on_membership() {
  const std::vector<registry::Member> before = std::exchange(members_, context_.live.view().membership().members);
  for (const registry::Member& member : before) {
    if (std::ranges::count(members_, member.id, &registry::Member::id) == 0) note(member.name);
  }
}

void Departures::on_failure_check(const std::string& node) {
  if (is_orphaned_node(context_.live.view(), node)) note(node);
}

// Under `witan serve`, the node of a member belongs to the programs of its machine, which can use any other member.
void Departures::note(const std::string& node) {
  if (context_.live.view().options().own_node) pending_[node] = kDepartureTicks;
}

void Departures::tick() {
  const View& view = context_.live.view();
  if (deletions_ > 0 || view.membership().leader.empty()) return;
  std::erase_if(pending_, [&](const auto& one) { return one.second == 0 || !is_orphaned_node(view, one.first); });
  for (auto& [node, ticks_left] : pending_) {
    --ticks_left;
    if (context_.live.is_leader()) delete_orphan(node);
  }
}

void Departures::delete_orphan(const std::string& node) {
  // The plan checks again, because a new server may take the name while the plan waits.
  const auto plan = [node](Draft& draft) -> Result<> {
    if (is_orphaned_node(draft.view(), node)) delete_node(draft, node);
    return {};
  };
  ++deletions_;
  context_.committer.run(plan, guard_.wrap([this, node](const Result<>& deleted) {
    --deletions_;
    if (!deleted) return context_.log.warn("cannot delete the node of {} yet: {}", node, deleted.error().message);
    pending_.erase(node);
    context_.log.info("deleted the services and sessions of {}, which is no member any more", node);
  }));
}

}  // namespace witan::api::consul
