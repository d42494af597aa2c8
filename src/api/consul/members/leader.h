// Runs an endpoint on the leader, because only the leader hears all members.
#pragma once

#include <vector>

#include "api/consul/members/contacts.h"
#include "api/consul/routes.h"

namespace witan::api::consul {

// `contacts` are not empty, and are valid during the call.
using LeaderWork = void (*)(const Request&, Context&, const std::vector<Contact>& contacts, Respond);

// Runs `work` if a quorum confirms that this member is the leader. Any other member sends the request, without its
// body, to the peer port of the leader, and responds with the leader's answer. A request is sent on at most once.
// `method` must be a literal.
void at_leader(std::string_view method, const Request& request, Context& context, LeaderWork work, Respond respond);

// The id of a member in Consul's API.
inline std::string server_id(const Context& context, MemberId id) {
  return uuid_text(context.member->cluster_id(), id.value);
}

// The id in lists of servers: the node_id in the files of the member, or else `derived`, its server_id().
inline std::string listed_id(const View& view, std::string_view name, const std::string& derived) {
  const registry::NodePtr node = view.catalog().node(name);
  return node && node->origin.starts_with(registry::kOriginFile) && !node->id.empty() ? node->id : derived;
}

// A request may name a member by either id.
inline bool has_server_id(const Context& context, const node::MemberInfo& member, std::string_view id) {
  const std::string derived = server_id(context, member.id);
  return id == derived || id == listed_id(context.live.view(), member.name, derived);
}

}  // namespace witan::api::consul
