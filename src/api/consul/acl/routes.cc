// /v1/acl and /v1/agent/token. The Server answers these paths with status 401 unless access control is on, or on trial.
#include "api/consul/routes.h"

#include <memory>
#include <utility>

#include "api/consul/acl/endpoints.h"
#include "api/consul/acl/gate.h"
#include "api/consul/link/process_tokens.h"
#include "api/consul/login/jwt.h"

namespace witan::api::consul {
namespace {

Reply acls_are_off() { return text_reply(401, "ACL support disabled"); }

AclCall acl_call(const Request& request, Context& context) {
  AccessControl& access = context.gate.access();
  return {request, access.judge().tables(), context.live.view().options(), access, access.now()};
}

// Access control or its trial may have ended since the request arrived.
Result<Reply> run_acl_reader(AclReader reader, Request request, Context& context) {
  if (!context.gate.access().judge().identifies_callers()) return acls_are_off();
  if (context.gate.on_trial()) {
    // The clearance hides the secrets from callers who could not read them later. Clients ask for their own token to
    // find out whether access control is on, and a trial must not turn that question into a refusal.
    const Result<Clearance> clearance = context.gate.trial_clearance(request.credentials);
    request.clearance = clearance.value_or(Clearance::none());
    if (reader == get_own_token && auth::accessor_of(request.clearance.subject).empty()) return acls_are_off();
  }
  const AclCall call = acl_call(request, context);
  Reply reply = TRY(reader(call));
  reply.headers = index_headers(context.live, call.tables.revision);
  return reply;
}

// The Gate has made the tables current.
template <AclReader kReader>
void read_acls(const Request& request, Context& context, Respond respond) {
  respond(run_acl_reader(kReader, request, context));
}

// The author of a bootstrap or logout is the member, because its guard ignores the caller.
template <AclEditor kEditor>
void edit_acls(const Request& request, Context& context, Respond respond) {
  run_acl_editor(kEditor, request, context, std::move(respond));
}

// A local token stays in its datacenter.
bool is_for_global_token(const Request& request, Context& context) {
  if (request.argument.empty() || is_import(request)) return !wire::JsonDocument(request.body).root()["Local"].flag();
  const std::string accessor = request.argument.substr(0, request.argument.find('/'));
  const auth::Token* const token = context.gate.access().judge().tables().token(accessor);
  return token == nullptr || !token->local;
}

bool has_global_token(const Request& request, Context& context) {
  const auth::Token* const token = context.gate.access().judge().token_with_secret(request.credentials.token);
  return token != nullptr && !token->local;
}

Result<Reply> unsupported_acl_feature(const Request& /*request*/, const View& /*view*/) {
  return fail(Code::Invalid,
              "Witan does not support this ACL endpoint: it has neither legacy tokens nor logins by OIDC");
}

void set_agent_token(const Request& request, Context& context, Respond respond) {
  const wire::JsonDocument document(request.body);
  std::string token = document.root()["Token"].text();
  if (const Result<> read = document.check(); !read) return respond(read.error());
  const ProcessToken* const kind = find_process_token(request.argument);
  if (kind == nullptr) {
    return respond(fail(Code::NotFound,
                        "Token is unknown: Witan has the tokens default, agent, dns, replication and "
                        "config_file_service_registration"));
  }
  context.gate.settings().*kind->value = token;
  if (!context.process.save_token) return respond(empty_reply());
  auto done = [respond = std::move(respond)](const Result<>& saved) mutable {
    if (saved) return respond(empty_reply());
    respond(fail(Code::Io, "the token is in use, but a restart would lose it: " + saved.error().message));
  };
  context.process.save_token(std::string(kind->name), std::move(token), std::move(done));
}

constexpr Route kAclRoutes[] = {
    {.method = "PUT", .path = "/v1/acl/bootstrap", .call = edit_acls<bootstrap_acls>, .at_primary = always},
    {.method = "GET", .path = "/v1/acl/tokens", .call = read_acls<list_tokens>},
    {.method = "PUT", .path = "/v1/acl/token", .call = edit_acls<put_token>, .at_primary = is_for_global_token},
    {.method = "GET", .path = "/v1/acl/token/self", .call = read_acls<get_own_token>},
    {.method = "GET", .path = "/v1/acl/token/", .missing = "Missing token ID", .call = read_acls<get_token>},
    {.method = "PUT", .path = "/v1/acl/token/", .call = edit_acls<put_token>, .at_primary = is_for_global_token},
    {.method = "DELETE",
     .path = "/v1/acl/token/",
     .missing = "Missing token ID",
     .call = edit_acls<delete_token>,
     .at_primary = is_for_global_token},
    {.method = "GET", .path = "/v1/acl/policies", .call = read_acls<list_policies>},
    {.method = "PUT", .path = "/v1/acl/policy", .call = edit_acls<put_policy>, .at_primary = always},
    {.method = "GET", .path = "/v1/acl/policy/name/", .missing = "Missing policy Name", .call = read_acls<get_policy>},
    {.method = "GET", .path = "/v1/acl/policy/", .missing = "Missing policy ID", .call = read_acls<get_policy>},
    {.method = "PUT", .path = "/v1/acl/policy/", .call = edit_acls<put_policy>, .at_primary = always},
    {.method = "DELETE",
     .path = "/v1/acl/policy/",
     .missing = "Missing policy ID",
     .call = edit_acls<delete_policy>,
     .at_primary = always},
    {.method = "GET", .path = "/v1/acl/roles", .call = read_acls<list_roles>},
    {.method = "PUT", .path = "/v1/acl/role", .call = edit_acls<put_role>, .at_primary = always},
    {.method = "GET", .path = "/v1/acl/role/name/", .missing = "Missing role Name", .call = read_acls<get_role>},
    {.method = "GET", .path = "/v1/acl/role/", .missing = "Missing role ID", .call = read_acls<get_role>},
    {.method = "PUT", .path = "/v1/acl/role/", .call = edit_acls<put_role>, .at_primary = always},
    {.method = "DELETE",
     .path = "/v1/acl/role/",
     .missing = "Missing role ID",
     .call = edit_acls<delete_role>,
     .at_primary = always},
    {.method = "GET", .path = "/v1/acl/templated-policies", .call = read_acls<list_templates>},
    {.method = "GET",
     .path = "/v1/acl/templated-policy/name/",
     .missing = "Missing templated policy Name",
     .call = read_acls<get_template>},
    {.method = "POST",
     .path = "/v1/acl/templated-policy/preview/",
     .missing = "Missing templated policy Name",
     .call = read_acls<preview_template>},
    {.method = "GET", .path = "/v1/acl/auth-methods", .call = read_acls<list_methods>},
    {.method = "PUT", .path = "/v1/acl/auth-method", .call = edit_acls<put_method>},
    {.method = "GET",
     .path = "/v1/acl/auth-method/",
     .missing = "Missing auth method Name",
     .call = read_acls<get_method>},
    {.method = "PUT", .path = "/v1/acl/auth-method/", .call = edit_acls<put_method>},
    {.method = "DELETE",
     .path = "/v1/acl/auth-method/",
     .missing = "Missing auth method Name",
     .call = edit_acls<delete_method>},
    {.method = "GET", .path = "/v1/acl/binding-rules", .call = read_acls<list_bindings>},
    {.method = "PUT", .path = "/v1/acl/binding-rule", .call = edit_acls<put_binding>},
    {.method = "GET",
     .path = "/v1/acl/binding-rule/",
     .missing = "Missing binding rule ID",
     .call = read_acls<get_binding>},
    {.method = "PUT", .path = "/v1/acl/binding-rule/", .call = edit_acls<put_binding>},
    {.method = "DELETE",
     .path = "/v1/acl/binding-rule/",
     .missing = "Missing binding rule ID",
     .call = edit_acls<delete_binding>},
    {.method = "POST", .path = "/v1/acl/login", .call = log_in, .max_body = 2 * kMaxJwtBytes},
    {.method = "POST", .path = "/v1/acl/logout", .call = edit_acls<log_out>, .at_primary = has_global_token},
    {.method = "*", .path = "/v1/acl/", .read = unsupported_acl_feature},
    {.method = "PUT", .path = "/v1/agent/token/", .call = set_agent_token, .local = true},
};

}  // namespace

void run_acl_editor(Function<Result<Reply>(const AclCall&, auth::Change&)> editor, const Request& request,
                    Context& context, Respond respond) {
  const auto reply = std::make_shared<Reply>();
  auto plan = [editor = std::move(editor), request, &context, reply](const auth::Tables& /*tables*/,
                                                                     auth::Change& change) mutable -> Result<> {
    const AclCall call = acl_call(request, context);
    *reply = TRY(call.access.judge().identifies_callers() ? editor(call, change) : acls_are_off());
    if (reply->status == 200) purge_expired_tokens(call, change);
    return {};
  };
  context.gate.access().changes().run(
      request.author.subject, std::move(plan),
      [reply, respond = std::move(respond)](const Result<>& changed) mutable {
        changed ? respond(std::move(*reply)) : respond(changed.error());
      },
      request.author.requester);
}

std::span<const Route> acl_routes() { return kAclRoutes; }

}  // namespace witan::api::consul
