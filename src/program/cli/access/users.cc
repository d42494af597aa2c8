// `witan auth user`.
#include <algorithm>

#include "client/connection/error_kind.h"
#include "core/auth/tables.h"
#include "foundation/wire/json_object.h"
#include "program/cli/access/auth_actions.h"
#include "program/cli/access/password_input.h"
#include "program/cli/key_text.h"

namespace witan::cli {
namespace {

// Returns the lines with the rights of a role. The two roles for maintenance have no record, unless an operator has
// created ordinary roles with their names.
Result<std::string> describe_role_of_user(const AuthCalls& calls, const std::string& role) {
  const Result<AuthReport> report = auth_rights_report(calls, role);
  if (report) return report->text.empty() ? one_line_of(role) + "\tno rights on keys\n" : report->text;
  if (client::error_kind(report.error()) != client::ErrorKind::RoleNotFound) return report.error();
  if (role == auth::kBackupRole) return role + "\tmay take backups\n";
  if (role == auth::kCompactRole) return role + "\tmay compact the history\n";
  return report.error();
}

}  // namespace

Result<AuthReport> auth_add_user(const AuthCalls& calls, const Arguments& arguments) {
  const std::string name = arguments.text("NAME");
  const bool has_password = !arguments.has("--no-password");
  if (!has_password && arguments.has("--password-file")) {
    return fail(Code::Invalid, "--no-password and --password-file exclude each other");
  }
  std::vector<std::string> roles = arguments.all("--role");
  // The roles are read first, so that a misspelt role leaves no user behind.
  for (const std::string& role : roles) {
    TRY(describe_role_of_user(calls, role));
  }
  if (name == "root" && std::ranges::find(roles, name) == roles.end()) roles.push_back(name);
  std::string password;
  if (has_password) password = TRY(read_password(arguments.text("--password-file"), PasswordUse::New));
  TRY(calls.add_user(name, password));
  for (const std::string& role : roles) TRY(calls.grant_role(name, role));
  return auth_change_report("user", name, "added");
}

Result<AuthReport> auth_list_users(const AuthCalls& calls, const Arguments& /*arguments*/) {
  return auth_name_report("user", TRY(calls.users()));
}

Result<AuthReport> auth_show_user(const AuthCalls& calls, const Arguments& arguments) {
  const std::string name = arguments.text("NAME");
  const std::vector<std::string> roles = TRY(calls.roles_of(name));
  const bool has_previous = TRY(calls.issue_state(name)).has_previous;
  wire::JsonObject json;
  json.bytes("user", name).field("roles", roles);
  if (has_previous) json.field("old_credentials_valid", true);
  AuthReport report{.json = json.line()};
  for (const std::string& role : roles) report.text += TRY(describe_role_of_user(calls, role));
  if (has_previous) {
    report.text +=
        "the old credentials are still valid: end them with `witan grant " + one_line_of(name) + " --revoke-old`\n";
  }
  return report;
}

Result<AuthReport> auth_delete_user(const AuthCalls& calls, const Arguments& arguments) {
  TRY(calls.delete_user(arguments.text("NAME")));
  return auth_change_report("user", arguments.text("NAME"), "deleted");
}

Result<AuthReport> auth_change_password(const AuthCalls& calls, const Arguments& arguments) {
  const std::string password = TRY(read_password(arguments.text("--password-file"), PasswordUse::New));
  TRY(calls.change_password(arguments.text("NAME"), password));
  return auth_change_report("user", arguments.text("NAME"), "password changed");
}

Result<AuthReport> auth_grant_role(const AuthCalls& calls, const Arguments& arguments) {
  TRY(calls.grant_role(arguments.text("NAME"), arguments.text("ROLE")));
  return auth_change_report("user", arguments.text("NAME"), "role granted");
}

Result<AuthReport> auth_revoke_role(const AuthCalls& calls, const Arguments& arguments) {
  TRY(calls.revoke_role(arguments.text("NAME"), arguments.text("ROLE")));
  return auth_change_report("user", arguments.text("NAME"), "role revoked");
}

}  // namespace witan::cli
