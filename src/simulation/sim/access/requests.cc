#include "simulation/sim/access/requests.h"

#include <optional>
#include <utility>

#include "client/connection/error_kind.h"
#include "foundation/base/check.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "simulation/sim/world.h"

namespace witan::sim::auth_requests {

Request of_names(std::string method, const std::string& first, const std::string& second) {
  etcdserverpb::AuthUserGrantRoleRequest request;
  request.set_user(first);
  request.set_role(second);
  return {std::move(method), request.SerializeAsString()};
}

Request grant(const std::string& role, Keys keys, Right right) {
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name(role);
  request.mutable_perm()->set_permtype(static_cast<authpb::Permission::Type>(right));
  request.mutable_perm()->set_key(keys.begin);
  request.mutable_perm()->set_range_end(keys.end);
  return {"RoleGrantPermission", request.SerializeAsString()};
}

Request revoke(const std::string& role, Keys keys) {
  etcdserverpb::AuthRoleRevokePermissionRequest request;
  request.set_role(role);
  request.set_key(keys.begin);
  request.set_range_end(keys.end);
  return {"RoleRevokePermission", request.SerializeAsString()};
}

std::string send_all(World& world, Channel& channel, const std::vector<Request>& requests) {
  std::optional<RpcResult> result;
  const auto is_applied = [](const RpcResult& answer) {
    const client::ErrorKind kind = client::error_kind(answer.error);
    return answer.ok() || kind == client::ErrorKind::UserExists || kind == client::ErrorKind::RoleExists;
  };
  for (const Request& request : requests) {
    // The feature level may rise only after the first tries. A repeated addition finds its own result.
    for (int tries = 0; tries == 0 || !is_applied(*result); ++tries) {
      CHECK(tries < 100, "seed {}: {} fails without faults: {}", world.plan().seed, request.method, result->error);
      if (tries > 0) world.run_for(milliseconds(200));
      result.reset();
      channel.call(request.path(), request.message, seconds(20), [&](RpcResult got) { result = std::move(got); });
      CHECK(world.run_until([&] { return result.has_value(); }, seconds(30)));
    }
  }
  channel.quit();
  return result->message;
}

}  // namespace witan::sim::auth_requests
