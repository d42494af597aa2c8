// Turns the bytes of a file that people write into text. An error names the line, and the caller adds the file.
#pragma once

#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace witan {

// Removes the differences between editors: CR LF and CR become LF, and a byte order mark at the start of a line is
// dropped. Error: Invalid, for bytes that are not UTF-8, and for NUL bytes.
Result<std::string> normalize_text(std::string_view bytes);

// The same for formats that need not be UTF-8, such as Java's properties and PEM. Only UTF-16, UTF-32 and NUL bytes are
// errors.
Result<std::string> normalize_lines(std::string_view bytes);

// For the errors of a protocol that takes only plain UTF-8: names the first flaw of the encoding. Empty: none.
std::string encoding_problem(std::string_view bytes);

}  // namespace witan
