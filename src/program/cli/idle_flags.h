// Warnings for *idle* flags, which a command accepts but ignores beside its other flags. Such a command still runs,
// because scripts pass the same flags to many calls.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace witan::cli {

// The lists are separated by spaces. A name in capitals is a positional argument.
struct IdleFlags {
  enum class When : uint8_t {
    With,     // one of `others` is given
    Without,  // none of `others` is given
  };
  std::string_view command;  // "task list", "consul kv get"; empty: every command
  std::string_view flags;
  When when = When::With;
  std::string_view others;
};

std::span<const IdleFlags> idle_flags();

// Returns a line for each idle flag. `is_given` must be false for a switch that is off, and for an unknown name.
std::vector<std::string> idle_flag_warnings(std::string_view command,
                                            const std::function<bool(std::string_view)>& is_given);

}  // namespace witan::cli
