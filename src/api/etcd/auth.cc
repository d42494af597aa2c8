// Auth: the switch of access control, logins, and the steps that auth_users.cc and auth_roles.cc share.
#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "api/etcd/auth_calls.h"
#include "api/etcd/handlers.h"
#include "foundation/proto/etcd/access.pb.h"
#include "foundation/proto/etcd/rpc.pb.h"

namespace witan::api::etcd {

Result<> refuse_with(Error error) { return fail(Code::Invalid, std::string(text_of(error))); }

Status status_of_access(const witan::Error& error) {
  const auto row = std::ranges::find(error_table(), error.message, &ErrorRow::text);
  if (row != error_table().end()) return status_of(row->error);
  if (error.message == kPermissionDenied) return status_of(Error::PermissionDenied);
  switch (error.code) {
    case Code::Invalid: return {wire::GrpcStatus::InvalidArgument, "witan: " + error.message};
    case Code::Exhausted: return {wire::GrpcStatus::ResourceExhausted, "witan: " + error.message};
    case Code::Unavailable: return status_of(Error::NoLeader);
    case Code::Unknown: return status_of(Error::TimeoutLeaderFailed);
    default: return {wire::GrpcStatus::FailedPrecondition, "witan: " + error.message};
  }
}

// Each command of a user contains its name.
Result<> check_name(std::string_view name, Error empty) {
  constexpr size_t kMaxNameBytes = 256;
  if (name.size() > kMaxNameBytes)
    return fail(Code::Invalid, fmt::format("a name has at most {} bytes", kMaxNameBytes));
  return name.empty() ? refuse_with(empty) : Result<>();
}

void reply_with_header(Service& service, CallKey call) {
  std::string response;
  put_header(response, service.header());
  service.transport().reply(call, response);
}

void change_tables(Service& service, CallKey call, TableChanges::Plan plan, Function<void(Service&, CallKey)> reply) {
  // Imported users without passwords come without the secret that signs tokens, so the first change adds the secret.
  auto with_secret = [&service, plan = std::move(plan)](const auth::Tables& tables, auth::Change& change) mutable {
    if (tables.settings.enabled) service.access().enable(change);
    return plan(tables, change);
  };
  service.access().changes().run(
      std::string(service.transport().subject(call)), std::move(with_secret),
      [&service, call, reply = std::move(reply)](const Result<>& changed) mutable {
        changed ? reply(service, call) : service.fail(call, status_of_access(changed.error()));
      },
      service.transport().requester(call));
}

void read_tables(Service& service, CallKey call, Function<bool(const auth::User&)> is_own,
                 Function<void(const auth::Tables&)> answer) {
  service.client().sync(
      [&service, call, is_own = std::move(is_own), answer = std::move(answer)](const auto& synced) mutable {
        if (!synced) return service.fail(call, status_of(synced.error()));
        const auth::Tables& tables = service.access().judge().tables();
        const std::string_view subject = service.transport().subject(call);
        const auth::Standing caller = service.access().standing(subject);
        const auth::User* const user = caller.known ? tables.user(auth::user_of(subject)) : nullptr;
        const bool allowed = caller.rights->is_root() || (is_own && user != nullptr && is_own(*user));
        allowed ? answer(tables) : service.fail(call, Error::PermissionDenied);
      });
}

// ---- The switch

// A member without a leader answers from its own state, because clients ask this before anything else.
void auth_status(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthStatusRequest request;
  if (!service.parse(call, message, request)) return;
  const auto answer = [&service, call](const auto&...) {
    etcdserverpb::AuthStatusResponse response;
    fill(*response.mutable_header(), service.header());
    response.set_enabled(service.access().enabled());
    response.set_authrevision(service.access().judge().tables().revision);
    witanpb::AuthStatusAddition addition;
    addition.set_trial(service.access().on_trial());
    service.transport().reply(call, response.SerializeAsString() + addition.SerializeAsString());
  };
  service.client().has_working_leader() ? service.client().sync(answer) : answer();
}

void auth_enable(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthEnableRequest request;
  if (!service.parse(call, message, request)) return;
  change_tables(service, call, [&service](const auth::Tables& tables, auth::Change& change) -> Result<> {
    if (tables.settings.enabled) return {};
    const auth::User* const root = tables.user(auth::kRoot);
    if (root == nullptr) return refuse_with(Error::RootUserMissing);
    if (std::ranges::count(root->roles, auth::kRoot) == 0) return refuse_with(Error::RootRoleMissing);
    service.access().enable(change);
    return {};
  });
}

void auth_disable(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthDisableRequest request;
  if (!service.parse(call, message, request)) return;
  change_tables(service, call, [&service](const auth::Tables& tables, auth::Change& change) -> Result<> {
    if (tables.settings.enabled && service.options().needs_access_control) {
      return fail(Code::Refused,
                  "without access control, the members would reject all clients on other machines: first restart "
                  "each member with --insecure-clients, if the network is trusted");
    }
    change.put.settings.enabled = false;
    change.put.settings.trial = false;
    return Result<>();
  });
}

// ---- Logins

namespace {

// Clients go on without a token after this answer, so a trial gives it for a wrong password, too.
void postpone_login(Service& service, CallKey call, const AccessControl::Login& login) {
  service.transport().keep_login(call, login);
  service.fail(call, Error::AuthNotEnabled);
}

void answer_login(Service& service, CallKey call, const AccessControl::Login& login,
                  const Result<std::string>& subject) {
  const std::string& name = login.user;
  const bool on_trial = service.access().on_trial();
  if (on_trial && !subject && subject.error().code == Code::Refused) {
    service.access().note_missing({"etcd", auth::user_subject(name, 0), login.remote},
                                  {auth::kMissingPassword, "login"});
  }
  const bool gets_verdict = service.access().enabled() || (on_trial && subject);
  if (!gets_verdict) return postpone_login(service, call, login);
  if (!subject && subject.error().code != Code::Refused) return service.fail(call, status_of_access(subject.error()));
  if (!subject) {
    const auth::User* const user = service.access().judge().tables().user(name);
    return service.fail(call, user != nullptr && user->password.empty() ? Error::NoPasswordUser : Error::AuthFailed);
  }
  const std::optional<std::string> token = service.access().issue_token(*subject);
  if (!token) return on_trial ? postpone_login(service, call, login) : service.fail(call, Error::VerifyOnly);
  etcdserverpb::AuthenticateResponse response;
  fill(*response.mutable_header(), service.header());
  response.set_token(*token);
  service.reply(call, response);
}

}  // namespace

// A login needs no leader, so that an operator can still ask a member for its status.
void auth_authenticate(Service& service, CallKey call, std::string_view message) {
  etcdserverpb::AuthenticateRequest request;
  if (!service.parse(call, message, request)) return;
  const std::string password(auth::hashed_part(request.password()));
  if (!check_name(request.name(), Error::AuthFailed) || !auth::check_password(password)) {
    return service.fail(call, service.access().enabled() ? Error::AuthFailed : Error::AuthNotEnabled);
  }
  AccessControl::Login login{std::string(service.transport().remote(call)), request.name(), password, true};
  auto log_in = [&service, call, login = std::move(login)](const auto&...) mutable {
    if (!service.access().judge().identifies_callers()) return postpone_login(service, call, login);
    auto answer = [&service, call, login](const auto& subject) { answer_login(service, call, login, subject); };
    service.access().log_in(std::move(login), std::move(answer));
  };
  // Another member may have switched access control on just now.
  const bool may_lag = !service.access().enabled() && service.client().has_working_leader();
  may_lag ? service.client().sync(std::move(log_in)) : log_in();
}

}  // namespace witan::api::etcd
