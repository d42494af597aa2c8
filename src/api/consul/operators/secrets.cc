#include "api/consul/operators/secrets.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>
#include <utility>
#include <vector>
#include "api/consul/acl/records.h"
#include "services/mesh/roots.h"

namespace witan::api::consul {

namespace {

constexpr std::string_view kSecretOfSnapshots = "witan consul snapshot";
constexpr size_t kAccessStepBytes = 128 << 10;

Result<std::string> resealed(std::string_view value, const mesh::Secrets& from, const mesh::Secrets& to) {
  mesh::Signer signer = TRY(mesh::decode_signer(value));
  const std::string key = TRY(signer.unseal(from));
  signer.seal(key, to);
  return encode(signer);
}

// Each function adds the records that differ, until the step is full.
class AccessStep {
 public:
  AccessStep(const auth::Tables& own, const auth::Tables& saved, auth::Change& change)
      : own_(own), saved_(saved), change_(change) {}

  bool plan() {
    put_policies();
    put_roles();
    put_login_records();
    put_tokens();
    if (bytes_ == 0) remove_others();
    if (saved_.settings.bootstrapped_at != 0 && own_.settings.bootstrapped_at == 0 && bytes_ == 0) {
      change_.put.settings.bootstrapped_at = change_.next_revision();
      return true;
    }
    return bytes_ > 0;
  }

 private:
  bool is_full() const { return bytes_ >= kAccessStepBytes; }

  // Adds `record` to the `list` of the change, with the revisions of this cluster.
  template <class Record>
  void put(std::vector<Record> auth::Tables::* list, Record record, const Record* present) {
    record.created = present != nullptr ? present->created : change_.next_revision();
    record.modified = change_.next_revision();
    auth::Tables alone;
    (alone.*list).push_back(record);
    bytes_ += auth::encode(alone).size();
    (change_.put.*list).push_back(std::move(record));
  }

  template <class Record>
  static bool differs(Record record, const Record* present) {
    if (present == nullptr) return true;
    record.created = present->created;
    record.modified = present->modified;
    return record != *present;
  }

  void put_policies() {
    for (const auth::Policy& policy : saved_.policies) {
      const auth::Policy* const present = own_.policy(policy.id);
      if (!is_full() && differs(policy, present)) put(&auth::Tables::policies, policy, present);
    }
  }

  // A role keeps the permissions that etcd's API has given it here.
  void put_roles() {
    for (auth::Role role : saved_.roles) {
      const auth::Role* const present = own_.role(role.name);
      if (present != nullptr) role.grants = present->grants;
      const bool is_equal = present != nullptr && present->id == role.id && present->description == role.description &&
                            present->links == role.links;
      if (!is_full() && !is_equal) put(&auth::Tables::roles, std::move(role), present);
    }
  }

  void put_login_records() {
    for (const auth::LoginRecord& method : saved_.methods) {
      const auth::LoginRecord* const present = own_.method(method.id);
      if (!is_full() && differs(method, present)) put(&auth::Tables::methods, method, present);
    }
    for (const auth::LoginRecord& rule : saved_.bindings) {
      const auth::LoginRecord* const present = own_.binding(rule.id);
      if (!is_full() && differs(rule, present)) put(&auth::Tables::bindings, rule, present);
    }
  }

  // A change creates at most one token (auth::User). Two tokens never have the same secret.
  void put_tokens() {
    for (const auth::Token& token : saved_.tokens) {
      const auth::Token* const present = own_.token(token.accessor);
      if (is_full() || !differs(token, present)) continue;
      put(&auth::Tables::tokens, token, present);
      const auto twin = std::ranges::find(own_.tokens, token.secret, &auth::Token::secret);
      if (twin != own_.tokens.end() && twin->accessor != token.accessor)
        change_.removed_tokens.push_back(twin->accessor);
      if (present == nullptr) return;
    }
  }

  void remove(std::vector<std::string>& list, const std::string& name) {
    if (is_full()) return;
    list.push_back(name);
    bytes_ += name.size() + 1;
  }

  // Policies go last, because a rule may deny. A role that etcd's API uses only loses its policies.
  void remove_others() {
    for (const auth::LoginRecord& method : own_.methods) {
      if (saved_.method(method.id) == nullptr) remove(change_.removed_methods, method.id);
    }
    for (const auth::LoginRecord& rule : own_.bindings) {
      if (saved_.binding(rule.id) == nullptr) remove(change_.removed_bindings, rule.id);
    }
    for (const auth::Token& token : own_.tokens) {
      if (saved_.token(token.accessor) == nullptr) remove(change_.removed_tokens, token.accessor);
    }
    for (const auth::Role& role : own_.roles) {
      if (saved_.role(role.name) != nullptr || is_full()) continue;
      if (!is_used_by_etcd(own_, role)) {
        remove(change_.removed_roles, role.name);
      } else if (role.links != auth::Links()) {
        put(&auth::Tables::roles, {role.name, role.id, role.description, role.grants}, &role);
      }
    }
    for (const auth::Policy& policy : own_.policies) {
      if (saved_.policy(policy.id) == nullptr) remove(change_.removed_policies, policy.id);
    }
  }

  const auth::Tables& own_;
  const auth::Tables& saved_;
  auth::Change& change_;
  size_t bytes_ = 0;
};

}  // namespace

bool is_valid_secret(const ArchiveRecord& record) {
  if (!record.key.empty() || record.bytes() > auth::kMaxTablesBytes + 16) return false;
  if (record.kind == ArchiveRecord::Kind::Authority) {
    return mesh::decode_roots(record.value).has_value() && mesh::decode_signer(record.attributes).has_value();
  }
  const std::optional<auth::Tables> tables = auth::decode_tables(record.value);
  if (!tables || !record.attributes.empty()) return false;
  // Tokens with one secret would replace each other for ever.
  std::set<std::string_view> secrets;
  for (const auth::Token& token : tables->tokens) secrets.insert(token.secret);
  return secrets.size() == tables->tokens.size();
}

Result<std::string> signer_for_snapshot(std::string_view stored, const mesh::Secrets& secrets) {
  return resealed(stored, secrets, {kSecretOfSnapshots, secrets.of_operator});
}

Result<std::string> signer_from_snapshot(std::string_view saved, const mesh::Secrets& secrets) {
  return resealed(saved, {kSecretOfSnapshots, secrets.of_operator}, secrets);
}

Blob access_for_snapshot(const auth::Tables& tables) {
  if (tables.tokens.empty() && tables.policies.empty() && tables.methods.empty()) return {};
  const auth::Tables saved{.revision = tables.revision,
                           .settings = {.bootstrapped_at = tables.settings.bootstrapped_at},
                           .roles = tables.roles,
                           .policies = tables.policies,
                           .tokens = tables.tokens,
                           .methods = tables.methods,
                           .bindings = tables.bindings};
  return auth::encode(saved);
}

bool plan_access_step(const auth::Tables& own, const auth::Tables& saved, auth::Change& change) {
  return AccessStep(own, saved, change).plan();
}

}  // namespace witan::api::consul
