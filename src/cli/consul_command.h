// run_consul_command(): the commands of the program `consul`, except `agent`.
#pragma once

#include <span>
#include <string>

namespace witan::cli {

// `words` follow the name of the program. Returns the exit code. Output and exit codes are those of Consul, because
// scripts read them.
int run_consul_command(std::span<const std::string> words);

}  // namespace witan::cli
