// The file and the environment of a program that is about to start.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"

namespace witan::os {

// The environment of this process, with `variables` ("NAME=value") in place of those of the same names.
std::vector<std::string> environment_with(std::vector<std::string> variables);

// True for a variable ("NAME=value") from which a server or an agent reads a secret of its own.
bool is_secret_of_server(std::string_view variable);

// Returns the file that runs for `name`; the path contains a slash. A name without a slash is searched in the PATH of
// `environment`. Errors: as start_error().
Result<std::string> find_executable(const std::string& name, const std::vector<std::string>& environment);

// Converts the errno of a failed start. NotFound: there is no such program. Exhausted: the machine lacks descriptors,
// memory or processes. Io: any other cause. The message has only the cause, and the caller adds the program.
Error start_error(int number);
// The same for a file that find_executable() has found. The message also names the usual mistakes in a script.
Error execution_error(int number);

}  // namespace witan::os
