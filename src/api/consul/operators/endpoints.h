// The endpoints behind operator_routes().
#pragma once

#include <cstddef>

#include "api/consul/routes.h"

namespace witan::api::consul {

inline constexpr size_t kMaxEvents = 256;      // that the cluster keeps
inline constexpr size_t kMaxEventBytes = 512;  // of name, payload and filters together, as in Consul

Result<Reply> fire_event(const Request& request, Draft& draft);
Result<Reply> list_events(const Request& request, const View& view);
Scope events_scope(const Request& request, const View& view);
store::Revision events_index(const Request& request, const View& view);

Result<Reply> agent_self(const Request& request, const View& view, const Federation* federation);
Result<Reply> agent_members(const Request& request, const View& view, const Federation* federation);
Result<Reply> agent_version(const Request& request, const View& view);
void agent_metrics(const Request& request, Context& context, Respond respond);

void save_snapshot(const Request& request, Context& context, Respond respond);
void restore_snapshot(const Request& request, Context& context, Respond respond);

}  // namespace witan::api::consul
