// read_member_files(): the state in the data directory of a member, for a backup or an export.
#pragma once

#include <string>
#include <vector>

#include "core/node/survivor.h"
#include "foundation/base/result.h"
#include "program/cli/cluster/progress.h"

namespace witan::cli {

// `directory` may also be the directory that the settings of another dialect name. Both functions change no file.
bool is_member_running(const std::string& directory);
// Appends to `warnings`, unless the result certainly has all acknowledged writes. Errors: those of node::copy_state().
Result<node::StateCopy> read_member_files(const std::string& directory, Progress& progress,
                                          std::vector<std::string>& warnings);

}  // namespace witan::cli
