// The actions of a ClientCommand. Each function returns the exit code. Errors and advice go to standard error.
#pragma once

#include <string_view>

#include "foundation/base/result.h"
#include "program/cli/client_command.h"
#include "witan/client.h"

namespace witan::cli {

int act(const Client& client, const ClientCommand& command, const Get& options);
int act(const Client& client, const ClientCommand& command, const Put& options);
int act(const Client& client, const ClientCommand& command, const Delete& options);
int act(const Client& client, const ClientCommand& command, const WatchKeys& options);
int act(const Client& client, const ClientCommand& command, const Observe& options);
int act(const Client& client, const ClientCommand& command, const Hold& options);
int act(const Client& client, const ClientCommand& command, const RunSubcommand& subcommand);

// Prints "witan: cannot <task>: <error>", with the endpoints and the next step if no server answered. Returns kError.
int fail_with(const ClientCommand& command, std::string_view task, const Error& error);
// The same for tasks that change nothing, so that their repetition does no harm.
int fail_reading(const ClientCommand& command, std::string_view task, Error error);

// The same for tasks that also use an object storage, whose errors name their URL and get no advice.
int fail_with_storage(const ClientCommand& command, std::string_view task, const Error& error);

// The first two again, for tasks on a thing that the user has named: they return kMissing if the thing does not exist.
inline int fail_with_named(const ClientCommand& command, std::string_view task, const Error& error) {
  const int exit_code = fail_with(command, task, error);
  return error.code == Code::NotFound ? kMissing : exit_code;
}
inline int fail_reading_named(const ClientCommand& command, std::string_view task, const Error& error) {
  const int exit_code = fail_reading(command, task, error);
  return error.code == Code::NotFound ? kMissing : exit_code;
}

// As fail_with(), but without advice, for errors that the servers have not caused.
int fail_without_advice(std::string_view task, const Error& error);

// Prints "witan: <text>", and returns kUsage.
int fail_usage(std::string_view text);

// Prints an error of os::run_job(), and returns the exit code of a shell for that error.
int fail_program(const Error& error);

Client connect(const Connection& connection);

// Returns the error if no server answers. Called before a watch, which would wait for a server without a message.
Result<> find_server(const Client& client);

// Writes to standard output at once. Returns kDone, or prints the reason and returns kError.
int print_now(std::string_view text);

}  // namespace witan::cli
