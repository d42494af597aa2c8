// ClusterFacts: the facts outside the keys of a recipe that are needed to judge its progress.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "core/store/quota_limits.h"
#include "foundation/base/time.h"

namespace witan::inventory {

struct ClusterFacts {
  // Notes the prefix if its quota has no room for a small task.
  void add_quota(const store::PrefixQuota& quota);
  bool is_full_for(std::string_view recipe) const;

  WallTime now{};  // of the member, before the first key is read
  bool has_space_alarm = false;
  std::vector<std::string> full_prefixes{};
};

}  // namespace witan::inventory
