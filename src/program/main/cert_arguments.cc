// declare_cert() of cert_command.h.
#include <string>

#include <CLI/CLI.hpp>

#include "program/main/cert_command.h"

namespace witan::server {
namespace {

constexpr char kCertExamples[] = R"(
Examples:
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

}  // namespace

CLI::App* declare_cert(CLI::App& app, CertCommand& command) {
  using Action = CertCommand::Action;
  CLI::App* cert = app.add_subcommand("cert", "Create an authority, and certificates for members and clients.");
  cert->require_subcommand(1);
  cert->footer(kCertExamples);
  const auto add = [&](Action action, const std::string& name, const std::string& summary) {
    CLI::App* part = cert->add_subcommand(name, summary);
    part->footer(kCertExamples);
    part->callback([&command, action] { command.action = action; });
    part->add_option("--dir", command.directory, "the directory of all files (default ./certs)")->type_name("DIR");
    part->add_flag("--json", command.json, "print JSON, one object per line");
    if (action == Action::Revoke) return part;
    const std::string days = action == Action::Authority ? "3650" : "365";
    part->add_option("--days", command.days, "days of validity (default " + days + ")")
        ->type_name("N")
        ->check(CLI::Range(1, 36500));
    return part;
  };
  add(Action::Authority, "authority", "Create the authority, which signs all other certificates.");
  add(Action::Member, "member", "Create certificates for members; they are also valid for localhost.")
      ->add_option("NAME", command.names, "NAME=HOST,HOST with the hosts that clients use; or a NAME that is a host")
      ->required();
  add(Action::Client, "client", "Create certificates for clients, which cannot act as members.")
      ->add_option("USER", command.names, "the common name, which is the user for access control")
      ->required();
  add(Action::Revoke, "revoke", "Add certificates to the revocation list.")
      ->add_option("NAME", command.names,
                   "the name of a member or a user, or the path of a certificate that ends with .pem")
      ->required();
  return cert;
}

}  // namespace witan::server
