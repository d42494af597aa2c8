// read_agent_config(): converts the flags and files of `consul agent` to the Config of a member or a client agent.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "foundation/base/result.h"
#include "program/settings/config.h"
#include "program/settings/go_flags.h"
#include "program/settings/sources.h"

namespace witan::config {

struct AgentConfig {
  Config member;         // with -dev, data_dir is empty
  std::string pid_file;  // empty: none
};

// The flags of `consul agent` that have an effect, for GoFlags::describe().
std::string agent_flags();
// Also accepts the flags without effect.
Result<GoFlags> parse_agent_flags(std::span<const std::string> words, const Refusals& refusals = {});

// Later sources override earlier ones: files in the order of the flags, other flags, -hcl, WITAN_ variables. The result
// has passed check(), and its warnings name the settings without effect.
//
// Errors: Invalid or Io, with the next step; Unavailable if a template finds no address.
Result<AgentConfig> read_agent_config(const GoFlags& flags, const ConfigSources& sources);
// The same for a process that starts. If a template finds no address, the result has only the values that the process
// needs while it waits for Config::own_address.
Result<AgentConfig> read_config_of_starting_agent(const GoFlags& flags, const ConfigSources& sources);

// Checks the files of `flags` as read_agent_config() does, and returns the warnings.
Result<std::vector<std::string>> validate_agent_files(const GoFlags& flags, const ConfigSources& sources);

}  // namespace witan::config
