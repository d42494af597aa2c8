#include "api/consul/federation/replica.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "api/consul/federation/copied_roles.h"
#include "api/consul/federation/receipt.h"
#include "core/auth/judge.h"
#include "foundation/base/shell_word.h"
#include "services/mesh/config_entries.h"
#include "services/mesh/roots.h"

namespace witan::api::consul {
namespace {

// A step ends after one of these limits, so that it stays below the limit of a request.
constexpr size_t kRecordsInReplicaStep = 256;
constexpr size_t kBytesInReplicaStep = 128 << 10;
// *Role moves* are the renames and deletions of roles, with the updates of all users and tokens that name these roles
// (copied_roles.h). The moves must be one change. This size leaves room below the default of --max-request-bytes.
constexpr size_t kBytesOfRoleMoves = 1 << 20;

// An empty list means all datacenters.
bool excludes(const std::vector<std::string>& datacenters, std::string_view own) {
  return !datacenters.empty() && std::ranges::count(datacenters, own) == 0;
}

// Sets `elsewhere` on the identities that are limited to other datacenters, so that they grant nothing here.
auth::Links localized(auth::Links links, std::string_view datacenter) {
  for (auto* const identities : {&links.services, &links.nodes}) {
    for (auth::Identity& one : *identities) one.elsewhere = excludes(one.datacenters, datacenter);
  }
  for (auth::TemplateLink& link : links.templates)
    link.subject.elsewhere = excludes(link.subject.datacenters, datacenter);
  return links;
}

bool has_global_secret(const auth::Token& token) { return !token.local && token.accessor != auth::kAnonymousToken; }

bool has_records(const auth::Change& change) {
  const auth::Tables& put = change.put;
  return !put.users.empty() || !put.roles.empty() || !put.policies.empty() || !put.tokens.empty() ||
         !change.removed_roles.empty() || !change.removed_policies.empty() || !change.removed_tokens.empty();
}

// Adds the records of `earlier` that `later` does not replace.
template <class Record>
void add_earlier(std::vector<Record>& later, const std::vector<Record>& earlier, std::string Record::* key) {
  for (const Record& record : earlier) {
    if (std::ranges::count(later, record.*key, key) == 0) later.push_back(record);
  }
}

// Removes as many matching tokens as fit into a step. Returns true if the change removes any token.
template <class Predicate>
bool remove_tokens_if(const std::vector<auth::Token>& tokens, auth::Change& change, Predicate is_removed) {
  for (const auth::Token& token : tokens) {
    if (change.removed_tokens.size() == kRecordsInReplicaStep) break;
    if (is_removed(token)) change.removed_tokens.push_back(token.accessor);
  }
  return !change.removed_tokens.empty();
}

// Fills one change with the records that differ between `own` and `primary`. Requires that `own` needs no role moves.
class TableStep {
 public:
  TableStep(const auth::Tables& own, const auth::Tables& primary, std::string_view datacenter, auth::Change& change)
      : own_(own), primary_(primary), datacenter_(datacenter), change_(change) {}

  // Returns false if differences are left, other than new tokens. Policies are added first and removed last, because a
  // token that lacks a policy with a deny rule would have too many rights between two steps.
  bool plan() {
    put_policies();
    put_roles();
    put_tokens();
    remove_policies();
    return !is_full_;
  }

 private:
  // Counts a record, unless the step is full.
  bool reserve_room(size_t bytes = 0) {
    is_full_ = records_ >= kRecordsInReplicaStep || bytes_ >= kBytesInReplicaStep;
    if (is_full_) return false;
    ++records_;
    bytes_ += bytes;
    return true;
  }

  // Replaces the primary's revisions in `wanted` by revisions of this cluster. Returns false if the record then equals
  // `present`, and so needs no write.
  template <class Record>
  bool set_revisions(Record& wanted, const Record* present) const {
    wanted.created = present != nullptr ? present->created : change_.next_revision();
    wanted.modified = present != nullptr ? present->modified : 0;
    if (present != nullptr && wanted == *present) return false;
    wanted.modified = change_.next_revision();
    return true;
  }

  void put_policies() {
    for (auth::Policy policy : primary_.policies) {
      policy.elsewhere = excludes(policy.datacenters, datacenter_);
      const bool differs = set_revisions(policy, own_.policy(policy.id));
      // An estimate: the record holds the compiled rules beside their source text.
      const size_t bytes = 3 * policy.source.size() + policy.description.size();
      if (differs && reserve_room(bytes)) change_.put.policies.push_back(std::move(policy));
    }
  }

  // A role keeps the grants that etcd's API has given it here.
  void put_roles() {
    for (const auth::Role& theirs : primary_.roles) {
      const auth::Role* const present = own_.role(theirs.name);
      // is_copied() means that a role has links. A role without links belongs to etcd's API, and is not replicated. But
      // a copy whose original has lost all links is still updated, and gets a dummy link that marks it as a copy.
      if (!is_copied(theirs) && (present == nullptr || !is_copied(*present))) continue;
      auth::Role role =
          present != nullptr ? *present : auth::Role{.name = theirs.name, .created = change_.next_revision()};
      auth::Links links = localized(theirs.links, datacenter_);
      if (!is_copied(theirs)) links.policies.emplace_back(kCopiedRoleMark);
      if (role.id == theirs.id && role.description == theirs.description && role.links == links) continue;
      role.id = theirs.id;
      role.description = theirs.description;
      role.links = std::move(links);
      role.modified = change_.next_revision();
      if (reserve_room(auth::encode(auth::Tables{.roles = {role}}).size()))
        change_.put.roles.push_back(std::move(role));
    }
  }

  // A change creates at most one token, because the revision of the creation identifies the token as an owner of
  // leases.
  void put_tokens() {
    bool has_new_token = false;
    for (const auth::Token& theirs : primary_.tokens) {
      const auth::Token* const present = own_.token(theirs.accessor);
      if (present != nullptr && present->local) continue;
      if (present == nullptr && has_new_token) continue;
      auth::Token token = theirs;
      token.links = localized(std::move(token.links), datacenter_);
      if (!own_.settings.enabled && has_global_secret(token)) token.secret = auth::hashed_secret(token.secret);
      if (!set_revisions(token, present) || !reserve_room(auth::encode(auth::Tables{.tokens = {token}}).size()))
        continue;
      has_new_token |= present == nullptr;
      change_.put.tokens.push_back(std::move(token));
    }
  }

  void remove_policies() {
    for (const auth::Policy& policy : own_.policies) {
      if (primary_.policy(policy.id) == nullptr && reserve_room()) change_.removed_policies.push_back(policy.id);
    }
  }

  const auth::Tables& own_;
  const auth::Tables& primary_;
  const std::string_view datacenter_;
  auth::Change& change_;
  size_t records_ = 0;
  size_t bytes_ = 0;
  bool is_full_ = false;  // a record has found no room
};

// Empty if the primary datacenter has no authority.
std::string trust_domain_in(const wire::TextMap& primary) {
  const auto roots = primary.find(std::string(mesh::kRootsKey));
  return roots == primary.end() ? "" : wire::JsonDocument(roots->second).root()["trust_domain"].text();
}

std::string command_to_accept(const wire::TextMap& primary) {
  return fmt::format("witan put {} {}", kPrimaryKey, shell_word(trust_domain_in(primary)));
}

// Describes the records that a copy would delete or replace.
wire::Texts own_records(const View& view, const auth::Tables& own, const auth::Tables& primary_tables,
                        const wire::TextMap& primary_keys) {
  wire::Texts records;
  for (const auto& [key, version] : view.keys_in(prefix_range(mesh::kConfigEntries))) {
    const auto theirs = primary_keys.find(std::string(key.view()));
    if (theirs != primary_keys.end() && theirs->second == version->value.view()) continue;
    records.push_back(fmt::format("config entry {}", key.view().substr(mesh::kConfigEntries.size())));
  }
  for (const auth::Policy& policy : own.policies) {
    if (primary_tables.policy(policy.id) == nullptr) records.push_back("policy " + policy.name);
  }
  for (const auth::Role& role : own.roles) {
    const bool is_shared = std::ranges::count(primary_tables.roles, role.id, &auth::Role::id) > 0;
    if (is_copied(role) && !is_shared) records.push_back("role " + role.name);
  }
  for (const auth::Token& token : own.tokens) {
    if (has_global_secret(token) && primary_tables.token(token.accessor) == nullptr)
      records.push_back("token " + token.accessor);
  }
  return records;
}

}  // namespace

Result<> check_first_copy(const View& view, const auth::Tables& own, const auth::Tables& primary_tables,
                          const wire::TextMap& primary_keys) {
  // The receipt is written before the first step of a copy, and kPrimaryKey only after the tables.
  if (view.find(kPrimaryKey) || view.find(kReceiptKey)) return {};
  const wire::Texts records = own_records(view, own, primary_tables, primary_keys);
  if (records.empty()) return {};
  return fail(
      Code::Refused,
      fmt::format("the copy would delete {} records of this datacenter, such as the {:.80}. To keep them, restart "
                  "without --primary-datacenter. To replace them, run `{}` here",
                  records.size(), records.front(), command_to_accept(primary_keys)));
}

Result<> check_lineage(const View& view, const wire::TextMap& primary) {
  const store::VersionRef known = view.find(kPrimaryKey);
  if (!known || known->value.view().empty() || known->value.view() == trust_domain_in(primary)) return {};
  return fail(Code::Refused,
              fmt::format("it has another trust domain than before, so it has lost its data or is another "
                          "cluster: restore it, or make this datacenter the primary one. To replace the "
                          "copy anyway, run `{}` here",
                          command_to_accept(primary)));
}

auth::Tables shared_tables(const auth::Tables& tables) {
  auth::Tables shared{.revision = tables.revision, .policies = tables.policies};
  for (const auth::Role& role : tables.roles) shared.roles.emplace_back(role).grants.clear();
  std::ranges::copy_if(tables.tokens, std::back_inserter(shared.tokens),
                       [](const auth::Token& one) { return !one.local; });
  return shared;
}

// Deleted tokens come first, so that no other difference delays a revocation. Role moves come next. The remaining
// differences join the moves if all of them fit into the step.
bool plan_table_step(const auth::Tables& own, const auth::Tables& primary, std::string_view datacenter,
                     auth::Change& change) {
  // A token that was created again with its old accessor must not inherit the leases of the deleted token.
  const auto is_deleted = [&](const auth::Token& token) {
    const auth::Token* const original = primary.token(token.accessor);
    return !token.local && (original == nullptr || original->created_at_ms != token.created_at_ms);
  };
  if (remove_tokens_if(own.tokens, change, is_deleted)) return true;

  auth::Change moves = plan_role_moves(own, primary);
  if (!has_records(moves)) {
    TableStep(own, primary, datacenter, change).plan();
    return has_records(change);
  }
  const size_t bytes = auth::encode(moves).size();
  if (bytes > kBytesOfRoleMoves) {
    // Shrinks the moves by deleting the global tokens that they would update. Later steps copy these tokens again.
    if (remove_tokens_if(moves.put.tokens, change, has_global_secret)) return true;
  }
  const auth::Tables moved = auth::apply_change(own, moves);
  const bool rest_fits = TableStep(moved, primary, datacenter, change).plan();
  if (!rest_fits || bytes > kBytesInReplicaStep) {
    change = std::move(moves);
    return true;
  }
  // Merges the moves into `change`. A record of `change` wins, because the record was planned on top of the moves.
  change.removed_roles = std::move(moves.removed_roles);
  change.put.users = std::move(moves.put.users);
  add_earlier(change.put.roles, moves.put.roles, &auth::Role::name);
  add_earlier(change.put.tokens, moves.put.tokens, &auth::Token::accessor);
  return true;
}

bool plan_hashing_step(const auth::Tables& own, auth::Change& change) {
  if (own.settings.enabled) return false;
  size_t bytes = 0;
  for (const auth::Token& token : own.tokens) {
    if (!has_global_secret(token)) continue;
    std::string hashed = auth::hashed_secret(token.secret);
    if (hashed == token.secret) continue;
    change.put.tokens.emplace_back(token).secret = std::move(hashed);
    bytes += auth::encode(auth::Tables{.tokens = {token}}).size();
    if (bytes >= kBytesInReplicaStep) break;
  }
  return has_records(change);
}

bool plan_revocation_step(const auth::Tables& own, auth::Change& change) {
  return remove_tokens_if(own.tokens, change, has_global_secret);
}

bool is_shared_key(std::string_view key) { return key == mesh::kRootsKey || key.starts_with(mesh::kConfigEntries); }

// Records the primary's trust domain once, writes the keys that differ, and deletes the keys that the primary lacks.
bool plan_key_step(Draft& draft, const wire::TextMap& primary) {
  const View& view = draft.view();
  size_t records = 0;
  size_t bytes = 0;
  const std::string domain = trust_domain_in(primary);
  if (const store::VersionRef known = view.find(kPrimaryKey);
      !known || (known->value.view().empty() && !domain.empty())) {
    draft.put(kPrimaryKey, domain);
    ++records;
  }
  for (const auto& [key, value] : primary) {
    const store::VersionRef present = view.find(key);
    if (!is_shared_key(key) || (present && present->value.view() == value)) continue;
    draft.put(key, value);
    bytes += value.size();
    ++records;
    if (records == kRecordsInReplicaStep || bytes >= kBytesInReplicaStep) return true;
  }
  for (const auto& [key, version] : view.keys_in(prefix_range(kMesh))) {
    if (!is_shared_key(key) || primary.contains(std::string(key.view()))) continue;
    draft.erase(key);
    ++records;
    if (records == kRecordsInReplicaStep) break;
  }
  return records > 0;
}

}  // namespace witan::api::consul
