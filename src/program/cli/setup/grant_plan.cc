#include "program/cli/setup/grant_plan.h"

#include <algorithm>
#include <set>
#include <utility>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "core/auth/check_status.h"
#include "core/auth/tables.h"
#include "core/store/feature_level.h"
#include "foundation/base/check.h"

namespace witan::cli {
namespace {

bool lists(const std::vector<std::string>& names, std::string_view name) { return std::ranges::count(names, name) > 0; }

// Each rule ends with a newline. It must be a whole line of `text`, because an operator may have made it a comment.
bool has_rule(const std::string& text, std::string_view rule) {
  return ('\n' + text).contains('\n' + std::string(rule));
}

std::string with_missing_rules(std::string text, const std::set<std::string>& rules) {
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  for (const std::string& rule : rules) text += has_rule(text, rule) ? "" : rule;
  return text;
}

std::set<std::string> lines_of(const std::string& rules) {
  std::set<std::string> lines;
  for (const auto& line : absl::StrSplit(rules, '\n', absl::SkipEmpty())) lines.insert(std::string(line) + '\n');
  return lines;
}

// True if `rights` have the range of `right`, with at least its verbs.
bool gives(const std::vector<KeyGrant>& rights, const KeyGrant& right) {
  return std::ranges::contains(rights, right) ||
         std::ranges::contains(rights, KeyGrant{KeyGrant::Kind::ReadWrite, right.key, right.end});
}

std::string name_of_token(const StoredToken& token) {
  return token.accessor == auth::kAnonymousToken ? "every caller without credentials" : "the token " + token.accessor;
}

class GrantPlanner {
 public:
  GrantPlanner(const GrantState& state, const GrantRequest& request) : state_(state), request_(request) {}

  Result<GrantPlan> run() && {
    CHECK(state_.consul || request_.action == Action::Add);
    plan_.role = name_;
    if (state_.consul) choose_scope(*state_.consul);
    if (request_.rights.has_own_sessions) rules_.insert(rule_of_own_sessions(plan_.role));
    find_other_holders();
    if (request_.action != Action::Add) warn_of_remaining_tokens();
    switch (request_.action) {
      case Action::Add:
      case Action::Renew: TRY(plan_addition()); break;
      case Action::RevokeOld: TRY(plan_end_of_old_credentials()); break;
      case Action::Revoke: TRY(plan_revocation()); break;
    }
    return std::move(plan_);
  }

 private:
  using Action = GrantRequest::Action;

  template <class... Values>
  void warn(fmt::format_string<Values...> text, Values&&... values) {
    plan_.warnings.push_back(fmt::format(text, std::forward<Values>(values)...));
  }
  bool user_has(const std::string& role) const { return user_exists_ && lists(state_.users.at(name_), role); }
  // A local grant has no policy, although it sees that of a namesake.
  const StoredPolicy* policy() const {
    return state_.consul && !is_local_ && !state_.consul->policy.id.empty() ? &state_.consul->policy : nullptr;
  }
  // A token proves an earlier grant. The members remember a token that an operator has deleted.
  bool was_granted() const { return !own_tokens_.empty() || state_.issued.has_token; }
  bool owns_role() const { return user_has(plan_.role) || was_granted(); }
  // The user of a grant gets the rules only through its token, so a user with the role does not own the policy yet.
  bool owns_policy() const { return was_granted(); }

  // ---- The parts of the grant

  // Sets is_local_, heir_, own_tokens_ and the role.
  void choose_scope(const ConsulState& consul) {
    std::vector<StoredToken> named = consul.tokens;
    std::erase_if(named, [this](const StoredToken& token) { return token.grant != name_; });
    const bool has_local_token = std::ranges::any_of(named, &StoredToken::is_local);
    const bool has_global_token = !std::ranges::all_of(named, &StoredToken::is_local);
    const bool has_local_role = user_has(local_role_of(name_, consul));
    const bool was_global = user_has(name_) && !has_local_role;
    const bool is_primary = consul.primary == consul.datacenter;
    // A local grant stays local after its datacenter has become the primary one. A global grant is global again after
    // a failback, and then also owns a local token from the time between.
    is_local_ = !is_primary || has_local_role || (has_local_token && !(was_global && has_global_token));
    own_tokens_ = std::move(named);
    if (!is_local_) return;
    std::erase_if(own_tokens_, [](const StoredToken& token) { return !token.is_local; });
    if (was_global && has_global_token) {
      heir_ = consul.primary;
      return warn(
          "{} was granted before {} became a secondary datacenter, and its global token stays valid and unchanged, "
          "because {} manages that token; a new token from here lacks the rights on services",
          name_, consul.datacenter, consul.primary);
    }
    if (was_global) {
      warn(
          "{} was granted before {} became a secondary datacenter, and replication has deleted its first token and its "
          "policy: use --revoke, and then grant all rights again",
          name_, consul.datacenter);
    } else {
      plan_.role = local_role_of(name_, consul);
    }
    if (has_global_token) {
      warn(
          "a global token of another grant {} is also valid here, and stays unchanged; the primary datacenter {} "
          "manages that token",
          name_, consul.primary);
    }
  }

  // Others may hold the role or the policy of the grant's name, as after an import.
  void find_other_holders() {
    for (const auto& [user, roles] : state_.users) {
      if (user != name_ && lists(roles, plan_.role)) users_with_role_.push_back("the user " + user);
    }
    if (!state_.consul) return;
    for (const StoredToken& token : state_.consul->tokens) {
      if (token.grant == name_) continue;
      const bool has_role = lists(token.roles, plan_.role);
      if (has_role) tokens_with_role_.push_back(token);
      if (policy() == nullptr || !token.has_policy) continue;
      policy_holders_.push_back(name_of_token(token));
      policy_serves_others_ = policy_serves_others_ || !has_role;
    }
    if (policy() == nullptr) return;
    for (const std::string& role : state_.consul->roles_with_policy) policy_holders_.push_back("the role " + role);
    policy_serves_others_ = policy_serves_others_ || !state_.consul->roles_with_policy.empty();
  }

  // Such a token may be a clone of the grant's token, but it may also belong to another application.
  void warn_of_remaining_tokens() {
    for (const StoredToken& token : tokens_with_role_) {
      warn("another token has the role {}, and stays valid: to end it, run `witan consul acl token delete -id {}`",
           plan_.role, token.accessor);
    }
  }

  // ---- New rights and credentials

  Result<> plan_addition() {
    plan_.makes_context = !user_exists_ || request_.action == Action::Renew;
    TRY(check_addition());
    TRY(check_feature_level());
    TRY(check_role());
    TRY(check_policy());
    warn_of_whole_tree();
    warn_of_credentials();
    plan_role();
    if (state_.consul) is_local_ ? plan_local_token() : plan_policy();
    if (plan_.makes_context) end_own_tokens();
    if (request_.keeps_old) keep_old_credentials();
    plan_.roles_of_user = request_.rights.roles;
    plan_.roles_of_user.push_back(plan_.role);
    return {};
  }

  Result<> check_addition() const {
    const bool renews = request_.action == Action::Renew;
    if (!user_exists_ && own_tokens_.empty() && renews) return fail(Code::NotFound, "there is no user " + name_);
    // A promoted datacenter has the tokens of the former primary's grants, and programs use them.
    if (!user_exists_ && !own_tokens_.empty() && !renews) {
      return fail(Code::Exists, name_ +
                                    " has a token but no user, as after a failover or an interrupted grant: add "
                                    "--renew, which ends that token");
    }
    if (!user_exists_ && request_.keeps_old)
      return fail(Code::NotFound, "--keep-old needs a user, and there is no user " + name_);
    // The caller would take the report for a context.
    if (!plan_.makes_context && request_.file == "-") {
      return fail(Code::Exists, name_ + " exists: add --renew for a new context, or leave out --file to add rights");
    }
    if (request_.keeps_old && state_.issued.has_previous) {
      return fail(Code::Invalid,
                  fmt::format("{0} still has old credentials from an earlier renewal: when no program uses "
                              "them any more, run `witan grant {0} --revoke-old`",
                              name_));
    }
    if (request_.keeps_old && !heir_.empty()) {
      return fail(Code::Invalid,
                  fmt::format("--revoke-old could not end the old token, because the datacenter {} manages "
                              "that token: leave out --keep-old",
                              heir_));
    }
    // A user without a token would get the rights on keys, but not those in Consul's API.
    if (state_.consul && !plan_.makes_context && !is_local_ && own_tokens_.empty() && !rules_.empty()) {
      return fail(Code::Invalid, name_ + " has no token, which these rights need: add --renew, for a new context");
    }
    return {};
  }

  // Members of 0.6.0 store these rights, but do not honour them. etcd has no call to issue credentials.
  Result<> check_feature_level() const {
    const GrantedRights& rights = request_.rights;
    const bool reads_status = std::ranges::contains(rights.keys, auth::kCheckStatusRight, &KeyGrant::key);
    const std::pair<bool, std::string_view> of_witan[] = {{request_.wants_certificate, "--certificate"},
                                                          {lists(rights.roles, auth::kBackupRole), "--backup"},
                                                          {lists(rights.roles, auth::kCompactRole), "--compact"}};
    for (const auto& [is_used, flag] : of_witan) {
      if (is_used && !state_.issued.can_issue) return fail(Code::Refused, fmt::format("etcd has no {}", flag));
    }
    const std::pair<bool, std::string_view> of_owners[] = {{rights.has_own_sessions, "--sessions"},
                                                           {reads_status, "--discover of one service"},
                                                           {request_.keeps_old, "--keep-old"}};
    for (const auto& [is_used, flag] : of_owners) {
      if (!is_used || state_.issued.feature_level >= store::kFeatureOfGrantOwners) continue;
      return fail(Code::Refused,
                  fmt::format("{} needs feature level {}: upgrade all members", flag, store::kFeatureOfGrantOwners));
    }
    return {};
  }

  // An interrupted grant leaves a role with some of the rights of its flags, which the same command may complete.
  Result<> check_role() const {
    const auto stored = state_.roles.find(plan_.role);
    if (stored == state_.roles.end()) return {};
    const std::vector<KeyGrant>& wanted = request_.rights.keys;
    const auto is_wanted = [&](const KeyGrant& right) { return gives(wanted, right); };
    // Without Consul's API, the policies of a role are unknown.
    const bool may_have_rules = !state_.consul || lists(state_.consul->roles_with_rules, plan_.role);
    if (!owns_role() && (may_have_rules || !std::ranges::all_of(stored->second, is_wanted))) {
      return fail(Code::Exists,
                  fmt::format("the role {0} exists already, and would give rights beyond these flags: choose "
                              "another name, or run `witan auth role delete {0}`",
                              plan_.role));
    }
    std::vector<std::string> holders = users_with_role_;
    for (const StoredToken& token : tokens_with_role_) holders.push_back(name_of_token(token));
    const auto is_held = [&](const KeyGrant& right) { return gives(stored->second, right); };
    if (holders.empty() || (owns_role() && std::ranges::all_of(wanted, is_held))) return {};
    return fail(Code::Exists,
                fmt::format("{0} also has the role {1}, and would get the rights of this grant: choose another "
                            "name, or share rights on purpose with `witan auth role grant {1}`",
                            holders.front(), plan_.role));
  }

  Result<> check_policy() const {
    if (policy() == nullptr) return {};
    if (policy()->id == auth::kManagementPolicy || policy()->id == auth::kReadOnlyPolicy) {
      return fail(Code::Invalid, name_ + " is a built-in policy: choose another name");
    }
    const bool is_used = plan_.makes_context || !rules_.empty();
    const bool is_foreign = is_used && !owns_policy();
    if (is_foreign && (!std::ranges::includes(rules_, lines_of(policy()->rules)) || !policy()->datacenters.empty())) {
      return fail(Code::Exists,
                  fmt::format("the policy {0} exists already, and would give other rights than these flags: "
                              "choose another name, or run `witan consul acl policy delete -name {0}`",
                              name_));
    }
    const auto is_held = [this](const std::string& rule) { return has_rule(policy()->rules, rule); };
    if (policy_holders_.empty() || (!is_foreign && std::ranges::all_of(rules_, is_held))) return {};
    return fail(Code::Exists,
                fmt::format("{} also has the policy {}, and would get the rights of this grant: choose another "
                            "name, or share rights on purpose with `witan consul acl policy update`",
                            policy_holders_.front(), name_));
  }

  void warn_of_whole_tree() {
    const auto is_whole_tree = [](const KeyGrant& right) {
      return right.kind != KeyGrant::Kind::Read && right.key == "/";
    };
    if (std::ranges::any_of(request_.rights.keys, is_whole_tree)) {
      warn("--write / includes the registry below /witan/ and Consul's entries: give the program a prefix or a chroot");
    }
  }

  // A stored user may not name its token, so that its certificate and its password lack the rules.
  void warn_of_credentials() {
    if (plan_.makes_context) return;
    if (!request_.file.empty() && !request_.wants_certificate) {
      warn("--file has no effect for an existing user without --renew");
    }
    if (state_.issued.has_previous) {
      warn("the old credentials of {0} are still valid: end them with `witan grant {0} --revoke-old`", name_);
    }
    if (request_.wants_certificate && !own_tokens_.empty() &&
        std::ranges::none_of(own_tokens_, &StoredToken::is_linked)) {
      warn("the token of {} is not linked to its user, so the certificate's rights in Consul's API need --renew",
           name_);
    }
  }

  // A right replaces the role's right on the same range, so a new right to read must keep an earlier one to write.
  void plan_role() {
    plan_.adds_role = !state_.roles.contains(plan_.role);
    std::vector<KeyGrant> held = plan_.adds_role ? std::vector<KeyGrant>() : state_.roles.at(plan_.role);
    for (KeyGrant right : request_.rights.keys) {
      const auto has_other_kind = [&](const KeyGrant& one) {
        return one.key == right.key && one.end == right.end && one.kind != right.kind;
      };
      if (std::ranges::any_of(held, has_other_kind)) right.kind = KeyGrant::Kind::ReadWrite;
      plan_.added_rights.push_back(right);
      held.push_back(std::move(right));
    }
  }

  // The policy also takes the rules that a local token has got while the datacenter was a secondary one.
  void plan_policy() {
    std::set<std::string> rules = rules_;
    for (const StoredToken& token : own_tokens_) rules.merge(lines_of(token.own_rules));
    plan_.stored_policy = state_.consul->policy;
    plan_.stored_policy->rules = with_missing_rules(state_.consul->policy.rules, rules);
    if (plan_.makes_context) plan_.new_token = GrantPlan::NewToken();
  }

  // A user without a token gets one in any case, so that a later renewal finds the rules.
  void plan_local_token() {
    if (plan_.makes_context || own_tokens_.empty()) {
      const std::string earlier = own_tokens_.empty() ? "" : own_tokens_.front().own_rules;
      plan_.new_token = {.is_local = true, .own_rules = with_missing_rules(earlier, rules_)};
      return;
    }
    plan_.updated_tokens = own_tokens_;
    for (StoredToken& token : plan_.updated_tokens) {
      token.own_rules = with_missing_rules(token.own_rules, rules_);
    }
  }

  void end_own_tokens() {
    for (const StoredToken& token : own_tokens_) plan_.ended_tokens.push_back(token.accessor);
  }

  // An interrupted renewal may have left a further token, which no context has.
  void keep_old_credentials() {
    plan_.keeps_old = true;
    if (own_tokens_.empty()) return;
    const auto linked = std::ranges::find_if(own_tokens_, &StoredToken::is_linked);
    plan_.kept_token = (linked != own_tokens_.end() ? *linked : own_tokens_.front()).accessor;
    std::erase(plan_.ended_tokens, plan_.kept_token);
  }

  // ---- The revocation

  // A repetition succeeds, because the caller wants to know that no old credential works.
  Result<> plan_end_of_old_credentials() {
    if (!user_exists_) return fail(Code::NotFound, "there is no user " + name_);
    plan_.revokes_old = state_.issued.has_previous;
    plan_.revocation = std::string(plan_.revokes_old ? "ended the old password, token and certificates"
                                                     : "there are no old credentials");
    return {};
  }

  // The rights go, too, because they would block a later grant to this name. A clone of the token, which has both the
  // role and the policy, keeps neither alive. A promoted datacenter has the tokens of the former primary's grants, but
  // not their users.
  Result<> plan_revocation() {
    if (!user_exists_ && own_tokens_.empty()) return plan_end_of_orphaned_admin();
    const bool keeps_role = !users_with_role_.empty();
    const bool keeps_policy = keeps_role || policy_serves_others_;
    end_own_tokens();
    if (policy() != nullptr && owns_policy() && !keeps_policy) plan_.deleted_policy = policy()->id;
    plan_.deletes_role = !keeps_role && owns_role() && state_.roles.contains(plan_.role);
    plan_.deletes_user = user_exists_;
    const char* const user = user_exists_ ? "the user, " : "";
    const char* const no_user = user_exists_ ? "" : "; there was no user";
    if (!heir_.empty()) {
      plan_.revocation =
          fail(Code::Invalid,
               "the user is deleted, but its token is still valid: repeat the command in the datacenter " + heir_);
    } else if (!was_granted()) {
      plan_.revocation = std::string(plan_.deletes_role ? "deleted the user and the role; there was no token"
                                                        : "deleted the user; there was no token");
    } else if (keeps_role) {
      plan_.revocation =
          user_exists_
              ? "deleted the user and the token; the role and the policy stay, because another user has the role"
              : "deleted the token; there was no user";
    } else if (keeps_policy) {
      plan_.revocation =
          fmt::format("deleted {}the token and the role; the policy stays, because others hold it{}", user, no_user);
    } else {
      plan_.revocation = fmt::format("deleted {}the token, the role and the policy{}", user, no_user);
    }
    return {};
  }

  // The deletion of an administrator's user leaves its policy, which gives all rights to any token that links it.
  Result<> plan_end_of_orphaned_admin() {
    const bool is_of_admin = policy() != nullptr && has_rule(policy()->rules, kRuleOfAdmin);
    if (!is_of_admin || !policy_holders_.empty()) return fail(Code::NotFound, "there is no user " + name_);
    plan_.deleted_policy = policy()->id;
    plan_.revocation = "deleted the policy; there was no user";
    return {};
  }

  const GrantState& state_;
  const GrantRequest& request_;
  const std::string& name_ = request_.name;
  const bool user_exists_ = state_.users.contains(name_);
  std::set<std::string> rules_ = request_.rights.rules;  // of the flags
  GrantPlan plan_;
  bool is_local_ = false;
  std::string heir_;  // the primary datacenter, if it manages the token that this datacenter granted as the primary
  std::vector<StoredToken> own_tokens_;  // an interrupted renewal may leave two
  std::vector<std::string> users_with_role_;
  std::vector<StoredToken> tokens_with_role_;
  std::vector<std::string> policy_holders_;  // each as "the token ID" or "the role NAME"
  bool policy_serves_others_ = false;        // a holder of the policy lacks the role
};

}  // namespace

Result<GrantPlan> plan_grant(const GrantState& state, const GrantRequest& request) {
  return GrantPlanner(state, request).run();
}

}  // namespace witan::cli
