// `witan context`
#include <algorithm>
#include <filesystem>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/library/client_config.h"
#include "foundation/os/files/replace_file.h"
#include "foundation/os/tls_client.h"
#include "foundation/wire/json_object.h"
#include "program/cli/access/password_input.h"
#include "program/cli/setup/context_exports.h"
#include "program/cli/setup/member_lists.h"
#include "program/cli/setup/setup_report.h"
#include "program/cli/status.h"

namespace witan::cli {
namespace {

// Checks only a context that holds all its certificates, because files beside the context may come later.
Result<> check_own_certificates(const os::Context& context) {
  const os::CertificateFiles files = context.files();
  const bool has_all_blocks =
      files.authorities == context.path && (files.certificate.empty() || files.certificate == context.path);
  if (has_all_blocks) TRY(os::TlsClient::load_for_grpc(files));
  return {};
}

void warn_of_damaged_certificates(const os::Context& context) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(context.path, ignored)) return;  // a pipe cannot be read again
  if (const Result<> usable = check_own_certificates(context); !usable)
    print_error("witan: warning: " + usable.error().message);
}

Result<os::CredentialText> context_of_flags(const os::Contexts& contexts, const Arguments& arguments) {
  os::CredentialText text;
  if (arguments.has("FILE")) {
    const os::Context source = TRY(contexts.read(os::absolute_path(arguments.text("FILE"))));
    text = source.text;
    // The copy is in another folder than the files that it names.
    const os::CertificateFiles files = source.files();
    // A damaged certificate must not replace a context that works.
    TRY(check_own_certificates(source));
    for (const auto& [name, path] :
         {std::pair("cacert", files.authorities), {"cert", files.certificate}, {"key", files.key}}) {
      if (!text.get(name).empty()) text.fields[name] = path;
    }
  }
  for (const std::string name : {"endpoints", "zookeeper", "consul", "timeout", "user"}) {
    if (arguments.has("--" + name)) text.fields[name] = arguments.text("--" + name);
  }
  for (const std::string name : {"cacert", "cert", "key"}) {
    if (arguments.has("--" + name)) text.fields[name] = os::absolute_path(arguments.text("--" + name));
  }
  if (text.get("user").contains(':'))
    return fail(Code::Invalid, "--user takes only the name; the password comes from a prompt or --password-file");
  if (arguments.has("--user") || arguments.has("--password-file"))
    text.fields["password"] = TRY(read_password(arguments.text("--password-file"), PasswordUse::Existing));
  if (arguments.has("--token-file"))
    text.fields["token"] = TRY(read_password(arguments.text("--token-file"), PasswordUse::Existing));
  return text;
}

Result<SetupReport> add_context(const os::Contexts& contexts, const Arguments& arguments) {
  const std::string name = arguments.text("NAME");
  const std::string path = TRY(contexts.path_of(name));
  if (std::ranges::count(contexts.names(), name) > 0 && !arguments.has("--replace")) {
    return fail(Code::Exists, fmt::format("the context {} exists: choose another name, or add --replace", name));
  }
  const os::CredentialText text = TRY(context_of_flags(contexts, arguments));
  TRY(os::format_context(text));
  const Connection connection = TRY(connection_of({name, path, text}));
  TRY(library::parse_client_config(connection.endpoints, connection.options));
  TRY(contexts.write(name, text));
  return SetupReport{fmt::format("wrote the context {0}; `witan context use {0}` selects it\n", name),
                     wire::JsonObject().field("context", name).bytes("file", path).line()};
}

Result<SetupReport> use_context(const os::Contexts& contexts, const Arguments& arguments) {
  if (arguments.has("NAME") == arguments.has("--none")) return fail(Code::Invalid, "name a context, or add --none");
  const std::string name = arguments.text("NAME");
  if (!name.empty()) {
    TRY(contexts.path_of(name));
    TRY(contexts.read(name));
  }
  TRY(contexts.select(name));
  if (contexts.selected() != name) print_error("witan: WITAN_CONTEXT is set, and overrides the selection");
  return SetupReport{name.empty() ? "no context is selected\n" : fmt::format("selected the context {}\n", name),
                     wire::JsonObject().field("selected", name).line()};
}

// A damaged context is listed with its error, so that it hides no other one.
Result<SetupReport> list_contexts(const os::Contexts& contexts, const Arguments& /*arguments*/) {
  const std::string selected = TRY(contexts.selected());
  std::vector<std::vector<std::string>> rows;
  std::string json;
  for (const std::string& name : contexts.names()) {
    const Result<os::Context> context = contexts.read(name);
    const std::string detail = context ? context->text.get("endpoints") : context.error().message;
    rows.push_back({name == selected ? "*" : " ", name, detail});
    json += wire::JsonObject()
                .bytes("context", name)
                .field("selected", name == selected)
                .bytes(context ? "endpoints" : "error", detail)
                .line();
  }
  return SetupReport{table(rows), json};
}

using NamedTexts = std::vector<std::pair<std::string, std::string>>;

NamedTexts visible_fields_of(const os::Context& context) {
  NamedTexts out = {{"context", context.name}, {"file", context.path}};
  for (const auto& [name, value] : context.text.fields)
    out.emplace_back(name, name == "password" || name == "token" ? "(hidden)" : value);
  if (!context.authorities().empty())
    out.emplace_back("authorities", fmt::format("{} in the file", context.authorities().size()));
  if (!context.text.keys.empty()) out.emplace_back("certificate", "in the file");
  return out;
}

Result<SetupReport> show_context(const os::Contexts& contexts, const Arguments& arguments) {
  std::string name = arguments.text("NAME");
  if (name.empty()) name = TRY(contexts.selected());
  if (name.empty()) return fail(Code::NotFound, "no context is selected: see `witan context list`");
  os::Context context = TRY(contexts.read(name));
  constexpr std::string_view kForms[] = {"--env", "--java", "--jaas"};
  if (std::ranges::count_if(kForms, [&](std::string_view flag) { return arguments.has(flag); }) > 1)
    return fail(Code::Invalid, "--env, --java and --jaas each print a file of its own: name only one");
  const bool lists_members = arguments.has("--members");
  if (lists_members && arguments.has("--jaas"))
    return fail(Code::Invalid, "a JAAS file has no addresses: use --members with --java");
  warn_of_damaged_certificates(context);
  if (lists_members) context = TRY(with_member_lists(context));
  if (arguments.has("--env")) return export_variables(context);
  if (arguments.has("--java")) return export_java_properties(context, lists_members);
  if (arguments.has("--jaas")) return export_jaas_file(context);
  std::string text;
  wire::JsonObject json;
  for (const auto& [field, value] : visible_fields_of(context)) {
    if (value.empty()) continue;
    text += fmt::format("{:<13}{}\n", field, value);
    json.bytes(field, value);
  }
  return SetupReport{text, json.line()};
}

}  // namespace

CommandFamily context_commands() {
  using Kind = Parameter::Kind;
  std::vector<Parameter> of_add = {
      {"NAME", Kind::Name, "the name of the context", {}, true},
      {"FILE", Kind::Name, "a context to copy, such as one of `witan grant`; flags override it"},
      {"--endpoints", Kind::Name, "etcd API addresses of some members, separated by commas", "ADDRESSES"},
      {"--consul", Kind::Name, "their addresses for `witan consul` and `witan grant`", "URLS"},
      {"--zookeeper", Kind::Name, "their addresses for ZooKeeper's clients", "ADDRESSES"},
      {"--timeout", Kind::Name, "longest time for a request (default 5s)", "DURATION"},
      {"--cacert", Kind::Name, "the authorities that sign the certificates of the servers", "FILE"},
      {"--cert", Kind::Name, "the certificate of this client", "FILE"},
      {"--key", Kind::Name, "the private key of --cert", "FILE"},
      {"--user", Kind::Name, "the user of a cluster with passwords", "NAME"},
      {"--password-file", Kind::Name, "its password (default: a prompt, or standard input)", "FILE"},
      {"--token-file", Kind::Name, "a token of Consul", "FILE"},
      {"--replace", Kind::Switch, "replace a context of this name"}};
  return {"context",
          "Keep the addresses and credentials of clusters, and select one for all commands.",
          {{.name = "add",
            .summary = "Store a context",
            .help = "  witan context add staging --endpoints 10.0.0.1:2379 --cacert ca.pem --user ops\n  witan context "
                    "add shop shop.context\n",
            .parameters = std::move(of_add),
            .run = run_on_files<add_context>},
           {.name = "use",
            .summary = "Select the context of all commands that name no endpoints",
            .help = "  witan context use staging\n",
            .parameters = {{"NAME", Kind::Name, "the context"}, {"--none", Kind::Switch, "select no context"}},
            .run = run_on_files<use_context>},
           {.name = "list",
            .summary = "Print the contexts; * marks the selected one",
            .help = "  witan context list\n",
            .run = run_on_files<list_contexts>},
           {.name = "show",
            .summary = "Print a context without its secrets",
            .help = "  witan context show\n  eval \"$(witan context show shop.context --env --members)\"\n",
            .parameters = {{"NAME", Kind::Name, "a name or a file (default: the selected context)"},
                           {"--members", Kind::Switch, "ask the cluster, and list each member in the addresses"},
                           {"--env", Kind::Switch, "print variables for etcdctl and consul, with the secrets"},
                           {"--java", Kind::Switch, "print the properties of ZooKeeper's Java client"},
                           {"--jaas", Kind::Switch, "print the JAAS file of that client, with the password"}},
            .run = run_on_files<show_context>}},
          false};
}

}  // namespace witan::cli
