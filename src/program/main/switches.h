// The one reader of `--switch=VALUE`, for all commands that CLI11 parses.
//
// CLI11 counts `--yes=false` as given, and cannot tell `--yes=` from `--yes`. So the words are rewritten before CLI11
// sees them, and a command only has to ask whether a switch is there.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "foundation/base/result.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace witan::server {

bool is_switch(const CLI::Option& option);

struct SettledWords {
  std::vector<std::string> words;
  std::set<std::string> switched_off;
};

// Returns `words` without the switches that are off, and without the values of those that are on. The last mention of a
// switch counts. The settings of a server keep their values, because `=false` must override a file or a variable.
// Error: Invalid, for a value that is neither true nor false, and for a flag that would take --dry-run as its value.
Result<SettledWords> settle_switches(CLI::App& app, std::vector<std::string> words);

}  // namespace witan::server
