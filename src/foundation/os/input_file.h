// Reads the files that users name: settings, keys, certificates and the input of commands. The functions block. An
// error contains only the cause, and the caller adds the name of the file.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::os {

inline constexpr size_t kMaxTextFileMiB = 16;

// Reads a file or a pipe to its end. Errors: Io; Exhausted above `max_mib` MiB.
Result<std::string> read_to_end(int descriptor, size_t max_mib = kMaxTextFileMiB);
Result<std::string> read_whole_file(const std::string& path, size_t max_mib = kMaxTextFileMiB);

// Removes the differences between editors: CR LF and CR become LF, and a byte order mark at the start of a line is
// dropped. Other bytes stay, because Java's files may be in Latin-1. Error: Invalid, with the line, for UTF-16, UTF-32
// and NUL bytes.
Result<std::string> normalize_text(std::string_view bytes);

// For passwords: removes the end of the last line with text, and the blank lines after it. Spaces in that line stay.
std::string_view without_last_line_ends(std::string_view text);

// read_whole_file(), then normalize_text().
Result<std::string> read_text_file(const std::string& path);

}  // namespace witan::os
