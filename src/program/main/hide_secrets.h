// hide_secrets(): removes tokens and passwords from the command line that other users see in the list of processes.
#pragma once

#include <span>

namespace witan::server {

// Overwrites the secrets in the arguments of main() with asterisks, so the caller must have copied the arguments. The
// words after "--" stay, because they are the arguments of another program, which shows them anyway.
void hide_secrets(std::span<char*> arguments);

}  // namespace witan::server
