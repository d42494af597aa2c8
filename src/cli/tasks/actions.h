// The subcommands of `witan task`. Each function returns the exit code.
#pragma once

#include <string_view>

#include "cli/client_command.h"
#include "cli/subcommand.h"
#include "witan/tasks.h"

namespace witan::cli {

int submit_task(const Client& client, const ClientCommand& command, const Arguments& arguments);
int cancel_task(const Client& client, const ClientCommand& command, const Arguments& arguments);
int retry_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments);
int schedule_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments);
int list_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments);
int wait_for_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments);
int work_on_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments);

// As fail_with(), but returns kMissing for a task or schedule that does not exist.
int fail_with_task(const ClientCommand& command, std::string_view task, const Error& error);

}  // namespace witan::cli
