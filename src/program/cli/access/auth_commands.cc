// The table of `witan auth`, and its commands of one word.
#include <cstdio>
#include <utility>

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "foundation/wire/json_object.h"
#include "program/cli/access/auth_actions.h"
#include "program/cli/access/password_input.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

constexpr ExitMeaning kNoSuchUserOrRole{"4", "the user or the role does not exist"};

using client::ErrorKind;

struct AuthAdvice {
  ErrorKind kind;
  std::string_view advice;
  int exit_code = kError;
};

constexpr AuthAdvice kAuthAdvice[] = {
    {ErrorKind::RootUserMissing, "Add the user first: witan auth user add root"},
    {ErrorKind::RootRoleMissing, "Grant the role first: witan auth user grant root root"},
    {ErrorKind::UserNotFound, "`witan auth user list` shows the users.", kMissing},
    {ErrorKind::RoleNotFound, "`witan auth role list` shows the roles, and `witan auth role grant` adds one.",
     kMissing},
    {ErrorKind::UserExists, "`witan auth user passwd` changes the password of a user."},
    {ErrorKind::RoleExists, "`witan auth role show` shows the rights of a role."},
    {ErrorKind::RoleNotGranted, "`witan auth user show` shows the roles of a user."},
    {ErrorKind::PermissionNotGranted, "Name the keys as they were granted; `witan auth role show` lists them."},
    {ErrorKind::InvalidAuthManagement, "While access control is on, the user root must exist and have the role root."},
    {ErrorKind::AuthNotEnabled, "`witan auth enable` switches access control on."},
    {ErrorKind::UnknownAccessMethod, "The member is older than this command; upgrade all members."},
    {ErrorKind::PermissionDenied, "Only users with the role root manage users and roles."},
};

int fail_auth(const ClientCommand& command, const Error& error) {
  fail_with(command, "complete the command", error);
  const ErrorKind kind = client::error_kind(error);
  for (const AuthAdvice& known : kAuthAdvice) {
    if (known.kind != kind) continue;
    std::fputs(fmt::format("{}\n", known.advice).c_str(), stderr);
    return known.exit_code;
  }
  return kError;
}

int print_auth_report(const ClientCommand& command, const Result<AuthReport>& report) {
  if (!report) return fail_auth(command, report.error());
  return print_now(command.json ? report->json : report->text) == kDone ? report->exit_code : kError;
}

template <AuthAction* kAction>
int run_auth(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  return print_auth_report(command, kAction(AuthCalls(client), arguments));
}

// The command cannot refuse, because root may log in with a certificate or with SASL at another port.
int run_add_user(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const int exit_code = run_auth<auth_add_user>(client, command, arguments);
  const bool root_needs_certificate = arguments.text("NAME") == "root" && arguments.has("--no-password");
  if (exit_code == kDone && root_needs_certificate && command.connection.options.cert.empty()) {
    print_error(
        "witan: root has no password, and this connection has no certificate, so `witan auth enable` would lock you "
        "out: run `witan auth user passwd root` first");
  }
  return exit_code;
}

std::string access_line(bool enabled) { return enabled ? "access control is on\n" : "access control is off\n"; }

template <bool kEnabled>
Result<AuthReport> auth_switch(const AuthCalls& calls, const Arguments& /*arguments*/) {
  TRY(calls.set_enabled(kEnabled));
  return AuthReport{.text = access_line(kEnabled), .json = wire::JsonObject().field("enabled", kEnabled).line()};
}

// The server has escaped the keys, but not the names.
std::string printable_explanation(std::string_view text) {
  std::vector<std::string> parts = absl::StrSplit(std::string(text), '\\');
  for (std::string& part : parts) part = one_line_of(part);
  return absl::StrJoin(parts, "\\");
}

Result<AuthReport> auth_check(const AuthCalls& calls, const Arguments& arguments) {
  const KeyGrant right{.kind = arguments.text("RIGHT") == "read" ? KeyGrant::Kind::Read : KeyGrant::Kind::Write,
                       .key = arguments.text("KEY")};
  const AccessVerdict verdict = TRY(calls.check(arguments.text("NAME"), right));
  return AuthReport{
      .text =
          fmt::format("{}: {}\n", verdict.allowed ? "allowed" : "denied", printable_explanation(verdict.explanation)),
      .json = wire::JsonObject().field("allowed", verdict.allowed).bytes("explanation", verdict.explanation).line(),
      .exit_code = verdict.allowed ? kDone : kError};
}

Result<AuthReport> auth_login(const AuthCalls& calls, const std::string& user, const Arguments& arguments) {
  std::string name = arguments.text("NAME");
  std::string password;
  if (!name.empty()) {
    password = TRY(read_password(arguments.text("--password-file"), PasswordUse::Existing));
  } else if (const size_t colon = user.find(':'); colon != std::string::npos) {
    name = user.substr(0, colon);
    password = user.substr(colon + 1);
  } else {
    return fail(Code::Invalid, "the user is missing: witan auth login NAME");
  }
  const std::string token = TRY(calls.log_in(name, password));
  if (token.empty()) return fail(Code::Invalid, "the server sent no token");
  return AuthReport{.text = one_line_of(token) + '\n', .json = wire::JsonObject().bytes("token", token).line()};
}

int run_auth_login(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  return print_auth_report(command, auth_login(AuthCalls(client), command.connection.options.user, arguments));
}

using AuthKind = Parameter::Kind;
constexpr Parameter kAuthUser{.name = "NAME", .kind = AuthKind::Name, .help = "the user", .required = true};
constexpr Parameter kAuthRole{.name = "ROLE", .kind = AuthKind::Name, .help = "the role", .required = true};
constexpr Parameter kAuthKey{.name = "KEY", .help = "the key", .required = true};
constexpr Parameter kAuthPrefix{.name = "--prefix", .kind = AuthKind::Switch, .help = "all keys that start with KEY"};
constexpr Parameter kAuthEnd{
    .name = "--end", .kind = AuthKind::Name, .help = "all keys from KEY that sort before END", .value = "END"};
constexpr Parameter kAuthPasswordFile{.name = "--password-file",
                                      .kind = AuthKind::Name,
                                      .help = "a file with the password (default: a prompt, or standard input)",
                                      .value = "FILE"};

Parameter auth_right_parameter(std::string_view choices) {
  return {.name = "RIGHT", .kind = AuthKind::Choice, .help = "the access", .value = choices, .required = true};
}

std::vector<Subcommand> auth_user_commands() {
  const Parameter no_password{
      .name = "--no-password", .kind = AuthKind::Switch, .help = "the user logs in only with a certificate or SASL"};
  const Parameter roles{.name = "--role", .kind = AuthKind::Texts, .help = "a role of the user", .value = "ROLE"};
  return {
      {.name = "user add",
       .summary = "Add a user",
       .help = "  witan auth user add web --role app --password-file web.txt\n\nThe user root gets the role root.\n",
       .parameters = {kAuthUser, no_password, kAuthPasswordFile, roles},
       .run = run_add_user,
       .exit_codes = {kNoSuchUserOrRole}},
      {.name = "user list", .summary = "List the users", .run = run_auth<auth_list_users>},
      {.name = "user show",
       .summary = "Show the roles of a user, with their rights",
       .parameters = {kAuthUser},
       .run = run_auth<auth_show_user>,
       .exit_codes = {kNoSuchUserOrRole}},
      {.name = "user delete",
       .summary = "Delete a user",
       .parameters = {kAuthUser},
       .run = run_auth<auth_delete_user>,
       .exit_codes = {kNoSuchUserOrRole}},
      {.name = "user passwd",
       .summary = "Change the password of a user, which ends the user's login tokens",
       .parameters = {kAuthUser, kAuthPasswordFile},
       .run = run_auth<auth_change_password>,
       .exit_codes = {kNoSuchUserOrRole}},
      {.name = "user grant",
       .summary = "Give a role to a user",
       .parameters = {kAuthUser, kAuthRole},
       .run = run_auth<auth_grant_role>,
       .exit_codes = {kNoSuchUserOrRole}},
      {.name = "user revoke",
       .summary = "Take a role from a user",
       .parameters = {kAuthUser, kAuthRole},
       .run = run_auth<auth_revoke_role>,
       .exit_codes = {kNoSuchUserOrRole}}};
}

std::vector<Subcommand> auth_trial_commands() {
  const Parameter clear{.name = "--clear", .kind = AuthKind::Switch, .help = "start the next report empty"};
  return {
      {.name = "trial start",
       .summary = "Try access control out: deny nothing, and note what would be denied",
       .help = "`witan auth enable` ends the trial and switches access control on.\n",
       .run = run_auth<auth_start_trial>},
      {.name = "trial report",
       .summary = "List who would have been denied what, on all members",
       .help = "The exit code is 0 only if all members have answered and nothing would have been denied.\n",
       .parameters = {clear},
       .run = run_auth<auth_report_trial>,
       .exit_codes = {{"1", "a request would have been denied, a member has not answered, or an error"}}},
      {.name = "trial stop", .summary = "End the trial; access control stays off", .run = run_auth<auth_stop_trial>}};
}

std::vector<Subcommand> auth_role_commands() {
  return {{.name = "role add", .summary = "Add a role", .parameters = {kAuthRole}, .run = run_auth<auth_add_role>},
          {.name = "role list", .summary = "List the roles", .run = run_auth<auth_list_roles>},
          {.name = "role show",
           .summary = "Show the rights of a role on keys",
           .parameters = {kAuthRole},
           .run = run_auth<auth_show_role>,
           .exit_codes = {kNoSuchUserOrRole}},
          {.name = "role delete",
           .summary = "Delete a role, and take it from its users",
           .parameters = {kAuthRole},
           .run = run_auth<auth_delete_role>,
           .exit_codes = {kNoSuchUserOrRole}},
          {.name = "role grant",
           .summary = "Give a role a right on keys; a missing role is added",
           .help = "  witan auth role grant app readwrite /app/ --prefix\n"
                   "  witan auth role grant auditor read '' --prefix\n",
           .parameters = {kAuthRole, auth_right_parameter("read|write|readwrite"), kAuthKey, kAuthPrefix, kAuthEnd},
           .run = run_auth<auth_grant_right>},
          {.name = "role revoke",
           .summary = "Take a right on keys from a role",
           .help = "  witan auth role revoke app /app/ --prefix\n",
           .parameters = {kAuthRole, kAuthKey, kAuthPrefix, kAuthEnd},
           .run = run_auth<auth_revoke_right>,
           .exit_codes = {kNoSuchUserOrRole}}};
}

}  // namespace

Result<AuthReport> auth_status(const AuthCalls& calls, const Arguments& /*arguments*/) {
  const AccessState state = TRY(calls.state());
  constexpr const char* kOnTrial = "access control is on trial and denies nothing; see `witan auth trial report`\n";
  wire::JsonWriter out;
  out.open('{').field("enabled", state.enabled).field("revision", state.revision).optional("trial", state.trial);
  return AuthReport{.text = state.trial ? kOnTrial : access_line(state.enabled), .json = out.close('}').take() + '\n'};
}

AuthReport auth_change_report(std::string_view kind, std::string_view name, std::string_view result) {
  return {.text = fmt::format("{} {}: {}\n", kind, one_line_of(name), result),
          .json = wire::JsonObject().bytes(kind, name).bytes("result", result).line()};
}

AuthReport auth_name_report(std::string_view kind, const std::vector<std::string>& names) {
  AuthReport report;
  for (const std::string& name : names) {
    report.text += one_line_of(name) + '\n';
    report.json += wire::JsonObject().bytes(kind, name).line();
  }
  return report;
}

CommandFamily auth_commands() {
  const Parameter login_user{.name = "NAME", .kind = AuthKind::Name, .help = "the user (default: that of --user)"};
  std::vector<Subcommand> all = {
      {.name = "enable",
       .summary = "Switch access control on, for the clients of all APIs",
       .help = "  witan auth user add root\n  witan auth enable\n",
       .run = run_auth<auth_switch<true>>},
      {.name = "disable",
       .summary = "Switch access control off; users and roles stay",
       .run = run_auth<auth_switch<false>>},
      {.name = "status", .summary = "Show whether access control is on", .run = run_auth<auth_status>},
      {.name = "login",
       .summary = "Print a login token for --token, WITAN_TOKEN and CONSUL_HTTP_TOKEN",
       .help = "  export WITAN_TOKEN=$(witan auth login root)\n",
       .parameters = {login_user, kAuthPasswordFile},
       .run = run_auth_login},
      {.name = "check",
       .summary = "Explain whether a user may read or write a key",
       .help = "  witan auth check web write /app/color\n\n"
               "The name anonymous stands for callers without credentials. The exit code is 1 if access is denied.\n",
       .parameters = {kAuthUser, auth_right_parameter("read|write"), kAuthKey},
       .run = run_auth<auth_check>,
       .exit_codes = {{"1", "access is denied, or an error"}, kNoSuchUserOrRole}}};
  for (const auto& group : {auth_user_commands(), auth_role_commands(), auth_trial_commands()})
    all.insert(all.end(), group.begin(), group.end());
  return {.name = "auth", .summary = "Manage users, roles and access control", .subcommands = std::move(all)};
}

}  // namespace witan::cli
