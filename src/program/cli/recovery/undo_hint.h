// The line after `witan delete` and `witan undo` with the command that takes their change back.
#pragma once

#include <string>

#include "program/cli/client_command.h"

namespace witan::cli {

struct UndoHint {
  std::string prefix;
  bool is_single = false;
  Revision to = 0;
};

// The command names the cluster of `connection`, but has no credentials other than those of a context.
std::string line_of(const UndoHint& hint, const Connection& connection);

}  // namespace witan::cli
