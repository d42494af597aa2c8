#include "program/cli/access/auth_calls.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "client/connection/api.h"
#include "client/library/access.h"
#include "client/library/engine.h"
#include "foundation/proto/etcd/access.pb.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "program/cli/cluster/calls.h"

namespace witan::cli {
namespace {

namespace pb = etcdserverpb;
using Message = google::protobuf::MessageLite;
using NoFields = pb::AuthStatusRequest;

// A read is repeated at another member if the first one does not answer, as when it has just lost its leader.
client::Api::Effect effect_of_auth(std::string_view method) {
  constexpr std::string_view kReads[] = {"UserList", "UserGet",    "RoleList",
                                         "RoleGet",  "AuthStatus", "/witan.Access/Check"};
  return std::ranges::count(kReads, method) > 0 ? client::Api::Effect::Reads : client::Api::Effect::Changes;
}

// `method` belongs to etcd's service Auth, unless it is a whole path. Returns the bytes of the response.
Result<std::string> call_auth(const Client& client, const std::string& method, const Message& request = NoFields()) {
  const std::string path = method.starts_with('/') ? method : "/etcdserverpb.Auth/" + method;
  return call_member(client, path, request.SerializeAsString(), effect_of_auth(method));
}

// The same for a method whose response has only a header.
Result<> change_auth(const Client& client, const std::string& method, const Message& request = NoFields()) {
  TRY(call_auth(client, method, request));
  return {};
}

template <class Response>
Result<Response> ask_auth(const Client& client, const std::string& method, const Message& request = NoFields()) {
  return parse_response<Response>(TRY(call_auth(client, method, request)));
}

AuthCalls::Names names_of(const google::protobuf::RepeatedPtrField<std::string>& names) {
  return {names.begin(), names.end()};
}

}  // namespace

Result<AuthCalls::Names> AuthCalls::users() const {
  return names_of(TRY(ask_auth<pb::AuthUserListResponse>(client_, "UserList")).users());
}

Result<AuthCalls::Names> AuthCalls::roles() const {
  return names_of(TRY(ask_auth<pb::AuthRoleListResponse>(client_, "RoleList")).roles());
}

Result<AuthCalls::Names> AuthCalls::roles_of(const std::string& user) const {
  pb::AuthUserGetRequest request;
  request.set_name(user);
  return names_of(TRY(ask_auth<pb::AuthUserGetResponse>(client_, "UserGet", request)).roles());
}

Result<std::string> AuthCalls::log_in(const std::string& user, const std::string& password) const {
  pb::AuthenticateRequest request;
  request.set_name(user);
  request.set_password(password);
  return TRY(ask_auth<pb::AuthenticateResponse>(client_, "Authenticate", request)).token();
}

Result<> AuthCalls::add_user(const std::string& name, const std::string& password) const {
  pb::AuthUserAddRequest request;
  request.set_name(name);
  request.set_password(password);
  request.mutable_options()->set_no_password(password.empty());
  return change_auth(client_, "UserAdd", request);
}

Result<IssueState> AuthCalls::issue_state(const std::string& user) const {
  witanpb::IssueRequest request;
  request.set_described_user(user);
  const auto answer = ask_auth<witanpb::IssueResponse>(client_, "/witan.Access/Issue", request);
  if (answer) return IssueState{true, answer->feature_level(), answer->has_token(), answer->has_previous()};
  const client::ErrorKind kind = client::error_kind(answer.error());
  if (kind == client::ErrorKind::UnknownService || kind == client::ErrorKind::UnknownAccessMethod) return IssueState();
  return answer.error();
}

Result<std::string> AuthCalls::issue(const IssuedUser& user) const {
  witanpb::IssueRequest request;
  request.set_user(user.name);
  request.set_password(user.password);
  request.set_token(user.token);
  request.set_only_new(user.only_new);
  request.set_keep_previous(user.keeps_previous);
  request.set_previous_token(user.previous_token);
  request.set_revoke_previous(user.revokes_previous);
  for (const std::string& role : user.roles) request.add_roles(role);
  return TRY(ask_auth<witanpb::IssueResponse>(client_, "/witan.Access/Issue", request)).credential_id();
}

Result<> AuthCalls::delete_user(const std::string& user) const {
  pb::AuthUserDeleteRequest request;
  request.set_name(user);
  return change_auth(client_, "UserDelete", request);
}

Result<> AuthCalls::change_password(const std::string& user, const std::string& password) const {
  pb::AuthUserChangePasswordRequest request;
  request.set_name(user);
  request.set_password(password);
  return change_auth(client_, "UserChangePassword", request);
}

Result<> AuthCalls::grant_role(const std::string& user, const std::string& role) const {
  pb::AuthUserGrantRoleRequest request;
  request.set_user(user);
  request.set_role(role);
  return change_auth(client_, "UserGrantRole", request);
}

Result<> AuthCalls::revoke_role(const std::string& user, const std::string& role) const {
  pb::AuthUserRevokeRoleRequest request;
  request.set_name(user);
  request.set_role(role);
  return change_auth(client_, "UserRevokeRole", request);
}

Result<> AuthCalls::add_role(const std::string& role) const {
  pb::AuthRoleAddRequest request;
  request.set_name(role);
  return change_auth(client_, "RoleAdd", request);
}

Result<> AuthCalls::delete_role(const std::string& role) const {
  pb::AuthRoleDeleteRequest request;
  request.set_role(role);
  return change_auth(client_, "RoleDelete", request);
}

Result<> AuthCalls::grant(const std::string& role, const KeyGrant& right) const {
  pb::AuthRoleGrantPermissionRequest request;
  request.set_name(role);
  request.mutable_perm()->set_permtype(static_cast<authpb::Permission::Type>(right.kind));
  request.mutable_perm()->set_key(right.key);
  request.mutable_perm()->set_range_end(right.end);
  return change_auth(client_, "RoleGrantPermission", request);
}

Result<> AuthCalls::revoke(const std::string& role, const KeyGrant& right) const {
  pb::AuthRoleRevokePermissionRequest request;
  request.set_role(role);
  request.set_key(right.key);
  request.set_range_end(right.end);
  return change_auth(client_, "RoleRevokePermission", request);
}

Result<std::vector<KeyGrant>> AuthCalls::rights_of(const std::string& role) const {
  pb::AuthRoleGetRequest request;
  request.set_role(role);
  const auto response = TRY(ask_auth<pb::AuthRoleGetResponse>(client_, "RoleGet", request));
  std::vector<KeyGrant> rights;
  for (const authpb::Permission& right : response.perm()) {
    if (!authpb::Permission::Type_IsValid(right.permtype())) return fail(Code::Unknown, "a right has an unknown kind");
    rights.push_back({static_cast<KeyGrant::Kind>(right.permtype()), right.key(), right.range_end()});
  }
  return rights;
}

Result<AccessState> AuthCalls::state() const {
  const std::string bytes = TRY(call_auth(client_, "AuthStatus"));
  const auto status = TRY(parse_response<pb::AuthStatusResponse>(bytes));
  const auto addition = TRY(parse_response<witanpb::AuthStatusAddition>(bytes));
  return AccessState{.enabled = status.enabled(), .revision = status.authrevision(), .trial = addition.trial()};
}

Result<AccessVerdict> AuthCalls::check(const std::string& user, const KeyGrant& right) const {
  witanpb::CheckRequest request;
  request.set_user(user);
  request.set_key(right.key);
  request.set_write(right.kind != KeyGrant::Kind::Read);
  const auto response = TRY(ask_auth<witanpb::CheckResponse>(client_, "/witan.Access/Check", request));
  return AccessVerdict{.allowed = response.allowed(), .explanation = response.explanation()};
}

Result<> AuthCalls::set_enabled(bool on) const { return change_auth(client_, on ? "AuthEnable" : "AuthDisable"); }
Result<> AuthCalls::start_trial() const { return change_auth(client_, "/witan.Access/StartTrial"); }
Result<> AuthCalls::stop_trial() const { return change_auth(client_, "/witan.Access/StopTrial"); }

Result<auth::TrialReport> AuthCalls::trial_report(bool clear) const {
  witanpb::TrialReportRequest request;
  request.set_clear(clear);
  const std::string answer = TRY(call_auth(client_, "/witan.Access/TrialReport", request));
  std::optional<auth::TrialReport> report = auth::decode_trial_report(answer);
  if (!report) return fail(Code::Unknown, "the server sent an invalid response");
  return std::move(*report);
}

}  // namespace witan::cli
