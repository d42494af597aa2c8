// ConnectionFlags: the only place where flags, variables and contexts become the connection of a command.
// docs/operate/contexts.md states the rules.
#pragma once

#include <map>
#include <string>

#include "foundation/os/files/contexts.h"
#include "program/cli/client_command.h"

namespace CLI {
class App;
}

namespace witan::server {

class ConnectionFlags {
 public:
  // OnlyFlag is for `witan status`, which waits for each silent member, and so ignores the timeouts of other commands.
  enum class Timeout : bool { OnlyFlag, With };

  // `command` then refers to this object. Several commands may share it, because only one is parsed.
  void declare(CLI::App& command, Timeout timeout = Timeout::With);
  // Errors name the flag, the variable or the context that is wrong.
  Result<cli::Connection> read(const os::Contexts::Variables& variables) const;
  bool has_timeout() const { return given_.contains("timeout"); }

 private:
  std::map<std::string, std::string> given_;  // by the name of the flag, without dashes
};

}  // namespace witan::server
