#include "api/consul/acl/policy_repair.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "api/consul/acl/gate.h"
#include "api/consul/acl/rules.h"

namespace witan::api::consul {
namespace {

constexpr Duration kRepairPause = seconds(1);

// Orders the rights on a resource without names: 0 is none, 1 is read, and 2 is write.
int rank_of_rights(const std::vector<auth::Rule>& rules, auth::Resource resource) {
  int rank = 0;
  for (const auth::Rule& rule : rules) {
    if (rule.resource != resource || rule.name == auth::kMeshName) continue;
    if (rule.level == auth::Rule::Level::Deny) return 0;
    rank = std::max(rank, rule.level == auth::Rule::Level::Write ? 2 : 1);
  }
  return rank;
}

}  // namespace

std::vector<auth::Rule> repaired_rules(const auth::Policy& policy) {
  std::vector<auth::Rule> rules = policy.rules;
  for (const auth::Resource resource : {auth::Resource::Acl, auth::Resource::Operator}) {
    const int stored = rank_of_rights(rules, resource);
    if (stored == 0) continue;
    const Result<std::vector<auth::Rule>> written = parse_rules(policy.source);
    if (!written || rank_of_rights(*written, resource) >= stored) continue;
    const auto has_resource = [resource](const auth::Rule& rule) { return rule.resource == resource; };
    std::erase_if(rules, has_resource);
    std::ranges::copy_if(*written, std::back_inserter(rules), has_resource);
  }
  return rules;
}

PolicyRepair::PolicyRepair(Context& context) : context_(context), pause_(context.loop) { context.live.add(*this); }

std::vector<auth::Policy> PolicyRepair::corrections(const auth::Tables& tables) const {
  std::vector<auth::Policy> corrected;
  for (const auth::Policy& policy : tables.policies) {
    if (policy.modified <= checked_) continue;
    std::vector<auth::Rule> rules = repaired_rules(policy);
    if (rules != policy.rules) corrected.emplace_back(policy).rules = std::move(rules);
  }
  return corrected;
}

void PolicyRepair::check() {
  if (busy_) return;
  AccessControl& access = context_.gate.access();
  if (corrections(access.judge().tables()).empty()) {
    checked_ = access.judge().tables().revision;
    return;
  }
  busy_ = true;
  const auto plan = [this](const auth::Tables& tables, auth::Change& change) {
    change.put.policies = corrections(tables);
    for (auth::Policy& policy : change.put.policies) {
      policy.modified = change.next_revision();
      context_.log.warn("the policy {} loses rights: only its last line for acl or operator counts", policy.name);
    }
    return Result<>();
  };
  // The next check repeats a change that has failed.
  access.changes().run(std::string(auth::kMemberSubject), plan, guard_.wrap([this](const Result<>& /*changed*/) {
    pause_.start(kRepairPause, [this] {
      busy_ = false;
      check();
    });
  }));
}

}  // namespace witan::api::consul
