#include "services/inventory/cluster_facts.h"

#include <algorithm>

namespace witan::inventory {

void ClusterFacts::add_quota(const store::PrefixQuota& quota) {
  constexpr store::QuotaGrowth kSmallTask{.bytes = 512, .keys = 2, .present = 1024, .written = 1024};
  if (quota.exceeded_by(kSmallTask, store::QuotaRoom::Limit) != store::QuotaResource::None) {
    full_prefixes.push_back(quota.prefix);
  }
}

bool ClusterFacts::is_full_for(std::string_view recipe) const {
  const std::string folder = std::string(recipe) + '/';
  return has_space_alarm || std::ranges::any_of(full_prefixes, [&](const std::string& prefix) {
           return folder.starts_with(prefix) || prefix.starts_with(folder);
         });
}

}  // namespace witan::inventory
