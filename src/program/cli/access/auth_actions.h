// The actions of `witan auth`, and their common parts.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "program/cli/access/auth_calls.h"
#include "program/cli/subcommand.h"

namespace witan::cli {

// The result of an action in both formats. `text` has complete lines, and `json` one object on each line.
struct AuthReport {
  std::string text;
  std::string json;
  int exit_code = 0;
};

using AuthAction = Result<AuthReport>(const AuthCalls& calls, const Arguments& arguments);

Result<AuthReport> auth_add_user(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_list_users(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_show_user(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_delete_user(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_change_password(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_grant_role(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_revoke_role(const AuthCalls& calls, const Arguments& arguments);

Result<AuthReport> auth_add_role(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_list_roles(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_show_role(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_delete_role(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_grant_right(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_revoke_right(const AuthCalls& calls, const Arguments& arguments);

Result<AuthReport> auth_start_trial(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_report_trial(const AuthCalls& calls, const Arguments& arguments);
Result<AuthReport> auth_stop_trial(const AuthCalls& calls, const Arguments& arguments);

// Reports whether access control is on, off or on trial.
Result<AuthReport> auth_status(const AuthCalls& calls, const Arguments& arguments);
// Reports "<kind> <name>: <result>".
AuthReport auth_change_report(std::string_view kind, std::string_view name, std::string_view result);
// Reports one name on each line.
AuthReport auth_name_report(std::string_view kind, const std::vector<std::string>& names);
// Reports each right of a role on a line.
Result<AuthReport> auth_rights_report(const AuthCalls& calls, const std::string& role);

}  // namespace witan::cli
