#include "api/etcd/token_of_grant.h"

#include <algorithm>
#include <string>

#include "foundation/wire/granted_token.h"

namespace witan::api::etcd {
namespace {

auth::Token& edit_token(const auth::Token& token, auth::Change& change) {
  auth::Token& edited = change.put.tokens.emplace_back(token);
  edited.modified = change.next_revision();
  return edited;
}

}  // namespace

const auth::Token* token_of_grant(const AccessOptions& options, const auth::Tables& tables, const auth::User& user) {
  const auth::Token* const linked = user.token.empty() ? nullptr : tables.token(user.token);
  // A secondary datacenter must not change a global token, because the next replication would undo the change.
  if (options.copies_global_tokens) return linked != nullptr && linked->local ? linked : nullptr;
  // From feature level 12 on, the user names its token. If that token was deleted, no other token takes its place.
  if (!user.token.empty()) return linked;
  // Below feature level 12, only the description marks the token. A grant gives its user and its token a role of the
  // same name, so a user without that role is a mere namesake. If the token has no role either, an operator has taken
  // the role from both, and the description alone decides.
  const auto token =
      std::ranges::find(tables.tokens, std::string(wire::kGrantDescription) + user.name, &auth::Token::description);
  if (token == tables.tokens.end()) return nullptr;
  return token->roles.empty() || std::ranges::count(user.roles, user.name) > 0 ? &*token : nullptr;
}

void take_role_from_token(const auth::Token& token, const std::string& role, auth::Change& change) {
  if (std::ranges::count(token.roles, role) > 0) std::erase(edit_token(token, change).roles, role);
}

void return_role_to_token(const AccessOptions& options, const auth::Tables& tables, const auth::User& user,
                          auth::Change& change) {
  const auth::Token* const token = token_of_grant(options, tables, user);
  if (token == nullptr) return;
  // The role of a local grant is NAME@DATACENTER.
  const auto is_own = [&](const std::string& role) {
    return token->local ? role.starts_with(user.name + '@') : role == user.name;
  };
  const auto own = std::ranges::find_if(user.roles, is_own);
  if (own == user.roles.end() || std::ranges::count(token->roles, *own) > 0) return;
  const auth::User* const before = tables.user(user.name);
  const bool role_is_back = before != nullptr && std::ranges::count(before->roles, *own) == 0;
  if (!role_is_back) return;
  auth::Token& edited = edit_token(*token, change);
  edited.roles.push_back(*own);
  std::ranges::sort(edited.roles);
}

}  // namespace witan::api::etcd
