// replace_file(): replaces the content of a file, so that readers and crashes see either the old or the new content.
#pragma once

#include <sys/types.h>

#include <string>
#include <string_view>

#include "base/result.h"

namespace witan::library {

// Writes a hidden file in the same directory, syncs it, and renames it. Follows a symbolic link to an existing file.
// An existing file keeps its permissions and, if this process may set it, its owner. A new file gets `mode`, less the
// umask. Blocks. Error: Io, with the path.
Result<> replace_file(const std::string& path, std::string_view bytes, mode_t mode);

// Returns the error that replace_file() would have because of the directory or the kind of the file.
Result<> check_replaceable(const std::string& path);

}  // namespace witan::library
