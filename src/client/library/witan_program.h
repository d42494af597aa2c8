// Starts the program `witan` for a testing::Server.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

namespace witan::library {

// The value of WITAN_BIN, or else "witan".
std::string witan_program();

// Starts the program, which is killed when the calling thread ends. Its output is appended to the file `log`. It gets
// `variables` in place of the environment of this process, if they are given. A missing program exits with 127.
pid_t start_witan(std::vector<std::string> arguments, const std::string& log,
                  std::optional<std::vector<std::string>> variables = {});

// Returns the last lines of a log, for an error text.
std::string end_of_file(const std::string& path);

}  // namespace witan::library
