// Origin: the facts about a founding from a cluster file. They are in the cluster's token, which every member stores.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/node/founding/server_report.h"

namespace witan::node::founding {

struct Origin {
  std::string file_id;
  uint32_t access_revision = 0;  // of the tables of access control at the founding; 0: no change was needed
};

// The ids of the founders and of the cluster are computed from the token, and so depend on the founders' directories.
std::string token_of(const Origin& origin, const std::vector<Founder>& founders);
// The same for the restore of an adopted cluster, which has no Origin.
std::string adopted_token_of(std::string_view file_id, const std::vector<Founder>& founders);
// Nullopt if the cluster was not founded from a cluster file.
std::optional<Origin> origin_of(std::string_view token);

}  // namespace witan::node::founding
