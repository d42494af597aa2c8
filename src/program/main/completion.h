// completion_script(): lets a shell complete the commands and flags of a program.
#pragma once

#include <string>
#include <string_view>

namespace CLI {
class App;
}

namespace witan::server {

inline constexpr std::string_view kShells[] = {"bash", "zsh", "fish"};

// Returns a script for one of kShells. All commands and flags come from `app`, which is named "witan".
std::string completion_script(const CLI::App& app, std::string_view shell);

}  // namespace witan::server
