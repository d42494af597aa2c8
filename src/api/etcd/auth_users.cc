// Auth: users.
#include <algorithm>
#include <string>
#include <utility>

#include <absl/strings/escaping.h>

#include "api/etcd/auth_calls.h"
#include "api/etcd/handlers.h"
#include "api/etcd/token_of_grant.h"
#include "core/store/feature_level.h"
#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::api::etcd {
namespace {

// Calls `then` with the hash of the password, which a client may have computed itself.
template <class Request>
void with_hash(Service& service, CallKey call, const Request& request, Function<void(std::string)> then) {
  if (request.password().empty() && !request.hashedpassword().empty()) {
    std::string hash;
    if (absl::Base64Unescape(request.hashedpassword(), &hash) && auth::is_password_hash(hash))
      return then(std::move(hash));
    return service.fail(
        call, status_of_access({Code::Invalid, "hashedPassword is no bcrypt hash of cost 4 to 15 in base64"}));
  }
  service.access().hash_password(service.transport().remote(call), request.password(),
                                 [&service, call, then = std::move(then)](Result<std::string> hash) mutable {
                                   hash ? then(std::move(*hash)) : service.fail(call, status_of_access(hash.error()));
                                 });
}

// `edit` changes a copy of the user, which is a part of the change.
template <class Edit>
void change_user(Service& service, CallKey call, std::string name, Edit edit) {
  change_tables(service, call,
                [name = std::move(name), edit = std::move(edit)](const auth::Tables& tables, auth::Change& change) {
                  const auth::User* const user = tables.user(name);
                  if (user == nullptr) return refuse_with(Error::UserNotFound);
                  return edit(tables, change.put.users.emplace_back(*user), change);
                });
}

// `witan grant --admin` also gives a rule to the token, whose rules apply to the user.
bool is_root_by_token(Service& service, const auth::User& user) {
  return !user.token.empty() && service.access().standing_if_enabled(auth::token_subject(user.token)).rights->is_root();
}

}  // namespace

Result<> give_role(const auth::Tables& tables, auth::User& user, const std::string& role) {
  const bool needs_no_record = role == auth::kRoot || is_maintenance_role(tables, role);
  if (!needs_no_record && tables.role(role) == nullptr) return refuse_with(Error::RoleNotFound);
  if (std::ranges::count(user.roles, role) == 0) user.roles.push_back(role);
  std::ranges::sort(user.roles);
  return {};
}

void auth_user_add(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthUserAddRequest request;
  if (!service.parse(call, message, request)) return;
  if (const Result<> valid = check_name(request.name(), Error::UserEmpty); !valid) {
    return service.fail(call, status_of_access(valid.error()));
  }
  auto add = [&service, call, name = request.name()](std::string hash) {
    change_tables(service, call,
                  [name, hash = std::move(hash)](const auth::Tables& tables, auth::Change& change) -> Result<> {
                    if (tables.user(name) != nullptr) return refuse_with(Error::UserExists);
                    change.put.users.push_back({name, hash, {}, change.next_revision(), change.next_revision()});
                    return {};
                  });
  };
  request.options().no_password() ? add("") : with_hash(service, call, request, std::move(add));
}

void auth_user_change_password(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthUserChangePasswordRequest request;
  if (!service.parse(call, message, request)) return;
  with_hash(service, call, request, [&service, call, name = request.name()](std::string hash) {
    change_user(service, call, name,
                [&service, hash = std::move(hash)](const auth::Tables& tables, auth::User& user, auth::Change& change) {
                  revoke_previous_credentials(service.access().options(), tables, user, change);
                  user.set_password(hash, change.next_revision());
                  return replace_token(service.access(), tables, user, change);
                });
  });
}

void auth_user_delete(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthUserDeleteRequest request;
  if (!service.parse(call, message, request)) return;
  change_tables(
      service, call, [&service, name = request.name()](const auth::Tables& tables, auth::Change& change) -> Result<> {
        if (tables.settings.enabled && name == auth::kRoot) return refuse_with(Error::InvalidAuthManagement);
        if (tables.user(name) == nullptr) return refuse_with(Error::UserNotFound);
        change.removed_users.push_back(name);
        for (const auth::Token* const token : tokens_of_grant(service.access().options(), tables, *tables.user(name)))
          change.removed_tokens.push_back(token->accessor);
        return {};
      });
}

void auth_user_grant_role(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthUserGrantRoleRequest request;
  if (!service.parse(call, message, request)) return;
  change_user(service, call, request.user(),
              [&service, role = request.role()](const auth::Tables& tables, auth::User& user,
                                                auth::Change& change) -> Result<> {
                TRY(give_role(tables, user, role));
                return_role_to_token(service.access().options(), tables, user, change);
                return {};
              });
}

void auth_user_revoke_role(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthUserRevokeRoleRequest request;
  if (!service.parse(call, message, request)) return;
  auto revoke = [&service, role = request.role()](const auth::Tables& tables, auth::User& user,
                                                  auth::Change& change) -> Result<> {
    if (tables.settings.enabled && user.name == auth::kRoot && role == auth::kRoot) {
      return refuse_with(Error::InvalidAuthManagement);
    }
    if (std::ranges::count(user.roles, role) == 0) return refuse_with(Error::RoleNotGranted);
    if (role == auth::kRoot && is_root_by_token(service, user)) {
      return fail(Code::Invalid,
                  "the user would keep root's rights through the token of its grant: end the grant with `witan grant "
                  "NAME --revoke`, and then grant the other rights again");
    }
    for (const auth::Token* const token : tokens_of_grant(service.access().options(), tables, user))
      take_role_from_token(*token, role, change);
    std::erase(user.roles, role);
    return {};
  };
  change_user(service, call, request.name(), std::move(revoke));
}

void auth_user_get(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthUserGetRequest request;
  if (!service.parse(call, message, request)) return;
  const auto is_own = [name = request.name()](const auth::User& caller) { return caller.name == name; };
  read_tables(service, call, is_own, [&service, call, name = request.name()](const auth::Tables& tables) {
    const auth::User* const user = tables.user(name);
    if (user == nullptr) return service.fail(call, Error::UserNotFound);
    etcdserverpb::AuthUserGetResponse response;
    fill(*response.mutable_header(), service.header());
    for (const std::string& role : user->roles) response.add_roles(role);
    service.reply(call, response);
  });
}

void auth_user_list(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthUserListRequest request;
  if (!service.parse(call, message, request)) return;
  read_tables(service, call, nullptr, [&service, call](const auth::Tables& tables) {
    etcdserverpb::AuthUserListResponse response;
    fill(*response.mutable_header(), service.header());
    for (const auth::User& user : tables.users) response.add_users(user.name);
    service.reply(call, response);
  });
}

}  // namespace witan::api::etcd
