// witan.Access/Issue: gives a user its roles and all its credentials, for `witan grant` (core C6a). This is one change,
// so that administrators can renew their own grants. change_tables() demands an administrator.
//
// The answer is the user's *credential id*, which `witan grant` writes into certificates. A new password clears the id,
// and so ends those certificates. docs/internals/formats/access.md has the messages.
#include <memory>
#include <string>
#include <utility>

#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "api/etcd/auth_calls.h"
#include "api/etcd/handlers.h"
#include "api/etcd/token_of_grant.h"
#include "core/auth/sasl_secret.h"
#include "core/store/feature_level.h"
#include "foundation/proto/etcd/access.pb.h"

namespace witan::api::etcd {
namespace {

// The SASL secret is a fast hash, so the password must be too long to guess. `witan grant` sends 128 random bits.
constexpr size_t kMinIssuedPassword = 32;
constexpr size_t kCredentialIdBytes = 16;

Result<> check_issue(Service& service, const witanpb::IssueRequest& request) {
  const uint32_t level = service.client().view().feature_level;
  const bool concerns_previous = request.keep_previous() || request.revoke_previous();
  if (concerns_previous && level < store::kFeatureOfGrantOwners) {
    return fail(Code::Refused, fmt::format("previous credentials need feature level {}, and the cluster has level {}",
                                           store::kFeatureOfGrantOwners, level));
  }
  if (!request.password().empty() && request.password().size() < kMinIssuedPassword) {
    return fail(Code::Invalid, fmt::format("an issued password has at least {} random characters", kMinIssuedPassword));
  }
  return request.user().empty() ? Result<>() : check_name(request.user(), Error::UserEmpty);
}

// `hash` is that of the request's password. Without a password, the user must exist, and keeps its credentials.
Result<auth::User> issued_user(Service& service, const auth::Tables& tables, const witanpb::IssueRequest& request,
                               const std::string& hash, auth::Change& change) {
  const uint32_t revision = tables.revision + 1;
  const auth::User* const before = tables.user(request.user());
  if (before == nullptr && hash.empty()) return refuse_with(Error::UserNotFound).error();
  if (before != nullptr && request.only_new()) return refuse_with(Error::UserExists).error();
  auth::User user = before != nullptr ? *before : auth::User{.name = request.user(), .created = revision};
  for (const std::string& role : request.roles()) TRY(give_role(tables, user, role));
  // A user has at most two sets of credentials. The older set may still be in use, so it does not end unasked.
  if (request.keep_previous() && user.has_previous()) {
    return fail(Code::Invalid, "the user still has previous credentials: revoke those first");
  }
  if (request.revoke_previous() || !hash.empty())
    revoke_previous_credentials(service.access().options(), tables, user, change);
  if (!hash.empty()) {
    user.set_password(hash, revision);
    if (request.keep_previous() && before != nullptr) {
      user.previous = {before->password, before->credentials, before->sasl_secret, before->credential_id,
                       request.previous_token()};
    }
    user.sasl_secret = auth::sasl_secret_of({user.name, request.password()});
    user.token = request.token();  // the accessor, and not the secret
  }
  if (user.credential_id.empty())
    user.credential_id = absl::BytesToHexString(service.access().new_secret(kCredentialIdBytes));
  return user;
}

void commit_issue(Service& service, CallKey call, const witanpb::IssueRequest& request, const std::string& hash) {
  // The id comes from the plan, because the tables may already have a later one when the answer is sent.
  const auto response = std::make_shared<witanpb::IssueResponse>();
  auto plan = [&service, request, hash, response](const auth::Tables& tables, auth::Change& change) -> Result<> {
    auth::User user = TRY(issued_user(service, tables, request, hash, change));
    response->set_credential_id(user.credential_id);
    return_role_to_token(service.access().options(), tables, user, change);
    change.put.users.push_back(std::move(user));
    return {};
  };
  change_tables(service, call, std::move(plan), [response](Service& at, CallKey key) { at.reply(key, *response); });
}

// Answers a request without a user. Only an administrator, or the user itself, learns about a described user.
void describe_issued(Service& service, CallKey call, const std::string& name) {
  witanpb::IssueResponse response;
  response.set_feature_level(service.client().view().feature_level);
  if (name.empty()) return service.reply(call, response);
  const auto is_own = [name](const auth::User& caller) { return caller.name == name; };
  read_tables(service, call, is_own, [&service, call, name, response](const auth::Tables& tables) mutable {
    const auth::User* const user = tables.user(name);
    response.set_has_token(user != nullptr && !user->token.empty());
    response.set_has_previous(user != nullptr && user->has_previous());
    service.reply(call, response);
  });
}

}  // namespace

void access_issue(Service& service, CallKey call, std::string_view message) {
  witanpb::IssueRequest request;
  if (!service.parse(call, message, request)) return;
  if (const Result<> valid = check_issue(service, request); !valid)
    return service.fail(call, status_of_access(valid.error()));
  if (request.user().empty()) return describe_issued(service, call, request.described_user());
  if (request.password().empty()) return commit_issue(service, call, request, "");
  const auto on_hash = [&service, call, request](const Result<std::string>& hash) {
    hash ? commit_issue(service, call, request, *hash) : service.fail(call, status_of_access(hash.error()));
  };
  service.access().hash_password(service.transport().remote(call), request.password(), on_hash);
}

}  // namespace witan::api::etcd
