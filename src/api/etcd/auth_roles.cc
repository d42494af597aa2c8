// Auth: roles and their permissions.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "api/etcd/auth_calls.h"
#include "api/etcd/handlers.h"
#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::api::etcd {
namespace {

const std::string kOpenEnd(1, '\0');

// `edit` changes a copy of the role's grants.
template <class Edit>
void change_grants(Service& service, CallKey call, std::string name, Edit edit) {
  change_tables(service, call,
                [name = std::move(name), edit = std::move(edit)](const auth::Tables& tables, auth::Change& change) {
                  const auth::Role* const before = tables.role(name);
                  if (before == nullptr) return refuse_with(Error::RoleNotFound);
                  auth::Role& role = change.put.roles.emplace_back(*before);
                  role.modified = change.next_revision();
                  return edit(role.grants);
                });
}

// Adds the users or tokens that have the role to `changed`, without that role.
template <class Holder>
void take_role_from(const std::vector<Holder>& holders, const std::string& role, std::vector<Holder>& changed) {
  for (const Holder& holder : holders) {
    if (std::ranges::count(holder.roles, role) > 0) std::erase(changed.emplace_back(holder).roles, role);
  }
}

}  // namespace

void auth_role_add(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthRoleAddRequest request;
  if (!service.parse(call, message, request)) return;
  change_tables(service, call,
                [&service, name = request.name()](const auth::Tables& tables, auth::Change& change) -> Result<> {
                  TRY(check_name(name, Error::RoleEmpty));
                  if (tables.role(name) != nullptr) return refuse_with(Error::RoleExists);
                  const uint32_t revision = change.next_revision();
                  change.put.roles.push_back(
                      {.name = name, .id = service.access().new_id(), .created = revision, .modified = revision});
                  return {};
                });
}

void auth_role_delete(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthRoleDeleteRequest request;
  if (!service.parse(call, message, request)) return;
  change_tables(service, call, [name = request.role()](const auth::Tables& tables, auth::Change& change) -> Result<> {
    if (tables.settings.enabled && name == auth::kRoot) return refuse_with(Error::InvalidAuthManagement);
    if (tables.role(name) == nullptr) return refuse_with(Error::RoleNotFound);
    change.removed_roles.push_back(name);
    take_role_from(tables.users, name, change.put.users);
    take_role_from(tables.tokens, name, change.put.tokens);
    return {};
  });
}

// A grant replaces the one with the same range.
void auth_role_grant_permission(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  if (!service.parse(call, message, request)) return;
  if (!request.has_perm()) return service.fail(call, Error::PermissionNotGiven);
  const authpb::Permission& asked = request.perm();
  const bool is_empty = !asked.range_end().empty() && asked.range_end() != kOpenEnd && asked.range_end() <= asked.key();
  // etcdctl of etcd 3.4 sends an empty key for the prefix that covers everything.
  const bool lacks_key = asked.key().empty() && asked.range_end() != kOpenEnd;
  if (is_empty || lacks_key || !authpb::Permission::Type_IsValid(asked.permtype())) {
    return service.fail(call, Error::InvalidAuthManagement);
  }
  const auth::Grant grant{asked.key(), asked.range_end(), static_cast<auth::Grant::Type>(asked.permtype())};
  change_grants(service, call, request.name(), [grant](std::vector<auth::Grant>& grants) {
    const auto same = std::ranges::equal_range(grants, grant.begin, {}, &auth::Grant::begin);
    const auto old = std::ranges::find(same, grant.end, &auth::Grant::end);
    if (old != same.end()) {
      *old = grant;
    } else {
      grants.insert(same.end(), grant);
    }
    return Result<>();
  });
}

void auth_role_revoke_permission(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthRoleRevokePermissionRequest request;
  if (!service.parse(call, message, request)) return;
  change_grants(service, call, request.role(),
                [begin = request.key(), end = request.range_end()](std::vector<auth::Grant>& grants) {
                  const size_t erased = std::erase_if(
                      grants, [&](const auth::Grant& one) { return one.begin == begin && one.end == end; });
                  return erased == 0 ? refuse_with(Error::PermissionNotGranted) : Result<>();
                });
}

void auth_role_get(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthRoleGetRequest request;
  if (!service.parse(call, message, request)) return;
  const auto is_own = [name = request.role()](const auth::User& caller) {
    return std::ranges::count(caller.roles, name) > 0;
  };
  read_tables(service, call, is_own, [&service, call, name = request.role()](const auth::Tables& tables) {
    const auth::Role* const role = tables.role(name);
    if (role == nullptr) return service.fail(call, Error::RoleNotFound);
    etcdserverpb::AuthRoleGetResponse response;
    fill(*response.mutable_header(), service.header());
    const std::vector<auth::Grant> everything = {{"", kOpenEnd, auth::Grant::Type::ReadWrite}};
    for (const auth::Grant& grant : name == auth::kRoot ? everything : role->grants) {
      authpb::Permission& shown = *response.add_perm();
      shown.set_permtype(static_cast<authpb::Permission::Type>(grant.type));
      shown.set_key(grant.begin);
      shown.set_range_end(grant.end);
    }
    service.reply(call, response);
  });
}

void auth_role_list(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthRoleListRequest request;
  if (!service.parse(call, message, request)) return;
  read_tables(service, call, nullptr, [&service, call](const auth::Tables& tables) {
    etcdserverpb::AuthRoleListResponse response;
    fill(*response.mutable_header(), service.header());
    for (const auth::Role& role : tables.roles) response.add_roles(role.name);
    service.reply(call, response);
  });
}

}  // namespace witan::api::etcd
