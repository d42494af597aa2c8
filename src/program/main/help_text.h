// Lays out a HelpPage for a terminal.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "program/main/help_page.h"

namespace witan::server {

// Returns the width for the help: the variable COLUMNS, or the width of the terminal, or 80. The result is at least 40
// and at most 120, because longer lines are hard to read.
size_t help_columns(const std::optional<std::string>& columns_variable);

// No line is wider than `columns`, unless it has a word or a quoted text of a command that cannot be split.
std::string help_text(const HelpPage& page, size_t columns);

}  // namespace witan::server
