// The commands of Consul for operators. Each is a ConsulAction.
#pragma once

#include "program/cli/consul_actions.h"

namespace witan::cli {

Result<int> consul_event(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_info(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_maint(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_reload(const ConsulClient& client, const GoFlags& flags);

Result<int> consul_autopilot_config(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_force_leave(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_join(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_leave(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_list_peers(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_remove_peer(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_transfer_leader(const ConsulClient& client, const GoFlags& flags);

Result<int> consul_snapshot_inspect(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_snapshot_restore(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_snapshot_save(const ConsulClient& client, const GoFlags& flags);

Result<int> consul_watch(const ConsulClient& client, const GoFlags& flags);

}  // namespace witan::cli
