// `witan status`, `key`, `cert`, `zookeeper-word`, `version` and `completion`
#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "program/cli/status.h"
#include "program/main/command_table.h"
#include "program/main/completion.h"
#include "program/server/version.h"
#include "services/status/condition.h"

namespace witan::server {
namespace {

using ToolFlag = cli::Parameter::Kind;

constexpr std::string_view kClusterKeyHelp =
    R"(Copy the file to every member and start each with --cluster-key-file FILE. The file must belong to the user who
runs the member and must not be accessible to others. It may have several keys, one per line: a member uses the first
key that both sides have. To change the key without a stop, `witan key >> FILE`, copy it to all members, restart them
one by one, remove the old line from all copies, and restart them one by one again.
)";

constexpr std::string_view kCertExamples = R"(Examples:
  witan cert authority
      creates certs/ca.pem, its key certs/ca.key, and the empty revocation list certs/ca.crl
  witan cert member n1=10.0.0.1,n1.example.net n2=10.0.0.2 n3=10.0.0.3
      creates certs/n1.pem and certs/n1.key for --cert-file and --peer-cert-file, and likewise for n2 and n3
  witan cert client root alice
      creates certs/root.pem and certs/root.key for the user root, and likewise for alice
  witan cert revoke alice
      adds certs/alice.pem to certs/ca.crl, the file for --client-crl-file and --peer-crl-file

No certificate or key is overwritten. Members need neither ca.key nor the keys of others.
)";

Invocation read_status(const Parsed& parsed) {
  if (parsed.arguments.has("--conditions")) return {.text = health::conditions_json()};
  const Result<cli::Connection> connection = parsed.connection.read(parsed.sources.environment);
  if (!connection) return usage_error(connection.error().message);
  const os::CertificateFiles files{connection->options.cacert, connection->options.cert, connection->options.key};
  if (files.certificate.empty() != files.key.empty())
    return usage_error(files.key.empty() ? "--cert requires --key" : "--key requires --cert");
  ShowStatus out{.endpoints = {},
                 .json = parsed.arguments.has("--json"),
                 .user = connection->options.user,
                 .token = connection->token};
  out.connection = *connection;
  if (parsed.connection.has_timeout()) out.timeout = connection->options.timeout;
  if (!out.user.empty() && !out.user.contains(':')) return usage_error("--user: expected NAME:PASSWORD");
  std::string_view rest = connection->endpoints;
  while (!rest.empty()) {
    const std::string_view item = rest.substr(0, rest.find(','));
    rest.remove_prefix(std::min(item.size() + 1, rest.size()));
    const bool is_https = item.starts_with("https://");
    if (is_https || !files.authorities.empty() || !files.certificate.empty()) {
      out.certificates = files;
    }
    const auto address = cli::parse_client_url(item);
    if (!address) return usage_error(fmt::format("--endpoints {}: {}", connection->endpoints, address.error().message));
    out.endpoints.push_back(*address);
  }
  if (out.endpoints.empty()) return usage_error("--endpoints: at least one address is required");
  return {.status = std::move(out)};
}

template <CertCommand::Action Chosen>
Invocation read_cert(const Parsed& parsed) {
  const cli::Arguments& arguments = parsed.arguments;
  return {.cert = CertCommand{.action = Chosen,
                              .directory = arguments.text("--dir", CertCommand().directory),
                              .names = arguments.all(Chosen == CertCommand::Action::Client ? "USER" : "NAME"),
                              .days = static_cast<int>(arguments.number("--days", 0)),
                              .json = arguments.has("--json")}};
}

template <CertCommand::Action Chosen>
CommandRow cert_row(std::string_view name, std::string_view summary, std::vector<cli::Parameter> own) {
  own.insert(own.begin(), {{"--dir", ToolFlag::Text, "the directory of all files (default ./certs)", "DIR"},
                           {"--json", ToolFlag::Switch, "print JSON, one object per line"}});
  return {{.name = name, .summary = summary, .help = kCertExamples, .parameters = std::move(own)}, read_cert<Chosen>};
}

Invocation read_completion(const Parsed& parsed) {
  return {.text = completion_script(*parsed.command.get_parent()->get_parent(), parsed.command.get_name())};
}

}  // namespace

Family status_command() {
  const cli::Subcommand declared{
      .summary = "Show the members of a running cluster: leader, lag, sizes, alarms and clocks.",
      .help =
          "The last lines name the problems. A cluster does not serve if no majority answers, or if an alarm or a "
          "restore stops writes.",
      .parameters = {{"--json", ToolFlag::Switch, "print one line of JSON"},
                     {"--conditions", ToolFlag::Switch, "only list all that this command can report, as JSON"}},
      .exit_codes = {{"0", "the cluster is healthy"},
                     {"1", "the cluster does not serve its clients, or refuses this command"},
                     {"3", "the cluster serves its clients, but has a problem"},
                     {"4", "only a part of the cluster could be seen"}}};
  return {"status", {{declared, read_status, CommandRow::Flags::QuickConnection}}};
}

Family key_command() {
  const cli::Subcommand declared{
      .summary = "Create a cluster key, with which the members authenticate each other.",
      .help = kClusterKeyHelp,
      .parameters = {{"FILE", ToolFlag::Text, "the new file, which must not exist (default: print the key)"}}};
  const auto read = [](const Parsed& parsed) { return Invocation{.make_key = MakeKey{parsed.arguments.text("FILE")}}; };
  return {"key", {{declared, read}}};
}

Family cert_commands() {
  using enum CertCommand::Action;
  constexpr cli::Parameter kYear{"--days", ToolFlag::Literal, "days of validity (default 365)", "N", false, 1, 36500};
  constexpr cli::Parameter kDecade{"--days", ToolFlag::Literal, "days of validity (default 3650)", "N", false, 1,
                                   36500};
  constexpr cli::Parameter kMembers{
      "NAME", ToolFlag::Words, "NAME=HOST,HOST with the hosts that clients use; or a NAME that is a host", {}, true};
  constexpr cli::Parameter kUsers{
      "USER", ToolFlag::Words, "the common name, which is the user for access control", {}, true};
  constexpr cli::Parameter kRevoked{"NAME",
                                    ToolFlag::Words,
                                    "the name of a member or a user, or the path of a certificate that ends with .pem",
                                    {},
                                    true};
  return {"cert",
          {cert_row<Authority>("authority", "Create the authority, which signs all other certificates.", {kDecade}),
           cert_row<Member>("member", "Create certificates for members; they are also valid for localhost.",
                            {kYear, kMembers}),
           cert_row<Client>("client", "Create certificates for clients, which cannot act as members.", {kYear, kUsers}),
           cert_row<Revoke>("revoke", "Add certificates to the revocation list.", {kRevoked})},
          "Create an authority, and certificates for members and clients."};
}

Family word_command() {
  const cli::Subcommand declared{
      .summary = "Send a four-letter word of ZooKeeper, and print the answer.",
      .parameters = {{"WORD", ToolFlag::Text, "such as srvr or mntr", {}, true},
                     {"ADDRESS", ToolFlag::Text, "HOST:PORT of the server", {}, true},
                     {"-D", ToolFlag::Texts,
                      "zookeeper.client.secure=true, or a property zookeeper.ssl.*; may be repeated", "NAME=VALUE"}}};
  const auto read = [](const Parsed& parsed) {
    const cli::Arguments& arguments = parsed.arguments;
    return Invocation{.word = WordCommand{arguments.text("WORD"), arguments.text("ADDRESS"), arguments.all("-D")}};
  };
  return {"zookeeper-word", {{declared, read}}};
}

Family version_command() {
  const cli::Subcommand declared{.summary = "Print the version, the commit and the highest feature level.",
                                 .parameters = {{"--json", ToolFlag::Switch, "print JSON"}}};
  const auto read = [](const Parsed& parsed) {
    return Invocation{.text = parsed.arguments.has("--json") ? version_json() : version_text()};
  };
  return {"version", {{declared, read}}};
}

Family completion_commands() {
  return {"completion",
          {{{.name = "bash", .summary = "Print the script for bash."}, read_completion},
           {{.name = "zsh", .summary = "Print the script for zsh."}, read_completion},
           {{.name = "fish", .summary = "Print the script for fish."}, read_completion}},
          "Print a script that completes commands and flags."};
}

}  // namespace witan::server
