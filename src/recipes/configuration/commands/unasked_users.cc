#include "recipes/configuration/commands/unasked_users.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "program/cli/access/auth_calls.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"
#include "recipes/configuration/format.h"

namespace witan::cli {
namespace {

// Avoids a denied request, and its line in the audit log, at each push of an application.
bool may_be_administrator(const AuthCalls& calls, const Connection& connection) {
  if (!connection.context) return false;
  const std::string& login = connection.options.user;
  if (login.empty()) return !connection.options.cert.empty();  // the context of `witan init`
  const Result<AuthCalls::Names> roles = calls.roles_of(login.substr(0, login.find(':')));
  return roles && std::ranges::count(*roles, "root") > 0;
}

Result<AuthCalls::Names> find_unasked_users(const AuthCalls& calls, std::string_view name) {
  const configuration::Keys keys = TRY(configuration::Keys::of(name));
  const AuthCalls::Names users = TRY(calls.users());
  AuthCalls::Names unasked;
  for (const std::string& user : users) {
    const AccessVerdict reads = TRY(calls.check(user, {KeyGrant::Kind::Read, keys.history(), ""}));
    if (!reads.allowed) continue;
    const AccessVerdict reports = TRY(calls.check(user, {KeyGrant::Kind::Write, keys.reports() + '0', ""}));
    if (!reports.allowed) unasked.push_back(user);
  }
  return unasked;
}

}  // namespace

std::vector<std::string> warn_of_unasked_users(const Client& client, const Connection& connection,
                                               std::string_view name) {
  const AuthCalls calls(client);
  if (!may_be_administrator(calls, connection)) return {};
  // The warning is only advice, and etcd lacks the call that checks a right.
  AuthCalls::Names users = find_unasked_users(calls, name).value_or(AuthCalls::Names());
  if (users.empty()) return users;
  print_error(
      fmt::format("witan: warning: pushes do not ask the programs of these users, which may only read {0}: {1}. "
                  "For a follower, run `witan grant USER --follow {0}`",
                  one_line_of(name), one_line_of(fmt::format("{}", fmt::join(users, ", ")))));
  return users;
}

}  // namespace witan::cli
