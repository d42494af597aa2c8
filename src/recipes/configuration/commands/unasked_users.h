// A program that may read a configuration, but may not write its report, uses each activated version without being
// asked. Such a program leaves no key in the cluster, so only the rights of its user show the risk.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "program/cli/client_command.h"

namespace witan::cli {

// Returns the users with such rights on the configuration `name`, and prints a warning if there are any. Looks only if
// the command has the context of an administrator, because other callers may not read the rights.
std::vector<std::string> warn_of_unasked_users(const Client& client, const Connection& connection,
                                               std::string_view name);

}  // namespace witan::cli
