// Reads the files that users name: settings, keys, certificates and the input of commands. The functions block. An
// error contains only the cause, and the caller adds the name of the file.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "foundation/base/result.h"
#include "foundation/base/text_input.h"

namespace witan::os {

using witan::normalize_text;

inline constexpr size_t kMaxTextFileMiB = 16;

// Reads a file or a pipe to its end. Errors: Io; Exhausted above `max_mib` MiB.
Result<std::string> read_to_end(int descriptor, size_t max_mib = kMaxTextFileMiB);
Result<std::string> read_whole_file(const std::string& path, size_t max_mib = kMaxTextFileMiB);

// For passwords: removes the end of the last line with text, and the blank lines after it. Spaces in that line stay.
std::string_view without_last_line_ends(std::string_view text);

// read_whole_file(), then normalize_text().
Result<std::string> read_text_file(const std::string& path);

}  // namespace witan::os
