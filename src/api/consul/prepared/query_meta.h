// The answers that execute or explain a prepared query repeat their headers in the body, as in Consul.
#pragma once

#include <cstdint>

#include "api/consul/reply.h"
#include "foundation/wire/json.h"
#include "services/discovery/live_view.h"

namespace witan::api::consul {

inline void write_query_meta(wire::JsonWriter& out, const Request& request, const LiveView& live, int64_t index) {
  const char* const strong = request.target.has("consistent") ? "consistent" : "leader";
  out.field("Index", index).field("LastContact", live.leaderless().count());
  out.field("KnownLeader", !live.view().membership().leader.empty());
  out.field("ConsistencyLevel", request.target.has("stale") ? "stale" : strong);
}

}  // namespace witan::api::consul
