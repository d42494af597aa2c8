// The endpoints that add and remove servers. A member without Options::own_node answers with status 403 instead of a
// change of the members, because any client of a shared cluster can call these endpoints.
#pragma once

#include <string_view>

#include "api/consul/routes.h"

namespace witan::api::consul {

inline constexpr std::string_view kPeerPath = "/v1/operator/raft/peer";

Reply members_are_fixed();

void join_server(const Request& request, Context& context, Respond respond);
void remove_peer(const Request& request, Context& context, Respond respond);
void leave_cluster(const Request& request, Context& context, Respond respond);
void force_leave(const Request& request, Context& context, Respond respond);

}  // namespace witan::api::consul
