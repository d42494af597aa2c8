// `witan auth role`.
#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "client/connection/messages.h"
#include "foundation/wire/json_object.h"
#include "program/cli/access/auth_actions.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

constexpr std::string_view kNoKeyEnd("\0", 1);

Result<KeyGrant> read_key_grant(const Arguments& arguments) {
  KeyGrant right{.key = arguments.text("KEY"), .end = arguments.text("--end")};
  if (arguments.text("RIGHT") == "write") right.kind = KeyGrant::Kind::Write;
  if (arguments.text("RIGHT") == "readwrite") right.kind = KeyGrant::Kind::ReadWrite;
  if (arguments.has("--prefix")) {
    if (!right.end.empty()) return fail(Code::Invalid, "--prefix and --end exclude each other");
    right.end = client::prefix_end(right.key);
  } else if (!right.end.empty() && right.end <= right.key) {
    return fail(Code::Invalid, "--end must sort after KEY");
  }
  if (right.key.empty() && right.end.empty()) return fail(Code::Invalid, "an empty KEY needs --prefix or --end");
  if (right.key.empty()) right.key = kNoKeyEnd;  // the smallest key, because etcd refuses the empty one
  return right;
}

void add_key_grant(AuthReport& report, const std::string& role, const KeyGrant& right) {
  constexpr std::string_view kKinds[] = {"read", "write", "readwrite"};
  const std::string_view kind = kKinds[static_cast<size_t>(right.kind)];
  const std::string key = right.key == kNoKeyEnd && !right.end.empty() ? "" : right.key;
  std::string text = "key " + one_line_of(key);
  wire::JsonObject json;
  json.bytes("role", role).field("right", kind).bytes("key", key);
  if (right.end == client::prefix_end(key)) {
    text = key.empty() ? "all keys" : "prefix " + one_line_of(key);
    json.field("prefix", true);
  } else if (!right.end.empty()) {
    text = "from " + one_line_of(key) + (right.end == kNoKeyEnd ? "" : " before " + one_line_of(right.end));
    json.bytes("end", right.end);
  }
  report.text += fmt::format("{}\t{}\t{}\n", one_line_of(role), kind, text);
  report.json += json.line();
}

// As in etcd, a right replaces the right on the same range.
void warn_of_removed_right(const std::vector<KeyGrant>& before, const KeyGrant& right) {
  if (right.kind == KeyGrant::Kind::ReadWrite) return;
  for (const KeyGrant& old : before) {
    if (old.key != right.key || old.end != right.end || old.kind == right.kind) continue;
    print_error(fmt::format("witan: warning: the earlier right to {} these keys is removed; `readwrite` gives both",
                            right.kind == KeyGrant::Kind::Read ? "write" : "read"));
  }
}

}  // namespace

// The role root need not exist in the tables.
Result<AuthReport> auth_rights_report(const AuthCalls& calls, const std::string& role) {
  AuthReport report;
  if (role == "root") {
    add_key_grant(report, role, {.kind = KeyGrant::Kind::ReadWrite, .end = std::string(kNoKeyEnd)});
    return report;
  }
  const std::vector<KeyGrant> rights = TRY(calls.rights_of(role));
  for (const KeyGrant& right : rights) add_key_grant(report, role, right);
  return report;
}

Result<AuthReport> auth_add_role(const AuthCalls& calls, const Arguments& arguments) {
  TRY(calls.add_role(arguments.text("ROLE")));
  return auth_change_report("role", arguments.text("ROLE"), "added");
}

Result<AuthReport> auth_list_roles(const AuthCalls& calls, const Arguments& /*arguments*/) {
  return auth_name_report("role", TRY(calls.roles()));
}

Result<AuthReport> auth_show_role(const AuthCalls& calls, const Arguments& arguments) {
  return auth_rights_report(calls, arguments.text("ROLE"));
}

Result<AuthReport> auth_delete_role(const AuthCalls& calls, const Arguments& arguments) {
  TRY(calls.delete_role(arguments.text("ROLE")));
  return auth_change_report("role", arguments.text("ROLE"), "deleted");
}

Result<AuthReport> auth_grant_right(const AuthCalls& calls, const Arguments& arguments) {
  const std::string role = arguments.text("ROLE");
  const KeyGrant right = TRY(read_key_grant(arguments));
  const Result<std::vector<KeyGrant>> before = calls.rights_of(role);
  if (!before && before.error().code == Code::Unavailable) return before.error();
  const Result<> granted = calls.grant(role, right);
  if (granted && before) warn_of_removed_right(*before, right);
  if (granted) return auth_change_report("role", role, "right granted");
  if (client::error_kind(granted.error()) != client::ErrorKind::RoleNotFound) return granted.error();
  const auto added = calls.add_role(role);
  if (!added && client::error_kind(added.error()) != client::ErrorKind::RoleExists) return added.error();
  TRY(calls.grant(role, right));
  return auth_change_report("role", role, "added, and right granted");
}

Result<AuthReport> auth_revoke_right(const AuthCalls& calls, const Arguments& arguments) {
  const KeyGrant right = TRY(read_key_grant(arguments));
  TRY(calls.revoke(arguments.text("ROLE"), right));
  return auth_change_report("role", arguments.text("ROLE"), "right revoked");
}

}  // namespace witan::cli
