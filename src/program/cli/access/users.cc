// `witan auth user`.
#include <algorithm>

#include "foundation/wire/json_object.h"
#include "program/cli/access/auth_actions.h"
#include "program/cli/access/password_input.h"
#include "program/cli/key_text.h"

namespace witan::cli {

Result<AuthReport> auth_add_user(const AuthCalls& calls, const Arguments& arguments) {
  const std::string name = arguments.text("NAME");
  const bool has_password = !arguments.has("--no-password");
  if (!has_password && arguments.has("--password-file")) {
    return fail(Code::Invalid, "--no-password and --password-file exclude each other");
  }
  std::vector<std::string> roles = arguments.all("--role");
  // The roles are read first, so that a misspelt role leaves no user behind.
  for (const std::string& role : roles) {
    if (role != "root") TRY(calls.rights_of(role));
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
  AuthReport report{.json = wire::JsonObject().bytes("user", name).field("roles", roles).line()};
  for (const std::string& role : roles) {
    const std::string rights = TRY(auth_rights_report(calls, role)).text;
    report.text += rights.empty() ? one_line_of(role) + "\tno rights on keys\n" : rights;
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
