// The commands of `consul acl`. Each instance of a template is a ConsulAction.
#pragma once

#include "program/cli/access/acl_text.h"
#include "program/cli/consul_actions.h"

namespace witan::cli {

using AclAction = Result<int>(AclKind kind, const ConsulClient& client, const GoFlags& flags);

Result<int> acl_create(AclKind kind, const ConsulClient& client, const GoFlags& flags);
Result<int> acl_read(AclKind kind, const ConsulClient& client, const GoFlags& flags);
Result<int> acl_update(AclKind kind, const ConsulClient& client, const GoFlags& flags);
Result<int> acl_delete(AclKind kind, const ConsulClient& client, const GoFlags& flags);
Result<int> acl_list(AclKind kind, const ConsulClient& client, const GoFlags& flags);

template <AclAction* kAction, AclKind kKind>
Result<int> consul_acl(const ConsulClient& client, const GoFlags& flags) {
  return kAction(kKind, client, flags);
}

Result<int> consul_acl_bootstrap(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_acl_clone(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_set_agent_token(const ConsulClient& client, const GoFlags& flags);

Result<int> consul_list_templates(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_login(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_logout(const ConsulClient& client, const GoFlags& flags);

}  // namespace witan::cli
