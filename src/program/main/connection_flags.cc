#include "program/main/connection_flags.h"

#include <algorithm>
#include <map>
#include <string>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "foundation/os/files/private_file.h"
#include "program/settings/config.h"

namespace witan::server {
namespace {

struct ConnectionFlag {
  const char* name;
  const char* value;
  const char* help;
};
// The names are those of etcdctl.
constexpr ConnectionFlag kConnectionFlags[] = {
    {"context", "NAME|FILE", "addresses and credentials (default: the selected context, unless endpoints are named)"},
    {"endpoints", "ADDRESSES", "etcd API addresses of some members, separated by commas (default 127.0.0.1:2379)"},
    {"timeout", "DURATION", "longest time for a request (default 5s)"},
    {"cacert", "FILE", "the authorities that sign the certificates of the servers (TLS)"},
    {"cert", "FILE", "the certificate of this client (TLS)"},
    {"key", "FILE", "the private key of --cert"},
    {"user", "NAME:PASSWORD", "the user of a cluster with passwords; only NAME with WITAN_PASSWORD"},
    {"token", "TOKEN", "in place of --user: a token of `witan auth login` or of Consul"},
    {"token-file", "FILE", "a file that contains the value of --token"},
};

using ConnectionValues = std::map<std::string, std::string>;

// A flag overrides a variable. So --context overrides all variables, and --token overrides WITAN_USER.
ConnectionValues with_variables(const ConnectionValues& flags, const os::Contexts::Variables& variables) {
  ConnectionValues values = flags;
  if (flags.contains("context")) return values;
  for (const ConnectionFlag& flag : kConnectionFlags) {
    const std::string name = flag.name;
    const std::string text = variables(config::environment_name(name)).value_or("");
    const bool has_token_flag = flags.contains("token") || flags.contains("token-file");
    const bool is_overridden = name == "context" || (has_token_flag && (name == "user" || name.starts_with("token")));
    if (!text.empty() && !is_overridden) values.emplace(name, text);
  }
  return values;
}

// The credentials of a selected context must not reach the endpoints of another cluster.
Result<cli::Connection> connection_before_flags(const ConnectionValues& values, const os::Contexts& contexts) {
  if (values.contains("context")) return cli::connection_of(TRY(contexts.read(values.at("context"))));
  if (values.contains("endpoints")) return cli::Connection();
  const std::string selected = TRY(contexts.selected());
  if (selected.empty()) return cli::Connection();
  return cli::connection_of(TRY(contexts.read(selected)));
}

}  // namespace

void ConnectionFlags::declare(CLI::App& command, Timeout timeout) {
  for (const ConnectionFlag& flag : kConnectionFlags) {
    const std::string name = flag.name;
    const auto store = [this, name](const std::string& text) { given_[name] = text; };
    const std::string help = name == "timeout" && timeout == Timeout::OnlyFlag
                                 ? "longest wait for the answers of a member (default 2s)"
                                 : fmt::format("{} [{}]", flag.help, config::environment_name(name));
    command.add_option_function<std::string>("--" + name, store, help)->type_name(flag.value);
  }
}

Result<cli::Connection> ConnectionFlags::read(const os::Contexts::Variables& variables) const {
  ConnectionValues values = with_variables(given_, variables);
  cli::Connection connection = TRY(connection_before_flags(values, os::Contexts(variables)));
  ClientOptions& options = connection.options;
  if (values.contains("token-file") && !values.contains("token"))
    values["token"] = TRY(os::read_secret_file(values["token-file"]));
  if (values.contains("endpoints")) connection.endpoints = values["endpoints"];
  if (values.contains("cacert")) options.cacert = values["cacert"];
  if (values.contains("timeout")) {
    const config::Parsed<Duration> timeout = config::parse_duration(values["timeout"]);
    if (!timeout || *timeout < milliseconds(1)) {
      return fail(Code::Invalid, fmt::format("{}{}: {}", given_.contains("timeout") ? "--timeout " : "WITAN_TIMEOUT=",
                                             values["timeout"], timeout ? "too short" : timeout.error()));
    }
    options.timeout = *timeout;
  }
  // One credential replaces all credentials of the context, so that a command never has more rights than its user
  // means.
  if (values.contains("cert") || values.contains("key") || values.contains("user") || values.contains("token")) {
    connection.replace_credentials({.cert = values["cert"], .key = values["key"], .user = values["user"]},
                                   values["token"]);
  }
  const std::string password = variables("WITAN_PASSWORD").value_or("");
  if (!options.user.empty() && !options.user.contains(':') && !password.empty()) options.user += ':' + password;
  if (std::ranges::any_of(connection.token, [](char c) { return c <= ' ' || c > '~'; })) {
    return fail(Code::Invalid, "the token of --token or WITAN_TOKEN has a space or a special character");
  }
  return connection;
}

}  // namespace witan::server
