// Handlers of all RPCs, by gRPC service.
#pragma once

#include <memory>
#include <string_view>

#include "api/etcd/call.h"
#include "api/etcd/service.h"

namespace witan::api::etcd {

// KV
void kv_range(Service& service, CallKey call, std::string_view message);
std::unique_ptr<StreamHandler> kv_range_stream(Service& service, CallKey call);
void kv_put(Service& service, CallKey call, std::string_view message);
void kv_delete_range(Service& service, CallKey call, std::string_view message);
void kv_txn(Service& service, CallKey call, std::string_view message);
void kv_compact(Service& service, CallKey call, std::string_view message);

// Watch
std::unique_ptr<StreamHandler> watch_watch(Service& service, CallKey call);

// Lease
void lease_grant(Service& service, CallKey call, std::string_view message);
void lease_revoke(Service& service, CallKey call, std::string_view message);
void lease_time_to_live(Service& service, CallKey call, std::string_view message);
void lease_leases(Service& service, CallKey call, std::string_view message);
std::unique_ptr<StreamHandler> lease_keep_alive(Service& service, CallKey call);

// Cluster
void cluster_member_add(Service& service, CallKey call, std::string_view message);
void cluster_member_remove(Service& service, CallKey call, std::string_view message);
void cluster_member_update(Service& service, CallKey call, std::string_view message);
void cluster_member_list(Service& service, CallKey call, std::string_view message);
// MemberList for `witan status`, which tells the members apart by their URLs, and so gets no Options::lasting_names.
void cluster_member_inquiry(Service& service, CallKey call, std::string_view message);
void cluster_member_promote(Service& service, CallKey call, std::string_view message);

// Maintenance
void maintenance_alarm(Service& service, CallKey call, std::string_view message);
void maintenance_status(Service& service, CallKey call, std::string_view message);
void maintenance_defragment(Service& service, CallKey call, std::string_view message);
void maintenance_hash(Service& service, CallKey call, std::string_view message);
void maintenance_hash_kv(Service& service, CallKey call, std::string_view message);
std::unique_ptr<StreamHandler> maintenance_snapshot(Service& service, CallKey call);
void maintenance_move_leader(Service& service, CallKey call, std::string_view message);
void maintenance_downgrade(Service& service, CallKey call, std::string_view message);

// Auth
void auth_status(Service& service, CallKey call, std::string_view message);
void auth_authenticate(Service& service, CallKey call, std::string_view message);
void auth_disable(Service& service, CallKey call, std::string_view message);
void auth_enable(Service& service, CallKey call, std::string_view message);
void auth_user_add(Service& service, CallKey call, std::string_view message);
void auth_user_get(Service& service, CallKey call, std::string_view message);
void auth_user_list(Service& service, CallKey call, std::string_view message);
void auth_user_delete(Service& service, CallKey call, std::string_view message);
void auth_user_change_password(Service& service, CallKey call, std::string_view message);
void auth_user_grant_role(Service& service, CallKey call, std::string_view message);
void auth_user_revoke_role(Service& service, CallKey call, std::string_view message);
void auth_role_add(Service& service, CallKey call, std::string_view message);
void auth_role_get(Service& service, CallKey call, std::string_view message);
void auth_role_list(Service& service, CallKey call, std::string_view message);
void auth_role_delete(Service& service, CallKey call, std::string_view message);
void auth_role_grant_permission(Service& service, CallKey call, std::string_view message);
void auth_role_revoke_permission(Service& service, CallKey call, std::string_view message);

// witan.Access, which etcd does not have
void access_check(Service& service, CallKey call, std::string_view message);
void access_explain(Service& service, CallKey call, std::string_view message);
void access_issue(Service& service, CallKey call, std::string_view message);
void access_start_trial(Service& service, CallKey call, std::string_view message);
void access_stop_trial(Service& service, CallKey call, std::string_view message);
void access_trial_report(Service& service, CallKey call, std::string_view message);

// history.cc
void history_locate(Service& service, CallKey call, std::string_view message);
void history_changes(Service& service, CallKey call, std::string_view message);
void history_undo(Service& service, CallKey call, std::string_view message);

// archive.cc
void archive_read(Service& service, CallKey call, std::string_view message);
void archive_note(Service& service, CallKey call, std::string_view message);

// mirrors.cc
void mirrors_longest_ttl(Service& service, CallKey call, std::string_view message);
void mirrors_find_acl(Service& service, CallKey call, std::string_view message);
void mirrors_promote(Service& service, CallKey call, std::string_view message);

// quotas.cc
void quotas_set(Service& service, CallKey call, std::string_view message);
void quotas_list(Service& service, CallKey call, std::string_view message);

// v3lockpb.Lock
std::unique_ptr<StreamHandler> lock_lock(Service& service, CallKey call);
void lock_unlock(Service& service, CallKey call, std::string_view message);

// v3electionpb.Election
std::unique_ptr<StreamHandler> election_campaign(Service& service, CallKey call);
void election_proclaim(Service& service, CallKey call, std::string_view message);
void election_leader(Service& service, CallKey call, std::string_view message);
std::unique_ptr<StreamHandler> election_observe(Service& service, CallKey call);
void election_resign(Service& service, CallKey call, std::string_view message);

// grpc.health.v1.Health
void health_check(Service& service, CallKey call, std::string_view message);
std::unique_ptr<StreamHandler> health_watch(Service& service, CallKey call);

}  // namespace witan::api::etcd
