#include "simulation/verify/access.h"

#include <algorithm>
#include <array>
#include <cstddef>

#include <fmt/format.h>

#include "simulation/verify/kv.h"

namespace witan::verify {
namespace {

bool has_password(const AccessTables& tables, const AccessUse& use) {
  const auto user = tables.users.find(use.user);
  return user != tables.users.end() && user->second.password == use.password;
}

// A gap between grants begins at the beginning of the range or at the end of a grant.
bool grants_cover(const std::vector<AccessTables::Grant>& grants, const AccessUse& use) {
  const auto is_gap = [&](const std::string& key) {
    const auto has_key = [&](const AccessTables::Grant& grant) { return in_range(key, grant.begin, grant.end); };
    return in_range(key, use.begin, use.end) && std::ranges::none_of(grants, has_key);
  };
  return !is_gap(use.begin) && std::ranges::none_of(grants, [&](const AccessTables::Grant& grant) {
    return is_gap(grant.end.empty() ? grant.begin + '\0' : grant.end);
  });
}

bool roles_allow(const AccessTables& tables, const std::vector<std::string>& roles, const AccessUse& use) {
  std::vector<AccessTables::Grant> grants;
  for (const std::string& name : roles) {
    if (name == "root") return true;
    const auto role = tables.roles.find(name);
    if (role == tables.roles.end()) continue;
    for (const AccessTables::Grant& grant : role->second) {
      if (use.write ? grant.write : grant.read) grants.push_back(grant);
    }
  }
  return grants_cover(grants, use);
}

// A member that lags accepts a login that is newer than its tables, so only a password that has ended is invalid.
bool tables_allow(const AccessTables& tables, const AccessUse& use, bool password_ended) {
  if (use.kind == AccessUse::Kind::Login) return has_password(tables, use);
  if (!tables.enabled) return true;
  if (use.user.empty()) return roles_allow(tables, {"anonymous"}, use);
  const auto user = tables.users.find(use.user);
  return user != tables.users.end() && !password_ended && roles_allow(tables, user->second.roles, use);
}

// True if a member can have judged `use` by `tables`. `next` is null for the last tables.
bool can_have_judged(const AccessTables& tables, const AccessTables* next, const AccessUse& use) {
  if (tables.when > use.returned || (next != nullptr && next->when < use.invoked)) return false;
  const bool lasted = next == nullptr || next->revision >= use.revision;
  switch (use.kind) {
    case AccessUse::Kind::Change: return lasted && tables.revision < use.revision;
    case AccessUse::Kind::Answer: return lasted && tables.revision <= use.revision;
    case AccessUse::Kind::Event: return lasted;
    case AccessUse::Kind::Login: break;
  }
  return true;
}

bool is_justified(std::span<const AccessTables> log, const AccessUse& use) {
  bool password_began = false;
  for (size_t i = 0; i < log.size(); ++i) {
    const bool is_current = has_password(log[i], use);
    password_began = password_began || is_current;
    if (!can_have_judged(log[i], i + 1 < log.size() ? &log[i + 1] : nullptr, use)) continue;
    if (tables_allow(log[i], use, password_began && !is_current)) return true;
  }
  return false;
}

}  // namespace

std::vector<Violation> check_access(std::span<const AccessTables> log, std::span<const AccessUse> uses) {
  constexpr std::array kRules = {"write without right", "answer without right", "event without right",
                                 "login without password"};
  Findings findings;
  for (const AccessUse& use : uses) {
    if (findings.full() || is_justified(log, use)) continue;
    findings.add(kRules[static_cast<size_t>(use.kind)],
                 fmt::format("user {} with password {} could {} from {} to {} at revision {}", printable(use.user),
                             printable(use.password), use.write ? "write" : "read", printable(use.begin),
                             printable(use.end), use.revision));
  }
  return findings.take();
}

}  // namespace witan::verify
