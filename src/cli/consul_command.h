// run_consul_command(): the commands of the program `consul`, except `agent`.
#pragma once

#include <span>
#include <string>

#include "base/result.h"

namespace witan::cli {

// Reads a configuration file in HCL or JSON. Returns {"services":[...]}, with the services in the form of the HTTP API.
using HclReader = Result<std::string> (*)(const std::string& path);

// `words` follow the name of the program. Returns the exit code. Output and exit codes are those of Consul, because
// scripts read them.
int run_consul_command(std::span<const std::string> words, HclReader read_services);

}  // namespace witan::cli
