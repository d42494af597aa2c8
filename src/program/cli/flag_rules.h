// FlagRule: a rule between the arguments of one command. An *idle* flag is accepted but ignored beside the other flags.
// Such a command gets a warning and still runs, because scripts pass the same flags to many calls.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"

namespace witan::cli {

// The lists are separated by spaces. A name in capitals is a positional argument.
struct FlagRule {
  enum class Kind : uint8_t {
    IdleWith,     // each of `flags` is idle if one of `others` is given
    IdleWithout,  // the same if none of `others` is given
    Needs,        // each of `flags` is refused unless one of `others` is given
    // As Needs, but the flag is only idle if the other one is a switch that is off, so that a script with
    // `--prefix=$VALUE --limit 3` runs with both values.
    NeedsSwitch,
    Excludes,   // each of `flags` is refused beside each of `others`
    AtMostOne,  // these three count the given `flags`
    AtLeastOne,
    ExactlyOne,
  };
  std::string_view flags;
  Kind kind = Kind::IdleWith;
  std::string_view others{};
  std::string_view refusal{};  // replaces the usual sentence; the kinds that count require it
};

inline constexpr std::string_view kFlagsOfConnection =
    "--context --endpoints --timeout --cacert --cert --key --user --token --token-file";

enum class Mention : uint8_t { None, Off, Given };  // Off: a switch with the value false

// Returns a line for each idle flag. Error: Invalid, for the first broken rule.
Result<std::vector<std::string>> check_flag_rules(std::span<const FlagRule> rules,
                                                  const std::function<Mention(std::string_view)>& mention_of);

}  // namespace witan::cli
