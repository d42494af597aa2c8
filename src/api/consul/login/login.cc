// /v1/acl/login and /v1/acl/logout
#include <fmt/format.h>
#include <cstddef>
#include <string>
#include <utility>
#include "api/consul/acl/gate.h"
#include "api/consul/acl/records.h"
#include "api/consul/login/bindings.h"
#include "api/consul/login/verifiers.h"
#include "foundation/base/json.h"

namespace witan::api::consul {

namespace {

constexpr size_t kMaxLoginMeta = 2048;  // bytes
// Logins leave the rest of the tables and of the queue of changes to the operator.
constexpr size_t kTablesOfLogins = auth::kMaxTablesBytes / 4 * 3;
constexpr size_t kMaxQueuedLogins = 256;

struct LoginAttempt {
  auth::LoginRecord method;
  Jwt jwt;
  std::string description = "token created via login";
};

Error as_denial(Error error) {
  if (error.code == Code::Refused) error.message = fmt::format("{}: {}", discovery::kDenied, error.message);
  return error;
}

Result<LoginAttempt> read_login(const Request& request, const auth::Tables& tables) {
  const wire::JsonDocument document(request.body);
  const wire::Json in = document.root();
  const std::string name = in["AuthMethod"].text();
  const std::string bearer = in["BearerToken"].text();
  const wire::TextMap meta = in["Meta"].text_map();
  TRY(document.check());
  const auth::LoginRecord* const method = method_with_name(tables, name);
  if (method == nullptr) return fail(Code::Refused, fmt::format("there is no auth method {:.200}", json_string(name)));
  LoginAttempt login{.method = *method};
  login.jwt = TRY(parse_jwt(bearer));
  const std::string meta_json = wire::JsonWriter().value(meta).take();
  if (meta_json.size() > kMaxLoginMeta) return fail(Code::Invalid, "Meta is larger than 2 KiB");
  if (!meta.empty()) login.description += ": " + meta_json;
  return login;
}

// An expired token makes room, because each change removes such tokens.
Result<> check_room_for_login(const AclCall& call) {
  auth::Change purge;
  purge_expired_tokens(call, purge);
  if (!purge.removed_tokens.empty() || encode(call.tables).size() <= kTablesOfLogins) return {};
  return fail(Code::Exhausted,
              "there are too many tokens: log out of unused ones, and give the auth method a MaxTokenTTL");
}

Result<Reply> create_login_token(const LoginAttempt& login, const AclCall& call, auth::Change& change) {
  const auth::LoginRecord* const present = call.tables.method(login.method.id);
  if (present == nullptr || present->definition != login.method.definition) return method_has_changed();
  const AuthMethod method = TRY(parse_auth_method(present->definition));
  auth::Token token = TRY(bind_claims(call, method, login.jwt.claims));
  TRY(check_room_for_login(call));
  token.accessor = call.access.new_id();
  token.secret = call.access.new_id();
  token.description = login.description;
  token.method = method.name;
  token.local = method.locality != "global" || call.options.is_secondary();
  token.created_at_ms = call.now.ms;
  if (method.token_ttl > Duration::zero()) token.expires_at_ms = call.now.ms + method.token_ttl / milliseconds(1);
  token.created = token.modified = change.next_revision();
  change.put.tokens.push_back(token);
  return json_reply(token_json(call.tables, token, true));
}

}  // namespace

void log_in(const Request& request, Context& context, Respond respond) {
  const Result<LoginAttempt> login = read_login(request, context.gate.access().judge().tables());
  if (!login) return respond(as_denial(login.error()));
  auto create = [&context, login = *login, author = request.author,
                 respond = std::move(respond)](const Result<>& verified) mutable {
    if (!verified) return respond(as_denial(verified.error()));
    if (context.gate.access().changes().waiting() >= kMaxQueuedLogins) {
      return respond(fail(Code::Exhausted, "too many logins are waiting; try again later"));
    }
    run_acl_editor(std::bind_front(create_login_token, std::move(login)), {.author = author}, context,
                   std::move(respond));
  };
  context.verifiers->verify(login->method, login->jwt, std::move(create));
}

Result<Reply> log_out(const AclCall& call, auth::Change& change) {
  const auth::Token* const token = call.access.judge().token_with_secret(call.request.credentials.token);
  if (token == nullptr) return as_denial({Code::Refused, std::string(discovery::kUnknownToken)});
  if (token->method.empty()) return as_denial({Code::Refused, "the token was not created by a login"});
  if (call.options.is_secondary() && !token->local) return fail(Code::Unavailable, "this server was behind; try again");
  change.removed_tokens.push_back(token->accessor);
  return flag_reply(true);
}

}  // namespace witan::api::consul
