#include "api/consul/federation/replica.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "mesh/config_entries.h"
#include "mesh/roots.h"

namespace witan::api::consul {
namespace {

// A step ends after one of these limits, so that it stays below the limit of a request.
constexpr size_t kRecordsInReplicaStep = 256;
constexpr size_t kBytesInReplicaStep = 128 << 10;

bool excludes(const std::vector<std::string>& datacenters, std::string_view own) {
  return !datacenters.empty() && std::ranges::count(datacenters, own) == 0;
}

auth::Links localized(auth::Links links, std::string_view datacenter) {
  for (auto* const identities : {&links.services, &links.nodes}) {
    for (auth::Identity& one : *identities) one.elsewhere = excludes(one.datacenters, datacenter);
  }
  return links;
}

class TableStep {
 public:
  TableStep(const auth::Tables& own, const auth::Tables& primary, std::string_view datacenter, auth::Change& change)
      : own_(own), primary_(primary), datacenter_(datacenter), change_(change) {}

  bool plan() {
    // A token loses its rights before a rule that denies is removed.
    for (const auto part : {&TableStep::remove_tokens, &TableStep::put_policies, &TableStep::put_roles,
                            &TableStep::put_tokens, &TableStep::remove_roles, &TableStep::remove_policies}) {
      if (records_ == 0) (this->*part)();
    }
    return records_ > 0;
  }

 private:
  // Counts a record, unless the step is full.
  bool has_room(size_t bytes = 0) {
    if (records_ >= kRecordsInReplicaStep || bytes_ >= kBytesInReplicaStep) return false;
    ++records_;
    bytes_ += bytes;
    return true;
  }

  // Revisions are those of this cluster. Returns false if the record is unchanged.
  template <class Record>
  bool adopt(Record& wanted, const Record* present) const {
    wanted.created = present != nullptr ? present->created : change_.next_revision();
    wanted.modified = present != nullptr ? present->modified : 0;
    if (present != nullptr && wanted == *present) return false;
    wanted.modified = change_.next_revision();
    return true;
  }

  void put_policies() {
    for (auth::Policy policy : primary_.policies) {
      policy.elsewhere = excludes(policy.datacenters, datacenter_);
      if (adopt(policy, own_.policy(policy.id)) && has_room(3 * policy.source.size() + policy.description.size())) {
        change_.put.policies.push_back(std::move(policy));
      }
    }
  }

  // A role keeps the grants that etcd's API has given it here.
  void put_roles() {
    for (const auth::Role& theirs : primary_.roles) {
      const auth::Role* const present = own_.role(theirs.name);
      auth::Role role =
          present != nullptr ? *present : auth::Role{.name = theirs.name, .created = change_.next_revision()};
      auth::Links links = localized(theirs.links, datacenter_);
      if (role.id == theirs.id && role.description == theirs.description && role.links == links) continue;
      role.id = theirs.id;
      role.description = theirs.description;
      role.links = std::move(links);
      role.modified = change_.next_revision();
      if (has_room(auth::encode(auth::Tables{.roles = {role}}).size())) change_.put.roles.push_back(std::move(role));
    }
  }

  // A change creates at most one token (auth::User).
  void put_tokens() {
    bool creates = false;
    for (const auth::Token& theirs : primary_.tokens) {
      const auth::Token* const present = own_.token(theirs.accessor);
      if (present != nullptr ? present->local : creates) continue;
      auth::Token token = theirs;
      token.links = localized(std::move(token.links), datacenter_);
      if (!adopt(token, present) || !has_room(auth::encode(auth::Tables{.tokens = {token}}).size())) continue;
      creates |= present == nullptr;
      change_.put.tokens.push_back(std::move(token));
    }
  }

  void remove_tokens() {
    for (const auth::Token& token : own_.tokens) {
      if (!token.local && primary_.token(token.accessor) == nullptr && has_room()) {
        change_.removed_tokens.push_back(token.accessor);
      }
    }
  }

  void remove_roles() {
    for (const auth::Role& role : own_.roles) {
      if (role.links == auth::Links() || primary_.role(role.name) != nullptr || !has_room(64 * role.grants.size()))
        continue;
      if (role.grants.empty() && role.name != auth::kRoot) {
        change_.removed_roles.push_back(role.name);
        continue;
      }
      auth::Role& kept = change_.put.roles.emplace_back(role);
      kept.links = {};
      kept.modified = change_.next_revision();
    }
  }

  void remove_policies() {
    for (const auth::Policy& policy : own_.policies) {
      if (primary_.policy(policy.id) == nullptr && has_room()) change_.removed_policies.push_back(policy.id);
    }
  }

  const auth::Tables& own_;
  const auth::Tables& primary_;
  const std::string_view datacenter_;
  auth::Change& change_;
  size_t records_ = 0;
  size_t bytes_ = 0;
};

// Empty if the primary datacenter has no authority.
std::string trust_domain_in(const wire::TextMap& primary) {
  const auto roots = primary.find(std::string(mesh::kRootsKey));
  return roots == primary.end() ? "" : wire::JsonDocument(roots->second).root()["trust_domain"].text();
}

}  // namespace

Result<> check_lineage(const View& view, const wire::TextMap& primary) {
  const store::VersionRef known = view.find(kPrimaryKey);
  if (!known || known->value.view() == trust_domain_in(primary)) return {};
  return fail(Code::Refused,
              fmt::format("it has another trust domain than before, so it has lost its data or is another "
                          "cluster: restore it, or make this datacenter the primary one. To replace the "
                          "copy anyway, run `witan del {}` here",
                          kPrimaryKey));
}

auth::Tables shared_tables(const auth::Tables& tables) {
  auth::Tables shared{.revision = tables.revision, .policies = tables.policies};
  for (const auth::Role& role : tables.roles) {
    if (role.links != auth::Links()) shared.roles.emplace_back(role).grants.clear();
  }
  std::ranges::copy_if(tables.tokens, std::back_inserter(shared.tokens),
                       [](const auth::Token& one) { return !one.local; });
  return shared;
}

bool plan_table_step(const auth::Tables& own, const auth::Tables& primary, std::string_view datacenter,
                     auth::Change& change) {
  return TableStep(own, primary, datacenter, change).plan();
}

bool is_shared_key(std::string_view key) { return key == mesh::kRootsKey || key.starts_with(mesh::kConfigEntries); }

bool plan_key_step(Draft& draft, const wire::TextMap& primary) {
  const View& view = draft.view();
  size_t records = 0;
  size_t bytes = 0;
  if (const std::string domain = trust_domain_in(primary); !domain.empty() && !view.find(kPrimaryKey)) {
    draft.put(kPrimaryKey, domain);
    ++records;
  }
  for (const auto& [key, value] : primary) {
    const store::VersionRef present = view.find(key);
    if (!is_shared_key(key) || (present && present->value.view() == value)) continue;
    draft.put(key, value);
    bytes += value.size();
    if (++records == kRecordsInReplicaStep || bytes >= kBytesInReplicaStep) return true;
  }
  for (const auto& [key, version] : view.keys_in(prefix_range(kMesh))) {
    if (!is_shared_key(key) || primary.contains(std::string(key.view()))) continue;
    draft.erase(key);
    if (++records == kRecordsInReplicaStep) break;
  }
  return records > 0;
}

}  // namespace witan::api::consul
