#include "program/cli/client_command.h"

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "client/library/access.h"
#include "client/library/context_options.h"
#include "client/library/engine.h"
#include "foundation/base/printable.h"
#include "foundation/base/text.h"
#include "program/cli/actions.h"
#include "program/cli/connection_advice.h"
#include "program/cli/terminal.h"
#include "witan/troubles.h"

namespace witan::cli {
namespace {

std::string how_to_connect(const Connection& connection) {
  if (connection.context) return advice_for_silence(connection);
  const std::string question = fmt::format(
      "\nIs a server for etcd clients running at {}? --endpoints names other members", connection.endpoints);
  return question +
         (connection.uses_tls() ? ", and --cacert, --cert and --key the files with certificates."
                                : " (https://HOST:PORT with TLS), and `witan status` shows their state.") +
         advice_for_silence(connection);
}

constexpr const char* kHowToLogIn = "\n--user NAME:PASSWORD names a user of the cluster.";

std::string advice_for(const Connection& connection, const Error& error) {
  const client::ErrorKind kind = client::error_kind(error);
  std::string refusal = advice_for_refusal(connection, error);
  if (kind == client::ErrorKind::PermissionDenied) {
    if (error.message.ends_with("has newer credentials")) return "\nGet current credentials from `witan grant`.";
    if (connection.context) return "\nAn administrator adds rights with `witan grant`.";
    const std::string_view log_in = connection.options.user.empty() ? kHowToLogIn : "";
    return fmt::format(
        "{}{}\n`witan auth check` explains the rights of a user, and `witan auth role grant` adds rights.", refusal,
        log_in);
  }
  if (!refusal.empty()) return refusal;
  if (client::is_prefix_quota(kind) || kind == client::ErrorKind::WritesHeld) return {};
  switch (error.code) {
    case Code::Unavailable:
      return how_to_connect(connection) + "\nMembers also cannot answer while most of the cluster is down.";
    case Code::Timeout:
    case Code::Unknown: return "\nThe change may have been made or not: read the key before you repeat the command.";
    case Code::Exhausted:
      return "\nThe servers limit each request (--max-request-bytes) and all data (--memory-quota)."
             " `witan status` shows sizes, quotas and alarms.";
    default: return {};
  }
}

// Prints the failures that the client retries in the background. The command itself prints an error of its flags.
Watch print_troubles(const Client& client, const Connection& connection) {
  if (library::Access::engine(client)->refusal()) return {};
  return watch_troubles(client, [connection](const Error& error) {
    if (error.kind == Error::Kind::Handler) return;  // a worker prints its own line for each attempt
    if (error.code == Code::NotFound) return print_error("witan: " + error.message);  // the notice of a guard
    const std::string text =
        fmt::format("witan: requests keep failing: {}{}\n", printable(error.message), advice_for(connection, error));
    std::fputs(text.c_str(), stderr);
  });
}

std::string with_https(const std::string& addresses) {
  std::string out;
  for (const std::string& one : std::vector<std::string>(absl::StrSplit(addresses, ',', absl::SkipEmpty()))) {
    out += fmt::format("{}{}{}", out.empty() ? "" : ",", one.contains("://") ? "" : "https://", trimmed(one));
  }
  return out;
}

}  // namespace

int fail_with(const ClientCommand& command, std::string_view task, const Error& error) {
  const std::string text =
      fmt::format("witan: cannot {}: {}{}\n", task, printable(error.message), advice_for(command.connection, error));
  std::fputs(text.c_str(), stderr);
  return kError;
}

int fail_reading(const ClientCommand& command, std::string_view task, Error error) {
  if (error.code == Code::Timeout || error.code == Code::Unknown) error.code = Code::Unavailable;
  return fail_with(command, task, error);
}

int fail_with_storage(const ClientCommand& command, std::string_view task, const Error& error) {
  return error.message.contains("s3://") ? fail_without_advice(task, error) : fail_reading(command, task, error);
}

Result<> find_server(const Client& client) {
  TRY(client.transaction().commit());
  return {};
}

int fail_without_advice(std::string_view task, const Error& error) {
  print_error(fmt::format("witan: cannot {}: {}", task, error.message));
  return kError;
}

int fail_usage(std::string_view text) {
  print_error(fmt::format("witan: {}", text));
  return kUsage;
}

int fail_program(const Error& error) {
  print_error("witan: " + error.message);
  return error.code == Code::NotFound ? kUnknownProgram : kNotExecutable;
}

int print_now(std::string_view text) {
  print_output(text);
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return kDone;
  if (errno == EPIPE) return kError;  // The reader has all that it wants.
  std::fprintf(stderr, "witan: cannot write to standard output: %s\n", std::strerror(errno));
  return kError;
}

void Connection::replace_credentials(const ClientOptions& from, const std::string& new_token) {
  if (context && !options.cert.empty()) {
    endpoints = with_https(endpoints);
    context->text.fields["consul"] = with_https(context->text.get("consul"));
  }
  options.cert = from.cert;
  options.key = from.key;
  options.user = from.user;
  token = new_token;
  follows_context = false;
}

Result<Connection> connection_of(const os::Context& context) {
  ClientOptions options = TRY(library::options_of(context));
  return Connection{context.text.get("endpoints"), std::move(options), context.text.get("token"), context, true};
}

void complete_credentials(client::Api& api, const Connection& connection) {
  if (connection.context && connection.follows_context) return library::follow_context(api, *connection.context);
  if (!connection.token.empty() && connection.options.user.empty()) api.set_token(connection.token);
}

Client connect(const Connection& connection) {
  Client client(connection.endpoints, connection.options);
  library::Access::engine(client)->post([connection](client::Api& api) { complete_credentials(api, connection); });
  return client;
}

int run(const ClientCommand& command) {
  const Client client = connect(command.connection);
  if (command.keep_trying) keep_trying(client);
  const Watch troubles = print_troubles(client, command.connection);
  return std::visit([&](const auto& action) { return act(client, command, action); }, command.action);
}

}  // namespace witan::cli
