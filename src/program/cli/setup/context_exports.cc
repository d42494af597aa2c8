#include "program/cli/setup/context_exports.h"

#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_replace.h>
#include <fmt/format.h>

#include "foundation/wire/json_object.h"

namespace witan::cli {
namespace {

using ExportedSettings = std::vector<std::pair<std::string, std::string>>;

// etcdctl takes every block of --cacert for a certificate, so it cannot read a context with a private key.
Result<ExportedSettings> variables_of_context(const os::Context& context) {
  if (!context.text.keys.empty())
    return fail(Code::Refused,
                "other clients cannot use the operator's context: make one for them with `witan grant`, with --admin "
                "for all rights");
  const os::CertificateFiles files = context.files();
  const std::string consul = context.text.get("consul");
  ExportedSettings variables{{"ETCDCTL_ENDPOINTS", context.text.get("endpoints")},
                             {"ETCDCTL_CACERT", files.authorities},
                             {"ETCDCTL_CERT", files.certificate},
                             {"ETCDCTL_KEY", files.key},
                             {"ETCDCTL_USER", context.login()},
                             {"CONSUL_HTTP_ADDR", consul.substr(0, consul.find(','))},
                             {"CONSUL_CACERT", files.authorities},
                             {"CONSUL_CLIENT_CERT", files.certificate},
                             {"CONSUL_CLIENT_KEY", files.key},
                             {"CONSUL_HTTP_TOKEN", context.text.get("token")}};
  // These would override the credentials of the context. Beside a context without any, they are the user's own.
  if (!context.login().empty()) variables.emplace_back("ETCDCTL_PASSWORD", "");
  if (!context.text.get("token").empty()) variables.emplace_back("CONSUL_HTTP_TOKEN_FILE", "");
  return variables;
}

// Java would guess the type of a store from the end of its name, and does not know ".context".
Result<ExportedSettings> properties_of_context(const os::Context& context) {
  const os::CertificateFiles files = context.files();
  if (files.certificate != files.key)
    return fail(Code::Refused,
                "Java needs the certificate and its key in one file: join them, and name it as cert and key");
  const bool uses_tls =
      !files.authorities.empty() || !files.key.empty() || context.text.get("endpoints").starts_with("https://");
  ExportedSettings out = {{"zookeeper.client.secure", uses_tls ? "true" : "false"}};
  if (uses_tls) out.emplace_back("zookeeper.clientCnxnSocket", "org.apache.zookeeper.ClientCnxnSocketNetty");
  // From 3.9.4 on, the client refuses the login of the JAAS file (DIGEST-MD5) in that mode, which is its default.
  if (!context.text.get("password").empty()) out.emplace_back("zookeeper.fips-mode", "false");
  for (const auto& [store, path] : {std::pair("trustStore", files.authorities), {"keyStore", files.key}}) {
    if (path.empty()) continue;
    out.emplace_back(fmt::format("zookeeper.ssl.{}.location", store), path);
    out.emplace_back(fmt::format("zookeeper.ssl.{}.type", store), "PEM");
  }
  return out;
}

std::string json_of_settings(const ExportedSettings& settings) {
  wire::JsonObject json;
  for (const auto& [name, value] : settings) {
    if (!value.empty()) json.bytes(name, value);
  }
  return json.line();
}

}  // namespace

// Empty variables are unset, because the shell may have the credentials of another cluster.
Result<SetupReport> export_variables(const os::Context& context) {
  const ExportedSettings variables = TRY(variables_of_context(context));
  std::string text;
  for (const auto& [name, value] : variables) {
    text += value.empty() ? fmt::format("unset {}\n", name)
                          : fmt::format("export {}='{}'\n", name, absl::StrReplaceAll(value, {{"'", R"('\'')"}}));
  }
  return SetupReport{text, json_of_settings(variables)};
}

Result<SetupReport> export_java_properties(const os::Context& context, bool with_servers) {
  ExportedSettings properties = TRY(properties_of_context(context));
  const std::string servers = context.text.get("zookeeper");
  if (with_servers && servers.empty())
    return fail(Code::Refused, "this context has no port for ZooKeeper's clients: add the field zookeeper to its file");
  if (with_servers) properties.emplace_back("zookeeper.connect", servers);
  std::string text;
  for (const auto& [name, value] : properties)
    text += fmt::format("{}={}\n", name, absl::StrReplaceAll(value, {{"\\", "\\\\"}, {"\n", "\\n"}, {"\r", "\\r"}}));
  return SetupReport{text, json_of_settings(properties)};
}

Result<SetupReport> export_jaas_file(const os::Context& context) {
  if (context.text.get("password").empty())
    return fail(Code::Refused, "this context has no password for SASL: make one for the program with `witan grant`");
  const auto escaped = [&](const char* field) {
    return absl::StrReplaceAll(context.text.get(field), {{"\\", "\\\\"}, {"\"", "\\\""}});
  };
  const std::string text = fmt::format(
      "Client {{\n  org.apache.zookeeper.server.auth.DigestLoginModule required\n"
      "  username=\"{}\"\n  password=\"{}\";\n}};\n",
      escaped("user"), escaped("password"));
  return SetupReport{text, wire::JsonObject().bytes("jaas", text).line()};
}

}  // namespace witan::cli
