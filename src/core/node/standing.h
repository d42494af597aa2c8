// Standing: the one verdict on the marks of a data directory, for the start, for a recovery and for a backup.
#pragma once

#include <cstdint>
#include <string>

#include "core/node/identity.h"

namespace witan::node {

// If a directory has several marks, the first one in this order counts.
enum class Standing : uint8_t {
  Interrupted,  // a recovery has not finished (data_directory.h)
  Removed,
  RolledBack,  // core M8
  Copy,        // core M19
  Replaced,    // core M20
  Usable,
};

Standing standing_of(const Identity& identity, bool has_unfinished_change = false);

// One sentence about the mark, without advice. Requires a mark that `identity` has, or Standing::Interrupted.
std::string describe(Standing standing, const Identity& identity, const std::string& directory);

// The warning for an operator who takes the data of such a directory. Empty for Standing::Usable.
std::string warning_about_data(Standing standing, const Identity& identity, const std::string& directory);

}  // namespace witan::node
