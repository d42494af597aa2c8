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

const auth::Token* previous_token_of(const AccessOptions& options, const auth::Tables& tables, const auth::User& user) {
  const auth::Token* const token = user.previous.token.empty() ? nullptr : tables.token(user.previous.token);
  return token != nullptr && (token->local || !options.copies_global_tokens) ? token : nullptr;
}

}  // namespace

std::vector<const auth::Token*> tokens_of_grant(const AccessOptions& options, const auth::Tables& tables,
                                                const auth::User& user) {
  std::vector tokens = {token_of_grant(options, tables, user), previous_token_of(options, tables, user)};
  std::erase(tokens, nullptr);
  return tokens;
}

void revoke_previous_credentials(const AccessOptions& options, const auth::Tables& tables, auth::User& user,
                                 auth::Change& change) {
  if (const auth::Token* const token = previous_token_of(options, tables, user))
    change.removed_tokens.push_back(token->accessor);
  user.previous = {};
}

// The accessor changes too, because open streams and blocking queries know their caller by the accessor.
Result<> replace_token(AccessControl& access, const auth::Tables& tables, auth::User& user, auth::Change& change) {
  const auth::Token* const token = token_of_grant(access.options(), tables, user);
  if (token == nullptr) {
    if (user.token.empty() || tables.token(user.token) == nullptr) return {};
    return fail(Code::Invalid,
                "the user's token would stay valid, because the primary datacenter manages that token: delete the "
                "token there first");
  }
  change.removed_tokens.push_back(token->accessor);
  auth::Token& next = edit_token(*token, change);
  next.accessor = access.new_id();
  next.secret = access.new_id();
  next.created = change.next_revision();
  next.created_at_ms = access.now().ms;
  if (!user.token.empty()) user.token = next.accessor;
  return {};
}

void take_role_from_token(const auth::Token& token, const std::string& role, auth::Change& change) {
  if (std::ranges::count(token.roles, role) > 0) std::erase(edit_token(token, change).roles, role);
}

void return_role_to_token(const AccessOptions& options, const auth::Tables& tables, const auth::User& user,
                          auth::Change& change) {
  const auth::User* const before = tables.user(user.name);
  if (before == nullptr) return;
  for (const auth::Token* const token : tokens_of_grant(options, tables, user)) {
    // The role of a local grant is NAME@DATACENTER.
    const auto is_own = [&](const std::string& role) {
      return token->local ? role.starts_with(user.name + '@') : role == user.name;
    };
    const auto own = std::ranges::find_if(user.roles, is_own);
    const bool role_is_back = own != user.roles.end() && !std::ranges::contains(before->roles, *own);
    if (!role_is_back || std::ranges::contains(token->roles, *own)) continue;
    auth::Token& edited = edit_token(*token, change);
    edited.roles.push_back(*own);
    std::ranges::sort(edited.roles);
  }
}

}  // namespace witan::api::etcd
