#include "api/etcd/gateway/routes.h"

#include <algorithm>
#include <array>

#include "foundation/wire/json_object.h"

namespace witan::api::etcd {
namespace {

// The paths are those of etcd 3.7. Witan adds kv/rangestream, because etcd has no path for RangeStream.
constexpr GatewayRoute kGatewayRoutes[] = {
    {"kv/range", "/etcdserverpb.KV/Range"},
    {"kv/rangestream", "/etcdserverpb.KV/RangeStream"},
    {"kv/put", "/etcdserverpb.KV/Put"},
    {"kv/deleterange", "/etcdserverpb.KV/DeleteRange"},
    {"kv/txn", "/etcdserverpb.KV/Txn"},
    {"kv/compaction", "/etcdserverpb.KV/Compact"},
    {"watch", "/etcdserverpb.Watch/Watch"},
    {"lease/grant", "/etcdserverpb.Lease/LeaseGrant"},
    {"lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive"},
    {"lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"cluster/member/add", "/etcdserverpb.Cluster/MemberAdd"},
    {"cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove"},
    {"cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate"},
    {"cluster/member/list", "/etcdserverpb.Cluster/MemberList"},
    {"cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote"},
    {"maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"},
    {"maintenance/status", "/etcdserverpb.Maintenance/Status"},
    {"maintenance/defragment", "/etcdserverpb.Maintenance/Defragment"},
    {"maintenance/hash", "/etcdserverpb.Maintenance/Hash"},
    {"maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV"},
    {"maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot"},
    {"maintenance/downgrade", "/etcdserverpb.Maintenance/Downgrade"},
    {"maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader"},
    {"auth/enable", "/etcdserverpb.Auth/AuthEnable"},
    {"auth/disable", "/etcdserverpb.Auth/AuthDisable"},
    {"auth/status", "/etcdserverpb.Auth/AuthStatus"},
    {"auth/authenticate", "/etcdserverpb.Auth/Authenticate"},
    {"auth/user/add", "/etcdserverpb.Auth/UserAdd"},
    {"auth/user/get", "/etcdserverpb.Auth/UserGet"},
    {"auth/user/list", "/etcdserverpb.Auth/UserList"},
    {"auth/user/delete", "/etcdserverpb.Auth/UserDelete"},
    {"auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword"},
    {"auth/user/grant", "/etcdserverpb.Auth/UserGrantRole"},
    {"auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole"},
    {"auth/role/add", "/etcdserverpb.Auth/RoleAdd"},
    {"auth/role/get", "/etcdserverpb.Auth/RoleGet"},
    {"auth/role/list", "/etcdserverpb.Auth/RoleList"},
    {"auth/role/delete", "/etcdserverpb.Auth/RoleDelete"},
    {"auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission"},
    {"auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission"},
    {"lock/lock", "/v3lockpb.Lock/Lock"},
    {"lock/unlock", "/v3lockpb.Lock/Unlock"},
    {"election/campaign", "/v3electionpb.Election/Campaign"},
    {"election/proclaim", "/v3electionpb.Election/Proclaim"},
    {"election/leader", "/v3electionpb.Election/Leader"},
    {"election/observe", "/v3electionpb.Election/Observe"},
    {"election/resign", "/v3electionpb.Election/Resign"},
};

}  // namespace

std::span<const GatewayRoute> gateway_routes() { return kGatewayRoutes; }

bool is_gateway_target(std::string_view target) { return target.starts_with("/v3/") || target.starts_with("/v3beta/"); }

const GatewayRoute* find_gateway_route(std::string_view target) {
  if (!is_gateway_target(target)) return nullptr;
  target.remove_prefix(target.find('/', 1) + 1);
  const auto* found = std::ranges::find(kGatewayRoutes, target.substr(0, target.find('?')), &GatewayRoute::path);
  return found == std::end(kGatewayRoutes) ? nullptr : found;
}

int http_status_of(wire::GrpcStatus status) {
  // By the number of gRPC's status, as in google/rpc/code.proto.
  constexpr std::array<int, 17> kStatuses = {200, 499, 500, 400, 504, 404, 409, 403, 429,
                                             400, 409, 400, 501, 500, 503, 500, 401};
  return kStatuses.at(static_cast<size_t>(status));
}

std::string unary_error_json(const Status& status) {
  const int code = static_cast<int>(status.code);
  return wire::JsonObject().field("error", status.text).field("code", code).field("message", status.text).text();
}

std::string stream_error_json(const Status& status) {
  const int code = static_cast<int>(status.code);
  wire::JsonObject error;
  error.field("grpc_code", code).field("http_code", http_status_of(status.code)).field("code", code);
  return wire::JsonObject().raw("error", error.field("message", status.text).text()).line();
}

}  // namespace witan::api::etcd
