// run_consul_command(): the commands of the program `consul`, except `agent`.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"

namespace witan::cli {

// Both read HCL or JSON, and return JSON.
struct HclReader {
  // Returns {"services":[...]}, with the services of a configuration file in the form of the HTTP API.
  Result<std::string> (*services)(const std::string& path);
  // Returns any text as it is written. `source` is its name in errors.
  Result<std::string> (*text)(const std::string& source, std::string_view bytes);
};

// `words` follow the name of the program. Returns the exit code. Output and exit codes are those of Consul, because
// scripts read them.
int run_consul_command(std::span<const std::string> words, HclReader read);

// The commands of run_consul_command(), such as "kv get".
std::vector<std::string_view> consul_command_names();

}  // namespace witan::cli
