// Output that contains stored names and values. A terminal receives escapes instead of control characters.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include "foundation/base/result.h"

namespace witan::cli {

// Returns printable(name) if standard output is a terminal, and `name` otherwise.
std::string shown(std::string_view name);

// Writes to the buffer of standard output: printable_lines(text) for a terminal, and `text` otherwise.
void print_output(std::string_view text);

// Writes printable(line) and a line feed to standard error.
void print_error(std::string_view line);

// Returns the width of the terminal, also if standard output goes into a pager. Returns 0 without a terminal.
size_t terminal_columns();

// Asks the user to type yes. Scripts use --yes instead. Error: Refused.
Result<> confirm();

}  // namespace witan::cli
