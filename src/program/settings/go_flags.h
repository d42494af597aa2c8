// GoFlags: a command line with the rules of Go's package flag: -name=value, -name value, and the same with two dashes.
// The first word that is not a flag ends the flags.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/result.h"
#include "program/settings/refusals.h"

namespace witan::config {

struct GoFlags {
  std::vector<std::pair<std::string, std::string>> given;  // in order; a switch has the value "true" or "false"
  std::vector<std::string> arguments;
  bool help = false;

  // `known` lists the flags, separated by spaces: "recurse flags=N". A flag without '=' is a switch, and a value named
  // N is a whole number. Error: Invalid.
  static Result<GoFlags> parse(std::span<const std::string> words, std::string_view known,
                               const Refusals& refusals = {});
  // Formats such a list for a help text.
  static std::string describe(std::string_view known);

  std::vector<std::string> all(std::string_view name) const;
  // These three return the last value of the flag.
  std::string text(std::string_view name, std::string_view fallback = {}) const;
  uint64_t number(std::string_view name, uint64_t fallback = 0) const;
  bool is_on(std::string_view name) const { return text(name) == "true"; }
};

// Splits at spaces.
std::vector<std::string_view> words_in(std::string_view text);

}  // namespace witan::config
