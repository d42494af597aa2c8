// The endpoints behind acl_routes(). A reader is a function of the tables, and an editor is a plan of their change.
#pragma once

#include "api/consul/context.h"
#include "api/consul/reply.h"
#include "api/consul/wait.h"
#include "core/serving/access/access_control.h"

namespace witan::api::consul {

struct AclCall {
  const Request& request;
  const auth::Tables& tables;
  const Options& options;
  AccessControl& access;
  WallTime now;
};

using AclReader = Result<Reply> (*)(const AclCall&);
using AclEditor = Result<Reply> (*)(const AclCall&, auth::Change&);
// Commits the change of `editor` as the author of the request.
void run_acl_editor(Function<Result<Reply>(const AclCall&, auth::Change&)> editor, const Request& request,
                    Context& context, Respond respond);

// Each put_ function creates a record, or replaces the record whose id is the argument of the request.
Result<Reply> bootstrap_acls(const AclCall& call, auth::Change& change);
Result<Reply> list_tokens(const AclCall& call);
Result<Reply> get_token(const AclCall& call);
Result<Reply> get_own_token(const AclCall& call);
Result<Reply> put_token(const AclCall& call, auth::Change& change);  // also "<id>/clone"
Result<Reply> delete_token(const AclCall& call, auth::Change& change);
// Adds the removal of some expired tokens to a change.
void purge_expired_tokens(const AclCall& call, auth::Change& change);
std::string token_json(const auth::Tables& tables, const auth::Token& token, bool with_secret);

Result<Reply> list_policies(const AclCall& call);
Result<Reply> get_policy(const AclCall& call);  // by id or by name
Result<Reply> put_policy(const AclCall& call, auth::Change& change);
Result<Reply> delete_policy(const AclCall& call, auth::Change& change);

Result<Reply> list_roles(const AclCall& call);
Result<Reply> get_role(const AclCall& call);  // by id or by name
Result<Reply> put_role(const AclCall& call, auth::Change& change);
Result<Reply> delete_role(const AclCall& call, auth::Change& change);

Result<Reply> list_templates(const AclCall& call);
Result<Reply> get_template(const AclCall& call);
Result<Reply> preview_template(const AclCall& call);

Result<Reply> list_methods(const AclCall& call);
Result<Reply> get_method(const AclCall& call);
Result<Reply> put_method(const AclCall& call, auth::Change& change);
Result<Reply> delete_method(const AclCall& call, auth::Change& change);  // with its rules and its tokens

Result<Reply> list_bindings(const AclCall& call);
Result<Reply> get_binding(const AclCall& call);
Result<Reply> put_binding(const AclCall& call, auth::Change& change);
Result<Reply> delete_binding(const AclCall& call, auth::Change& change);

void log_in(const Request& request, Context& context, Respond respond);
Result<Reply> log_out(const AclCall& call, auth::Change& change);

}  // namespace witan::api::consul
