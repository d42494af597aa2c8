#include "program/cli/connection_advice.h"

#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/connection/error_kind.h"
#include "foundation/base/printable.h"
#include "foundation/env/tls_rejection.h"
#include "foundation/http/consul_error.h"

namespace witan::cli {
namespace {

// Requires that the command uses no context. Empty if the user has none.
std::string unused_contexts(const ConnectionWords& words) {
  const os::Contexts contexts = os::Contexts::of_process();
  // The advice has a condition, because a context's password must not be sent to another cluster.
  if (const std::string selected = printable(contexts.selected().value_or("")); !selected.empty()) {
    return fmt::format("\nWith {0}, the context {1} is ignored. For a member of that cluster, add {2} {1}.",
                       words.address, selected, words.context);
  }
  const std::vector<std::string> names = contexts.names();
  if (names.empty()) return {};
  return '\n' + printable(fmt::format("No context is selected: add {} {}.", words.context, fmt::join(names, " or ")));
}

std::string context_to_use(const ConnectionWords& words) {
  if (std::string unused = unused_contexts(words); !unused.empty()) return unused;
  return fmt::format(
      "\nUse {}. On a member, `witan cluster context CLUSTER_FILE` creates a context; `witan grant` "
      "writes one for an application.",
      words.context);
}

std::string advice_for_tls(const Connection& connection, const ConnectionWords& words) {
  if (!connection.context) {
    return fmt::format("{}\nWithout a context, {} name the files with certificates.", context_to_use(words),
                       words.certificates);
  }
  const os::Context& context = *connection.context;
  const std::string name = printable(context.name);
  const ClientOptions& used = connection.options;
  if (used.cacert != context.path || (!used.cert.empty() && used.cert != context.path)) {
    return fmt::format("\nCheck the files of {}, which replace the certificates inside the context {}.",
                       words.certificates, name);
  }
  const bool is_stored = os::Contexts::of_process().path_of(context.name).has_value();
  const std::string of_operator = "context CLUSTER_FILE" + (is_stored ? " --name " + name : "");
  const bool is_operator = !context.text.keys.empty();  // a granted context has no private key
  const std::string update = is_operator ? of_operator : fmt::format("trust CLUSTER_FILE {} --force", name);
  return fmt::format(
      "\nThe context {} may be damaged, or belong to another cluster. After a rotation of the CA, "
      "`witan cluster {}` updates it.",
      name, update);
}

std::string advice_for_missing_user(const Connection& connection, const ConnectionWords& words) {
  const std::string cause =
      connection.context
          ? fmt::format(
                "\nThe context {} has given no user that the cluster knows; `witan grant` writes a new context.",
                printable(connection.context->name))
          : context_to_use(words);
  return fmt::format("{}\n{} names a user of the cluster.", cause, words.user);
}

// Empty without a context, because the error then says enough.
std::string advice_for_unknown_credentials(const Connection& connection) {
  if (!connection.context) return {};
  const os::Context& context = *connection.context;
  if (connection.options.user != context.login() || connection.token != context.text.get("token")) {
    return fmt::format("\nA flag or a variable has replaced the credentials of the context {}.",
                       printable(context.name));
  }
  if (connection.options.user.empty() && connection.token.empty()) return {};
  return fmt::format(
      "\nThe credentials of the context {} may be damaged, renewed or revoked, or belong to another "
      "cluster. Get the current file, or a new one from `witan grant NAME --renew`.",
      printable(context.name));
}

}  // namespace

std::string advice_for_refusal(const Connection& connection, const Error& error, const ConnectionWords& words) {
  using enum client::ErrorKind;
  const unsigned status = http::consul_status(error);
  if (connection.context && env::is_tls_rejection(error.message) && error.message.contains("hostname mismatch"))
    return "\nIf the seeds of the cluster have changed, start the members with the old name in --cert-hosts.";
  const client::ErrorKind kind = client::error_kind(error);
  if (env::is_tls_rejection(error.message) || kind == NeedsTls) return advice_for_tls(connection, words);
  if (kind == NoCredentials) return advice_for_missing_user(connection, words);
  // A longer text is about a requested token or policy, and not about the caller's token.
  const bool is_unknown_to_consul = error.message.ends_with("403 (ACL not found)");
  if (kind == AuthenticationFailed || kind == InvalidToken || is_unknown_to_consul) {
    return advice_for_unknown_credentials(connection) +
           (kind == InvalidToken ? "\n`witan auth login` prints a new token." : "");
  }
  const bool is_anonymous = !connection.context && connection.token.empty() && connection.options.user.empty();
  return is_anonymous && (status == 403 || kind == PermissionDenied) ? unused_contexts(words) : "";
}

std::string advice_for_silence(const Connection& connection, const ConnectionWords& words) {
  if (!connection.context) return unused_contexts(words);
  return '\n' + printable(fmt::format("The context {} names {}. `witan context list` shows the other contexts.",
                                      connection.context->name, connection.context->text.get("endpoints")));
}

void print_advice(std::string_view advice) {
  if (!advice.empty()) std::fputs(fmt::format("{}\n", advice.substr(1)).c_str(), stderr);
}

}  // namespace witan::cli
