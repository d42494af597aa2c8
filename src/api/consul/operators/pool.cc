#include "api/consul/operators/pool.h"

#include <algorithm>

#include "api/consul/members/failure.h"

namespace witan::api::consul {

std::vector<PoolMember> pool_of(const View& view) {
  const std::vector<registry::NodePtr> nodes = view.catalog().nodes();
  std::vector<PoolMember> pool;
  pool.reserve(view.membership().members.size() + nodes.size());
  for (const registry::Member& member : view.membership().members) {
    pool.push_back({member.name, member.id, member.address, true, has_failed(view, member.name)});
  }
  for (const registry::NodePtr& node : nodes) {
    const registry::CheckPtr health = view.catalog().check(node->name, registry::kMemberCheck);
    if (!health || health->origin != registry::kOriginAgent) continue;
    pool.push_back({node->name, node->id, {node->address, 0}, false, health->status == registry::Status::Critical});
  }
  return pool;
}

std::string leader_address(const View& view) {
  const auto& members = view.membership().members;
  const auto leader = std::ranges::find(members, view.membership().leader, &registry::Member::name);
  return view.ready() && leader != members.end() ? leader->address.text() : "";
}

}  // namespace witan::api::consul
