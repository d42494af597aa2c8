#include "program/settings/zoo_sasl.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>
#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>
#include "foundation/base/text_input.h"

namespace witan::config {

namespace {

Result<api::zookeeper::KerberosSettings> kerberos_of(const ZooSettings& settings,
                                                     std::map<std::string, std::string> options) {
  if (absl::AsciiStrToLower(options["useKeyTab"]) != "true" || options["principal"].empty()) {
    return fail(Code::Invalid,
                settings.jaas_file + ": Krb5LoginModule needs useKeyTab=true, keyTab and principal in a server");
  }
  return api::zookeeper::KerberosSettings{
      .principal = options["principal"],
      .keytab = std::string(absl::StripPrefix(absl::StripPrefix(options["keyTab"], "file:"), "FILE:")),
      .names = {settings.name_rules, settings.default_realm, settings.removes_host, settings.removes_realm}};
}

// As in ZooKeeper, a JAAS file without the section is allowed.
Result<> apply_jaas_file(const ZooSettings& settings, ZooTls::ReadFile& read_file) {
  Config& config = settings.config;
  // Unlike properties, Java reads this file as UTF-8.
  const std::string bytes = TRY(read_file(settings.jaas_file));
  const Result<std::string> contents = normalize_text(bytes);
  if (!contents) return fail(Code::Invalid, fmt::format("{}: {}", settings.jaas_file, contents.error().message));
  const std::optional<JaasSection> section = TRY(parse_jaas(settings.jaas_file, *contents, settings.jaas_section));
  if (!section) {
    config.warnings.push_back(
        fmt::format("{} has no section {}, so SASL is disabled", settings.jaas_file, settings.jaas_section));
    return {};
  }
  if (!config.zookeeper.sasl_ids) {
    config.warnings.emplace_back(
        "ACLs cannot name SASL users, as in ZooKeeper, without "
        "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider");
  }
  if (section->kerberos) {
    config.zookeeper.kerberos = TRY(kerberos_of(settings, *section->kerberos));
    return {};
  }
  Passwords& users = config.zookeeper.sasl_users.emplace(section->users);
  // As in ZooKeeper, the property only changes the password of an existing user.
  if (settings.sasl_super_password && users.contains("super")) users["super"] = *settings.sasl_super_password;
  return {};
}

Result<> apply_required_schemes(const ZooSettings& settings) {
  std::vector<std::string>& schemes = settings.config.zookeeper.required_schemes;
  if (settings.requires_sasl) schemes = {"sasl"};
  if (settings.requires_sasl && settings.jaas_file.empty()) {
    settings.config.warnings.emplace_back("SASL is required, but -Djava.security.auth.login.config names no JAAS file");
  }
  if (settings.requires_sasl || !settings.enforces_schemes) return {};
  schemes = absl::StrSplit(settings.enforced_schemes, absl::ByAnyChar(", "), absl::SkipEmpty());
  const auto is_known = [](const std::string& one) {
    return one == "sasl" || one == "digest" || one == "x509" || one == "ip";
  };
  if (!schemes.empty() && std::ranges::all_of(schemes, is_known)) return {};
  return fail(Code::Invalid, "enforce.auth.enabled needs enforce.auth.schemes with some of sasl, digest, x509 and ip");
}

}  // namespace

Result<> apply_zoo_sasl(const ZooSettings& settings, ZooTls::ReadFile& read_file) {
  if (!settings.jaas_file.empty()) TRY(settings.config.refusals.note(apply_jaas_file(settings, read_file)));
  return apply_required_schemes(settings);
}

}  // namespace witan::config
