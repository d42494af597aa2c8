// The meanings of the exit codes of each command, for its help, its man page and docs/reference/command-line.md.
#pragma once

#include <string_view>
#include <vector>

#include "program/main/help_page.h"

namespace witan::server {

// `command` has the words after `witan`, such as "task submit". Without words, returns the codes that all commands
// have.
std::vector<HelpPage::Row> exit_codes_of(std::string_view command);

}  // namespace witan::server
