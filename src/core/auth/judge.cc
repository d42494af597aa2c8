#include "core/auth/judge.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/digest.h"

namespace witan::auth {
namespace {

constexpr std::string_view kUserScheme = "user:";
constexpr std::string_view kCertifiedScheme = "user:1#";
constexpr std::string_view kTokenScheme = "token:";
constexpr std::string_view kSuperSubject = "super:";
constexpr std::string_view kHashedSecret = "hashed-secret:";
// Above these limits the cache is emptied. An interval takes about 50 bytes, and a subject about 150.
constexpr size_t kMaxCachedIntervals = 500'000;
constexpr size_t kMaxCachedSubjects = 100'000;

// True if the user still accepts the credentials behind the subject.
bool is_current(std::string_view subject, const User& user) {
  const auto carries = [&](const std::string& id) {
    return !id.empty() && subject == certified_subject(user.name, id);
  };
  if (subject.starts_with(kCertifiedScheme)) return carries(user.credential_id) || carries(user.previous.credential_id);
  const uint32_t credentials = credentials_of(subject);
  return credentials == 0 || user.accepts_password_of(credentials);
}

void add_read_all(std::vector<Rule>& rules, Resource resource) {
  rules.push_back({resource, "", true, Rule::Level::Read});
}

// Consul's two built-in policies have no record. The management policy needs only one rule, because Rights::compile()
// turns the right to write ACLs into all rights. `elsewhere` marks a record that is valid only in other datacenters.
void add_policy(std::vector<Rule>& rules, const Tables& tables, std::string_view id) {
  if (id == kManagementPolicy) return rules.push_back({Resource::Acl, "", true, Rule::Level::Write});
  if (id == kReadOnlyPolicy) {
    // Skips Resource::Key, which only etcd's grants cover.
    for (size_t i = 1; i < kResources; ++i) add_read_all(rules, static_cast<Resource>(i));
  } else if (const Policy* const policy = tables.policy(id); policy != nullptr && !policy->elsewhere) {
    std::ranges::copy(policy->rules, std::back_inserter(rules));
  }
}

// Appends the rules of all policies, templates and identities of a token or role. A service or node identity is
// Consul's shorthand for a fixed set of rules.
void add_links(std::vector<Rule>& rules, const Tables& tables, const Links& links) {
  for (const std::string& id : links.policies) add_policy(rules, tables, id);
  for (const TemplateLink& link : links.templates) {
    if (!link.subject.elsewhere) std::ranges::copy(link.rules, std::back_inserter(rules));
  }
  for (const Identity& service : links.services) {
    if (service.elsewhere) continue;
    rules.push_back({Resource::Service, service.name, false, Rule::Level::Write});
    rules.push_back({Resource::Service, service.name + "-sidecar-proxy", false, Rule::Level::Write});
    add_read_all(rules, Resource::Service);
    add_read_all(rules, Resource::Intention);
    add_read_all(rules, Resource::Node);
  }
  for (const Identity& node : links.nodes) {
    if (node.elsewhere) continue;
    rules.push_back({Resource::Node, node.name, false, Rule::Level::Write});
    add_read_all(rules, Resource::Service);
    add_read_all(rules, Resource::Intention);
  }
}

// Returns the key for Judge::by_sources_, such as "r5:admins3:web". Each name follows its kind and its length, so that
// the key is unambiguous.
std::string cache_key_of_sources(std::span<const std::string> roles, const Links& links) {
  std::string text;
  const auto add = [&](char kind, const std::string& name) { text += fmt::format("{}{}:{}", kind, name.size(), name); };
  for (const std::string& role : roles) add('r', role);
  for (const std::string& policy : links.policies) add('p', policy);
  for (const Identity& service : links.services) add(service.elsewhere ? '-' : 's', service.name);
  for (const Identity& node : links.nodes) add(node.elsewhere ? '-' : 'n', node.name);
  // The key includes the rules of a template, because two releases may expand the same template differently.
  if (!links.templates.empty())
    add('t', std::string(encode(Tables{.roles = {{.links = {.templates = links.templates}}}}).view()));
  return text;
}

}  // namespace

std::string user_subject(std::string_view name, uint32_t credentials) {
  // Each request with a login token calls this function, and fmt::format() would take 1 % of its time.
  std::string subject(kUserScheme);
  subject.append(std::to_string(credentials)).append(1, ':').append(name);
  return subject;
}

// A colon would end the id, and so change the name. The empty id is never valid.
std::string certified_subject(std::string_view name, std::string_view credential_id) {
  return fmt::format("{}{}:{}", kCertifiedScheme, credential_id.contains(':') ? "" : credential_id, name);
}

std::string token_subject(std::string_view accessor) { return std::string(kTokenScheme).append(accessor); }

std::string_view user_of(std::string_view subject) {
  const size_t colon =
      subject.starts_with(kUserScheme) ? subject.find(':', kUserScheme.size()) : std::string_view::npos;
  return colon == std::string_view::npos ? std::string_view() : subject.substr(colon + 1);
}

std::string_view accessor_of(std::string_view subject) {
  return subject.starts_with(kTokenScheme) ? subject.substr(kTokenScheme.size()) : std::string_view();
}

uint32_t credentials_of(std::string_view subject) {
  uint32_t credentials = 0;
  std::from_chars(subject.data() + kUserScheme.size(), subject.data() + subject.size(), credentials);
  return credentials;
}

std::string_view subject_of(std::span<const std::string_view> principals) {
  std::string_view subject;
  for (const std::string_view principal : principals) {
    if (principal == kMemberSubject || principal == kSuperSubject) return principal;
    if (principal.starts_with(kUserScheme) || principal.starts_with(kTokenScheme)) subject = principal;
  }
  return subject;
}

std::string describe_subject(std::string_view subject) {
  if (subject.starts_with(kUserScheme)) return fmt::format("user {}", user_of(subject));
  if (subject.starts_with(kTokenScheme)) return fmt::format("token {}", accessor_of(subject));
  return std::string(subject.empty() ? kAnonymousRole : subject.substr(0, subject.find(':')));
}

std::string hashed_secret(std::string_view secret) {
  if (secret.starts_with(kHashedSecret)) return std::string(secret);
  Sha256 hash;
  hash.update(secret);
  return fmt::format("{}{:02x}", kHashedSecret, fmt::join(hash.finish(), ""));
}

Standing Judge::standing(std::string_view subject, WallTime now) const {
  return enabled() ? standing_if_enabled(subject, now) : Standing{root_};
}

Standing Judge::standing_if_enabled(std::string_view subject, WallTime now) const {
  auto cached = by_subject_.find(absl::string_view(subject.data(), subject.size()));
  if (cached == by_subject_.end()) {
    if (cached_intervals_ > kMaxCachedIntervals || by_subject_.size() > kMaxCachedSubjects) {
      by_subject_.clear();
      by_sources_.clear();
      cached_intervals_ = 0;
    }
    cached = by_subject_.emplace(subject, look_up(subject)).first;
  }
  // The expiry is checked at each call, because a token expires without a change of the tables.
  const int64_t expires_at_ms = cached->second.expires_at_ms;
  const bool has_expired = expires_at_ms != 0 && now.ms >= expires_at_ms;
  return has_expired ? Standing{none_, false, kAnonymousOwner} : cached->second.standing;
}

Judge::Cached Judge::look_up(std::string_view subject) const {
  if (subject.empty() || accessor_of(subject) == kAnonymousToken) return anonymous();
  if (subject == kMemberSubject || subject == kSuperSubject) return {{root_}};
  if (subject.starts_with(kUserScheme)) {
    const User* const user = tables_->user(user_of(subject));
    if (user != nullptr && is_current(subject, *user)) return {standing_of(*user)};
    // A certificate or SASL has proven a name that is no user.
    if (credentials_of(subject) == 0) return {{anonymous().standing.rights, false, kAnonymousOwner}};
  } else if (const Token* const token = tables_->token(accessor_of(subject))) {
    return {{rights_of(token->roles, token->links), true, token->created}, token->expires_at_ms};
  }
  return {{none_, false, kAnonymousOwner}};
}

Standing Judge::standing_of(const User& user) const {
  const auto has = [&](std::string_view role) {
    return std::ranges::count(user.roles, role) > 0 && is_maintenance_role(*tables_, role);
  };
  // The rights of a user are cached without an end, so a token that expires lends nothing.
  const Token* const token = user.token.empty() ? nullptr : tables_->token(user.token);
  const bool lends_links = token != nullptr && token->expires_at_ms == 0;
  return {.rights = rights_of(user.roles, lends_links ? token->links : Links()),
          .owner = user.created,
          .has_backup_role = has(kBackupRole),
          .has_compact_role = has(kCompactRole)};
}

bool Judge::is_revoked(std::string_view subject) const {
  // A name from another certificate, or from the SASL users of a member, needs no user.
  if (!enabled() || !subject.starts_with(kUserScheme) || credentials_of(subject) == 0) return false;
  const User* const user = tables_->user(user_of(subject));
  if (user == nullptr) return true;
  if (is_current(subject, *user)) return false;
  const bool was_created_again = credentials_of(subject) < user->created;
  const bool has_granted_password = !user->sasl_secret.empty();
  return subject.starts_with(kCertifiedScheme) || was_created_again || has_granted_password;
}

// A caller without credentials has the rights of Consul's anonymous token and of the role "anonymous" together.
Judge::Cached Judge::anonymous() const {
  const Token* const stored = tables_->token(kAnonymousToken);
  Token token = stored == nullptr ? Token() : *stored;
  token.roles.emplace_back(kAnonymousRole);
  return {{rights_of(token.roles, token.links), true, kAnonymousOwner}};
}

RightsPtr Judge::rights_of(std::span<const std::string> roles, const Links& links) const {
  if (std::ranges::find(roles, kRoot) != roles.end()) return root_;
  RightsPtr& rights = by_sources_[cache_key_of_sources(roles, links)];
  if (rights != nullptr) return rights;
  std::vector<Grant> grants;
  std::vector<Rule> rules;
  add_links(rules, *tables_, links);
  for (const std::string& name : roles) {
    const Role* const role = tables_->role(name);
    if (role == nullptr) continue;
    std::ranges::copy(role->grants, std::back_inserter(grants));
    add_links(rules, *tables_, role->links);
  }
  rights = std::make_shared<const Rights>(Rights::compile(grants, rules, tables_->settings.default_allow));
  // compile() drops all denials for a caller who may write ACLs. From feature level 11 on, the denials apply (core C6).
  if (rights->is_root() && tables_->denials_bind_root)
    rights = std::make_shared<const Rights>(Rights::root_except(rules));
  cached_intervals_ += rights->intervals();
  return rights;
}

const Token* Judge::token_with_secret(std::string_view secret) const {
  // A stored hash must not work as a credential.
  if (secret.starts_with(kHashedSecret)) return nullptr;
  if (by_secret_.empty()) {
    for (const Token& token : tables_->tokens) {
      by_secret_.emplace(token.secret, &token);
      has_hashed_secrets_ |= token.secret.starts_with(kHashedSecret);
    }
  }
  auto found = by_secret_.find(secret);
  if (found == by_secret_.end() && has_hashed_secrets_) found = by_secret_.find(hashed_secret(secret));
  return found == by_secret_.end() ? nullptr : found->second;
}

}  // namespace witan::auth
