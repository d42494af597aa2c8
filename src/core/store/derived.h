// Rebuilds derived state (owners, directories, quotas, sizes, digest) after the rows of a state were loaded.
#pragma once

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "core/store/directory.h"
#include "core/store/state.h"
#include "core/store/znode_table.h"
#include "foundation/base/blob.h"

namespace witan::store {

// Rows that cannot be derived from the keys. derive() adds them after the keys are loaded.
struct ReadRows {
  std::vector<std::pair<Blob, Directory>> directories;
  std::vector<std::pair<Blob, ZnodeRow>> znodes;
};

// Rebuilds the keys of leases, directories with their present children, quotas, sizes and the digest. Requires that
// keys, leases and the hidden table are loaded. Returns an error text if rows contradict each other; the state is
// unusable then.
std::optional<std::string_view> derive(State& state, ReadRows rows);

}  // namespace witan::store
