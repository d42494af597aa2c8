#include <algorithm>
#include <array>

#include "api/etcd/handlers.h"

namespace witan::api::etcd {
namespace {

constexpr Method unary(std::string_view path, Gate gate, UnaryHandler handler, bool for_learners = false) {
  return {.path = path, .gate = gate, .unary = handler, .for_learners = for_learners};
}
constexpr Method stream(std::string_view path, Gate gate, StreamOpener opener, bool for_learners = false) {
  return {.path = path, .gate = gate, .open = opener, .streaming = true, .for_learners = for_learners};
}
// A unary call with a handler object, because it waits before it answers.
constexpr Method waiting(std::string_view path, Gate gate, StreamOpener opener) {
  return {.path = path, .gate = gate, .open = opener, .is_ongoing = true};
}
constexpr Method ongoing(Method method) {
  method.is_ongoing = true;
  return method;
}
constexpr Method audited(Method method) {
  method.audited = true;
  return method;
}

// Sorted by path at compile time, for find_method().
constexpr auto kMethods = [] {
  std::array methods = {
      unary("/etcdserverpb.KV/Range", Gate::Judged, kv_range, true),
      stream("/etcdserverpb.KV/RangeStream", Gate::Judged, kv_range_stream),
      audited(unary("/etcdserverpb.KV/Put", Gate::Judged, kv_put)),
      audited(unary("/etcdserverpb.KV/DeleteRange", Gate::Judged, kv_delete_range)),
      audited(unary("/etcdserverpb.KV/Txn", Gate::Judged, kv_txn)),
      audited(unary("/etcdserverpb.KV/Compact", Gate::Compact, kv_compact)),
      ongoing(stream("/etcdserverpb.Watch/Watch", Gate::Judged, watch_watch)),
      audited(unary("/etcdserverpb.Lease/LeaseGrant", Gate::Judged, lease_grant)),
      audited(unary("/etcdserverpb.Lease/LeaseRevoke", Gate::Judged, lease_revoke)),
      ongoing(stream("/etcdserverpb.Lease/LeaseKeepAlive", Gate::Judged, lease_keep_alive)),
      unary("/etcdserverpb.Lease/LeaseTimeToLive", Gate::User, lease_time_to_live),
      unary("/etcdserverpb.Lease/LeaseLeases", Gate::User, lease_leases),
      audited(unary("/etcdserverpb.Cluster/MemberAdd", Gate::Operator, cluster_member_add)),
      audited(unary("/etcdserverpb.Cluster/MemberRemove", Gate::Operator, cluster_member_remove)),
      audited(unary("/etcdserverpb.Cluster/MemberUpdate", Gate::Operator, cluster_member_update)),
      unary("/etcdserverpb.Cluster/MemberList", Gate::User, cluster_member_list),
      audited(unary("/etcdserverpb.Cluster/MemberPromote", Gate::Operator, cluster_member_promote)),
      audited(unary("/etcdserverpb.Maintenance/Alarm", Gate::User, maintenance_alarm)),
      unary("/etcdserverpb.Maintenance/Status", Gate::User, maintenance_status, true),
      audited(unary("/etcdserverpb.Maintenance/Defragment", Gate::Operator, maintenance_defragment)),
      unary("/etcdserverpb.Maintenance/Hash", Gate::Operator, maintenance_hash),
      unary("/etcdserverpb.Maintenance/HashKV", Gate::Operator, maintenance_hash_kv),
      audited(stream("/etcdserverpb.Maintenance/Snapshot", Gate::Backup, maintenance_snapshot, true)),
      audited(unary("/etcdserverpb.Maintenance/MoveLeader", Gate::Operator, maintenance_move_leader)),
      audited(unary("/etcdserverpb.Maintenance/Downgrade", Gate::Operator, maintenance_downgrade)),
      unary("/etcdserverpb.Auth/AuthStatus", Gate::Open, auth_status),
      audited(unary("/etcdserverpb.Auth/Authenticate", Gate::Open, auth_authenticate)),
      audited(unary("/etcdserverpb.Auth/AuthDisable", Gate::Root, auth_disable)),
      audited(unary("/etcdserverpb.Auth/AuthEnable", Gate::Root, auth_enable)),
      audited(unary("/etcdserverpb.Auth/UserAdd", Gate::Root, auth_user_add)),
      unary("/etcdserverpb.Auth/UserGet", Gate::User, auth_user_get),
      unary("/etcdserverpb.Auth/UserList", Gate::Root, auth_user_list),
      audited(unary("/etcdserverpb.Auth/UserDelete", Gate::Root, auth_user_delete)),
      audited(unary("/etcdserverpb.Auth/UserChangePassword", Gate::Root, auth_user_change_password)),
      audited(unary("/etcdserverpb.Auth/UserGrantRole", Gate::Root, auth_user_grant_role)),
      audited(unary("/etcdserverpb.Auth/UserRevokeRole", Gate::Root, auth_user_revoke_role)),
      audited(unary("/etcdserverpb.Auth/RoleAdd", Gate::Root, auth_role_add)),
      unary("/etcdserverpb.Auth/RoleGet", Gate::User, auth_role_get),
      unary("/etcdserverpb.Auth/RoleList", Gate::Root, auth_role_list),
      audited(unary("/etcdserverpb.Auth/RoleDelete", Gate::Root, auth_role_delete)),
      audited(unary("/etcdserverpb.Auth/RoleGrantPermission", Gate::Root, auth_role_grant_permission)),
      audited(unary("/etcdserverpb.Auth/RoleRevokePermission", Gate::Root, auth_role_revoke_permission)),
      unary("/witan.Access/Check", Gate::User, access_check),
      unary("/witan.Access/Explain", Gate::Judged, access_explain, true),
      audited(unary("/witan.Access/Issue", Gate::Root, access_issue)),
      audited(unary("/witan.Access/StartTrial", Gate::Root, access_start_trial)),
      audited(unary("/witan.Access/StopTrial", Gate::Root, access_stop_trial)),
      unary("/witan.Access/TrialReport", Gate::Root, access_trial_report),
      audited(unary("/witan.Quotas/Set", Gate::Root, quotas_set)),
      unary("/witan.Quotas/List", Gate::User, quotas_list),
      unary("/witan.History/Locate", Gate::User, history_locate),
      unary("/witan.History/Changes", Gate::User, history_changes),
      audited(unary("/witan.History/Undo", Gate::User, history_undo)),
      unary("/witan.Archive/Read", Gate::Backup, archive_read),
      audited(unary("/witan.Archive/Note", Gate::Backup, archive_note)),
      unary("/witan.Mirrors/FindAcl", Gate::User, mirrors_find_acl),
      unary("/witan.Mirrors/LongestTtl", Gate::User, mirrors_longest_ttl),
      audited(unary("/witan.Mirrors/Promote", Gate::User, mirrors_promote)),
      audited(waiting("/v3lockpb.Lock/Lock", Gate::Judged, lock_lock)),
      audited(unary("/v3lockpb.Lock/Unlock", Gate::Judged, lock_unlock)),
      audited(waiting("/v3electionpb.Election/Campaign", Gate::Judged, election_campaign)),
      audited(unary("/v3electionpb.Election/Proclaim", Gate::Judged, election_proclaim)),
      unary("/v3electionpb.Election/Leader", Gate::Judged, election_leader),
      ongoing(stream("/v3electionpb.Election/Observe", Gate::Judged, election_observe)),
      audited(unary("/v3electionpb.Election/Resign", Gate::Judged, election_resign)),
      unary("/grpc.health.v1.Health/Check", Gate::Open, health_check),
      stream("/grpc.health.v1.Health/Watch", Gate::Open, health_watch),
  };
  std::ranges::sort(methods, {}, &Method::path);
  return methods;
}();

}  // namespace

std::span<const Method> methods() { return kMethods; }

const Method* find_method(std::string_view path) {
  const auto it = std::ranges::lower_bound(kMethods, path, {}, &Method::path);
  return it != kMethods.end() && it->path == path ? &*it : nullptr;
}

Status unknown_method(std::string_view path) {
  using enum wire::GrpcStatus;
  if (path.starts_with('/')) path.remove_prefix(1);
  const size_t slash = path.rfind('/');
  if (slash == std::string_view::npos) return {Unimplemented, "malformed method name: \"" + std::string(path) + "\""};
  const std::string service(path.substr(0, slash));
  const bool known = std::ranges::any_of(kMethods, [&](const Method& m) {
    return m.path.size() > service.size() + 2 && m.path.substr(1, service.size()) == service &&
           m.path[service.size() + 1] == '/';
  });
  if (!known) return {Unimplemented, "unknown service " + service};
  return {Unimplemented, "unknown method " + std::string(path.substr(slash + 1)) + " for service " + service};
}

}  // namespace witan::api::etcd
