// The subcommands of `witan config`. Each function is a Subcommand::Run.
#pragma once

#include <string_view>
#include <vector>

#include "foundation/wire/json.h"
#include "program/cli/client_command.h"
#include "program/cli/subcommand.h"
#include "witan/config.h"

namespace witan::cli {

int config_push(const Client& client, const ClientCommand& command, const Arguments& arguments);
int config_rollback(const Client& client, const ClientCommand& command, const Arguments& arguments);
int config_follow(const Client& client, const ClientCommand& command, const Arguments& arguments);
int config_status(const Client& client, const ClientCommand& command, const Arguments& arguments);
int config_history(const Client& client, const ClientCommand& command, const Arguments& arguments);
int config_get(const Client& client, const ClientCommand& command, const Arguments& arguments);

// Appends the field "followers".
void write_config_followers(wire::JsonWriter& out, const std::vector<ConfigFollower>& followers);
// Returns the followers in the order of their programs' names.
std::vector<ConfigFollower> config_followers_by_name(std::vector<ConfigFollower> followers);
// Prints the error of a read, and returns the exit code.
int fail_reading_named(const ClientCommand& command, std::string_view task, const Error& error);

}  // namespace witan::cli
