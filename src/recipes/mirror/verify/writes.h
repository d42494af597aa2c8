// check_writes(): checks two prefixes that applications write, and that mirrors copy in either direction without
// --overwrite. The rule:
//
//   kept  a mirror replaces or deletes the value of an application only if that value is set aside, or was copied to
//         the other prefix before
#pragma once

#include <array>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "simulation/verify/truth.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

// Requires that the applications write each value only once.
struct WriteHistory {
  std::array<std::string, 2> sides;      // the prefixes
  std::string conflicts;                 // the record of a key begins with this prefix and the key
  std::set<int64_t> mirror_revisions{};  // all others are the applications'
};

std::vector<Violation> check_writes(const Truth& truth, const WriteHistory& history);

}  // namespace witan::verify
