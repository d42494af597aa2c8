// ClientCommands: the arguments of the commands that use a running cluster, such as get, lock and services.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"
#include "program/cli/client_command.h"
#include "program/main/connection_flags.h"

namespace witan::server {

// Explains the mistake if a program follows the other arguments of `witan lock` or `witan elect` without --. Otherwise
// returns an empty text. `command` may be any parsed command.
std::string misplaced_program(const CLI::App& command);

class ClientCommands {
 public:
  // Adds the commands to `app`, which then refers to this object. Returns the commands. `app` can then parse only
  // `arguments`, because other commands may lack their flags.
  std::vector<const CLI::App*> declare(CLI::App& app, const std::vector<std::string>& arguments);

  // Removes the program of a command such as `witan lock` from the arguments, because CLI11 would interpret its flags.
  // Called before the arguments are parsed.
  void take_program(std::vector<std::string>& arguments);

  // Converts the parsed arguments of `command`. Errors: Invalid, with a line about the wrong argument.
  Result<cli::ClientCommand> read(const CLI::App& command, const os::Contexts::Variables& variables) const;

 private:
  CLI::App* add(CLI::App& app, std::string name, std::string description, std::string_view examples);
  // False for a family that works only on files.
  bool connects(const std::string& family) const;
  CLI::App* add_holder(CLI::App& app, std::string name, std::string description, std::string_view examples);
  Result<cli::Hold> read_hold(const CLI::App& command) const;
  CLI::App* add_summary(CLI::App& app, const cli::CommandFamily& family) const;
  CLI::App* add_family(CLI::App& app, const cli::CommandFamily& family);
  const cli::Subcommand* find_subcommand(std::string_view family, std::string_view name) const;
  Result<cli::RunSubcommand> read_subcommand(const CLI::App& family) const;

  const std::vector<cli::CommandFamily> families_ = cli::command_families();
  ConnectionFlags connection_;
  std::string key_;
  std::string value_;
  bool json_ = false;
  bool keep_trying_ = false;
  bool prefix_ = false;
  bool keys_only_ = false;
  std::string at_;
  int64_t limit_ = 0;
  cli::BackupFlags backup_;
  int64_t from_ = 0;
  std::string ttl_ = "10s";
  std::string wait_;
  bool observe_ = false;
  // The first word for misplaced_program(). CLI11 would split [a,[b]] for a vector, with unlimited recursion.
  std::string misplaced_program_;
  std::optional<std::vector<std::string>> program_{};  // none: there is no --
};

}  // namespace witan::server
