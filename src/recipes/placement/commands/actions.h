// The subcommands of `witan placement`. Each function returns the exit code.
#pragma once

#include "program/cli/client_command.h"
#include "program/cli/subcommand.h"

namespace witan::cli {

inline constexpr ExitMeaning kNoSuchPlacement{"4", "the placement or the participant does not exist"};

int create_placement(const Client& client, const ClientCommand& command, const Arguments& arguments);
int ensure_placement(const Client& client, const ClientCommand& command, const Arguments& arguments);
int set_placement(const Client& client, const ClientCommand& command, const Arguments& arguments);
int delete_placement(const Client& client, const ClientCommand& command, const Arguments& arguments);
int show_placement(const Client& client, const ClientCommand& command, const Arguments& arguments);
int show_placement_plan(const Client& client, const ClientCommand& command, const Arguments& arguments);
int drain_participant(const Client& client, const ClientCommand& command, const Arguments& arguments);
int enable_participant(const Client& client, const ClientCommand& command, const Arguments& arguments);
int reset_replicas(const Client& client, const ClientCommand& command, const Arguments& arguments);
int join_placement(const Client& client, const ClientCommand& command, const Arguments& arguments);
int control_placement(const Client& client, const ClientCommand& command, const Arguments& arguments);
int list_holders(const Client& client, const ClientCommand& command, const Arguments& arguments);
int admit_holder(const Client& client, const ClientCommand& command, const Arguments& arguments);
int remove_holder(const Client& client, const ClientCommand& command, const Arguments& arguments);

// These subcommands have their arguments in their own files.
Subcommand placement_confirm_holders_command();
Subcommand placement_versions_command();
Subcommand placement_weights_command();

}  // namespace witan::cli
