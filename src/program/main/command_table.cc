#include "program/main/command_table.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "foundation/base/printable.h"
#include "program/cli/keep_trying.h"

namespace witan::server {
namespace {

Invocation read_client_command(const Parsed& parsed) {
  Result<cli::ClientCommand> command = client_command_of(parsed);
  if (!command) return usage_error(command.error().message);
  command->action = cli::RunSubcommand{.run = parsed.row.declared.run, .arguments = parsed.arguments};
  return {.client = *std::move(command)};
}

Family family_of(const cli::CommandFamily& family) {
  const CommandRow::Flags flags = family.connects ? CommandRow::Flags::Connection : CommandRow::Flags::Json;
  Family made{.name = family.name, .rows = {}, .summary = family.summary};
  for (const cli::Subcommand& each : family.subcommands) made.rows.push_back({each, read_client_command, flags});
  return made;
}

// The flags of Consul and etcd have another syntax. So read_command_line() passes such a command on before the parser
// runs, and its row is only for the help.
Family foreign_command(std::string_view name, std::string_view summary) {
  const auto refuse = [](const Parsed& parsed) {
    return usage_error(parsed.command.get_name() + " must be the first argument");
  };
  return {name, {{{.summary = summary}, refuse}}};
}

void add_group(std::vector<Family>& table, std::string_view title, std::initializer_list<Family> families) {
  for (const Family& family : families) table.emplace_back(family).group = title;
}

}  // namespace

const CommandRow* Family::find(std::string_view row_name) const {
  const auto found = std::ranges::find(rows, row_name, [](const CommandRow& row) { return row.declared.name; });
  return found == rows.end() ? nullptr : &*found;
}

std::vector<Family> command_table() {
  std::vector<Family> table;
  add_group(
      table, "Run a cluster",
      {family_of(cli::init_command()), serve_command(), status_command(), family_of(cli::member_commands()),
       family_of(cli::cluster_commands()), family_of(cli::quota_commands()), agent_command(),
       foreign_command("proxy", "Carry the TCP connections of a service over mutual TLS, as `consul connect proxy`."),
       key_command(), cert_commands()});
  add_group(table, "Access",
            {family_of(cli::context_commands()), family_of(cli::grant_command()), family_of(cli::auth_commands())});
  add_group(table, "Keys and locks",
            {get_command(), put_command(), delete_command(), watch_command(), lock_command(), elect_command(),
             family_of(cli::session_commands())});
  add_group(table, "Applications",
            {family_of(cli::list_commands()), family_of(cli::services_command()), family_of(cli::register_command()),
             family_of(cli::config_commands()), family_of(cli::task_commands()), family_of(cli::group_commands()),
             family_of(cli::placement_commands())});
  add_group(table, "Backups",
            {family_of(cli::backup_command()), family_of(cli::archive_command()), family_of(cli::history_command()),
             family_of(cli::undo_command()), restore_command(), recover_command(), family_of(cli::mirror_command())});
  add_group(
      table, "Move from etcd, ZooKeeper or Consul",
      {foreign_command("check", "List what Witan refuses or ignores in the settings of etcd, ZooKeeper or Consul."),
       import_commands(), family_of(cli::export_commands()),
       foreign_command("etcd", "Run a server with the flags, variables or YAML file of etcd."), zookeeper_command(),
       word_command(),
       foreign_command("consul",
                       "Run a command of Consul: agent, validate, kv, catalog, services, lock, members and more.")});
  add_group(table, "About Witan", {help_command(), version_command(), completion_commands()});
  return table;
}

Invocation usage_error(std::string_view what) {
  std::string line(what);
  std::ranges::replace(line, '\n', ' ');
  while (line.ends_with(' ')) line.pop_back();
  return {.text = fmt::format("witan: {}\n", printable(line)), .exit_code = cli::kUsage};
}

Result<cli::ClientCommand> client_command_of(const Parsed& parsed) {
  cli::ClientCommand command{.json = parsed.command.count("--json") > 0,
                             .keep_trying = parsed.arguments.has(cli::kKeepTrying.name)};
  if (parsed.row.flags == CommandRow::Flags::Connection) {
    command.connection = TRY(parsed.connection.read(parsed.sources.environment));
  }
  return command;
}

}  // namespace witan::server
