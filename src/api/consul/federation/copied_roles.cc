#include "api/consul/federation/copied_roles.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/crc32c.h"
#include "foundation/base/planted.h"
#include "services/discovery/rows.h"

namespace witan::api::consul {
namespace {

// Matches each copied role with its original by id, and records in successors_ what becomes of its name. Then rewrites
// the names in the *holders*, the users and tokens that have these roles.
class RoleMoves {
 public:
  RoleMoves(const auth::Tables& own, const auth::Tables& primary)
      : own_(own), primary_(primary), change_(auth::Change::of(own)) {}

  auth::Change plan() {
    std::map<std::string_view, const auth::Role*> originals;  // by id
    for (const auth::Role& role : primary_.roles) {
      originals.emplace(role.id, &role);
      // Earlier releases left the name of a deleted role in local tokens and users.
      if (is_copied(role) && own_.role(role.name) == nullptr && !is_built_in(role)) successors_[role.name] = "";
    }
    for (const auth::Role& role : own_.roles) {
      if (!is_copied(role)) continue;
      const auto original = originals.find(role.id);
      if (original == originals.end()) {
        follow_deletion(role);
      } else if (original->second->name != role.name) {
        follow_rename(role, original->second->name);
      }
    }
    if (!successors_.empty() && !planted(Bug::RoleLinkedByName)) {
      relink_holders(own_.users, change_.put.users);
      relink_holders(own_.tokens, change_.put.tokens);
    }
    return std::move(change_);
  }

 private:
  // The name of such a role has a meaning of its own.
  static bool is_built_in(const auth::Role& role) {
    return role.name == auth::kRoot || role.name == auth::kAnonymousRole;
  }

  // A built-in role may stay and only lose its links: root always, and the anonymous role if it has permissions of etcd
  // and the primary datacenter does not use its name. Callers without credentials would lose a renamed role.
  void follow_deletion(const auth::Role& role) {
    const auth::Role* const successor = primary_.role(role.name);
    const bool keeps_name =
        role.name == auth::kRoot || (is_built_in(role) && !role.grants.empty() && successor == nullptr);
    if (!keeps_name) return release_name(role);
    auth::Role& kept = change_.put.roles.emplace_back(role);
    kept.links = {};
    kept.modified = change_.next_revision();
  }

  void follow_rename(const auth::Role& role, const std::string& name) {
    const auth::Role* const occupant = own_.role(name);
    if (occupant != nullptr && !is_copied(*occupant)) release_name(*occupant);
    successors_.try_emplace(name, "");
    move_role(role, name);
  }

  // Frees the name of a role: deletes the role, or renames it to NAME-local-N if it has permissions of etcd.
  void release_name(auth::Role role) {
    if (role.grants.empty()) {
      change_.removed_roles.push_back(role.name);
      successors_[role.name] = "";
      return;
    }
    std::string name;
    for (size_t number = 1; name.empty() || own_.role(name) != nullptr || primary_.role(name) != nullptr; ++number) {
      name = fmt::format("{}-local-{}", role.name, number);
    }
    // A restore of the primary datacenter can bring the old id back.
    role.id = discovery::uuid_text(crc32c(name), change_.next_revision());
    role.links = {};
    move_role(std::move(role), name);
  }

  void move_role(auth::Role role, const std::string& name) {
    change_.removed_roles.push_back(role.name);
    successors_[role.name] = name;
    role.name = name;
    role.modified = change_.next_revision();
    change_.put.roles.push_back(std::move(role));
  }

  // Replaces all names at once, because two roles may have swapped their names.
  template <class Record>
  void relink_holders(const std::vector<Record>& records, std::vector<Record>& changed) const {
    const auto has_moved = [this](const std::string& name) { return successors_.contains(name); };
    for (const Record& record : records) {
      if (std::ranges::none_of(record.roles, has_moved)) continue;
      std::vector<std::string>& roles = changed.emplace_back(record).roles;
      for (std::string& name : roles) {
        if (has_moved(name)) name = successors_.at(name);
      }
      std::erase(roles, "");
      std::ranges::sort(roles);
    }
  }

  const auth::Tables& own_;
  const auth::Tables& primary_;
  auth::Change change_;
  std::map<std::string, std::string> successors_;  // old name -> new name; empty: the holders lose the role
};

}  // namespace

auth::Change plan_role_moves(const auth::Tables& own, const auth::Tables& primary) {
  return RoleMoves(own, primary).plan();
}

}  // namespace witan::api::consul
