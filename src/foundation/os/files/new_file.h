// Writes the files that commands make for users. The functions block.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::os {

enum class FileReaders : uint8_t { Owner, All };

// Creates and syncs a file that must not exist. No file remains after a failed write.
// Errors, with the path: Exists; Io.
Result<> write_new_file(const std::string& path, std::string_view contents, FileReaders readers);

}  // namespace witan::os
