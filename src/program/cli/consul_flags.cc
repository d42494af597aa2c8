#include "program/cli/consul_flags.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>
#include <fmt/format.h>

#include "client/library/client_config.h"
#include "foundation/env/shared_name.h"
#include "foundation/os/boot_time.h"
#include "foundation/os/input_file.h"
#include "foundation/os/interfaces.h"
#include "foundation/os/machine.h"
#include "program/cli/connection_advice.h"
#include "program/cli/status.h"
#include "program/cli/terminal.h"

namespace witan::cli {
namespace {

std::string consul_variable(const char* name, const char* fallback = "") {
  const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): no thread changes the environment
  return value == nullptr || *value == '\0' ? fallback : value;
}

Result<bool> tls_switch(const char* name, bool fallback) {
  const std::string text = consul_variable(name);
  if (text.empty() || absl::SimpleAtob(text, &fallback)) return fallback;
  return fail(Code::Invalid, fmt::format("{}={}: expected true or false", name, text));
}

// The order of Consul 1.21: flags before variables, and a file before a value.
std::string consul_token_file(const GoFlags& flags) {
  return flags.text("token-file", flags.text("token").empty() ? consul_variable("CONSUL_HTTP_TOKEN_FILE") : "");
}

Result<std::string> read_consul_token(const GoFlags& flags) {
  const std::string file = consul_token_file(flags);
  if (file.empty()) return flags.text("token").empty() ? consul_variable("CONSUL_HTTP_TOKEN") : flags.text("token");
  Result<std::string> text = os::read_whole_file(file, 1);
  if (text) text = os::normalize_text(*text);
  if (!text) return fail(Code::Invalid, fmt::format("Error loading token file {}: {}", file, text.error().message));
  return std::string(absl::StripAsciiWhitespace(*text));
}

// As in Consul, TLS is used only if `address` begins with https:// or CONSUL_HTTP_SSL is true.
Result<os::TlsClient> read_consul_tls(const GoFlags& flags, std::string_view address) {
  const bool by_variable = TRY(tls_switch("CONSUL_HTTP_SSL", false));
  if (!by_variable && !address.starts_with("https://")) return os::TlsClient();
  os::CertificateFiles files{.authorities = flags.text("ca-file", consul_variable("CONSUL_CACERT")),
                             .certificate = flags.text("client-cert", consul_variable("CONSUL_CLIENT_CERT")),
                             .key = flags.text("client-key", consul_variable("CONSUL_CLIENT_KEY"))};
  if (files.authorities.empty()) files.authorities = flags.text("ca-path", consul_variable("CONSUL_CAPATH"));
  if (files.certificate.empty() != files.key.empty()) {
    return fail(Code::Invalid, "-client-cert and -client-key must be set together");
  }
  os::TlsPolicy policy;
  policy.server_name = flags.text("tls-server-name", consul_variable("CONSUL_TLS_SERVER_NAME"));
  policy.verifies_server = TRY(tls_switch("CONSUL_HTTP_SSL_VERIFY", true));
  return os::TlsClient::load(std::move(files), std::move(policy));
}

// A member knows a caller by the source address of its connection, which may depend on the route to that member.
std::string addresses_of_machine(std::span<const env::Address> servers) {
  if (std::ranges::all_of(servers, &env::Address::is_loopback)) return "";
  std::vector<std::string> addresses;
  for (const os::InterfaceAddress& one : os::network_interfaces()) {
    const bool is_local = env::Address{one.address}.is_loopback() || one.address.starts_with("fe80:");
    if (!is_local && addresses.size() < wire::kMaxMachineAddresses) addresses.push_back(one.address);
  }
  return addresses.size() > 1 ? absl::StrJoin(addresses, ",") : "";
}

// As for the other commands: -context, or the selected context unless an address is named. Empty: none.
Result<std::string> consul_context_of(const GoFlags& flags, const os::Contexts& contexts) {
  if (!flags.text("context").empty()) return flags.text("context");
  const bool names_address = !flags.text("http-addr", consul_variable("CONSUL_HTTP_ADDR")).empty() ||
                             !consul_variable("WITAN_ENDPOINTS").empty();
  return names_address ? std::string() : contexts.selected();
}

// The flag -context overrides all variables. Empty: the context's own credentials count.
Result<std::string> token_beside_context(const GoFlags& flags) {
  const bool reads_variables = flags.text("context").empty();
  if (!reads_variables && flags.text("token").empty() && flags.text("token-file").empty()) return "";
  std::string token = TRY(read_consul_token(flags));
  if (token.empty() && reads_variables) token = consul_variable("WITAN_TOKEN");
  if (!token.empty() || consul_token_file(flags).empty()) return token;
  // The context may have far more rights than the lost token.
  return fail(Code::Invalid, fmt::format("the token file {} is empty: copy the token again", consul_token_file(flags)));
}

Result<Connection> consul_connection_of(const GoFlags& flags, os::Context context, const std::string& token) {
  context.text.fields["consul"] = flags.text("http-addr", context.text.get("consul"));
  Connection connection = TRY(connection_of(context));
  // The flag -context overrides all variables.
  const bool reads_variables = flags.text("context").empty();
  const auto variable = [&](const char* name) { return reads_variables ? consul_variable(name) : ""; };
  const auto flag_or = [&](const char* flag, const char* of_consul, const char* of_witan) {
    return flags.text(flag, variable(of_consul).empty() ? variable(of_witan) : variable(of_consul));
  };
  ClientOptions given{.cacert = flags.text("ca-path", flag_or("ca-file", "CONSUL_CACERT", "WITAN_CACERT")),
                      .cert = flag_or("client-cert", "CONSUL_CLIENT_CERT", "WITAN_CERT"),
                      .key = flag_or("client-key", "CONSUL_CLIENT_KEY", "WITAN_KEY"),
                      .user = variable("WITAN_USER")};
  if (!given.user.empty() && !given.user.contains(':')) given.user += ':' + variable("WITAN_PASSWORD");
  if (!given.cacert.empty()) connection.options.cacert = given.cacert;
  if (!token.empty() || !given.cert.empty() || !given.user.empty()) connection.replace_credentials(given, token);
  return connection;
}

// Consul's API has no passwords, but accepts the token of a login at etcd's.
Result<std::string> log_in_for_consul(const Connection& connection, const std::string& login) {
  const library::ClientConfig etcd = TRY(library::parse_client_config(connection.endpoints, connection.options));
  const os::TlsClient tls = TRY(os::TlsClient::load_for_grpc(etcd.certificates));
  return token_for_status(etcd.endpoints, tls, login);
}

Function<Result<std::string>()> consul_token_source(const Connection& connection, const os::Context& context) {
  if (!connection.token.empty()) return [context] { return context.renewed("token"); };
  // Each login returns another token, so a server that rejects all of them would cause a tight loop.
  return [connection, context, next_login = Instant()]() mutable -> Result<std::string> {
    if (os::boot_now() < next_login) return fail(Code::Unavailable, "the last login was a moment ago");
    next_login = os::boot_now() + seconds(1);
    const std::string password = TRY(context.renewed("password"));
    return log_in_for_consul(connection, context.text.get("user") + ':' + password);
  };
}

// Starts without a server or a valid password. The first request has an unknown token, whose rejection causes the
// login.
Result<ConsulClient> client_with_late_login(const Connection& connection, const os::Context& context) {
  Connection before_login = connection;
  before_login.token = "not-logged-in";
  ConsulClient client = TRY(consul_client_of(before_login));
  client.renewal = std::make_shared<http::TokenRenewal>(client.token, consul_token_source(connection, context));
  return client;
}

Result<ConsulClient> read_client_of_context(const GoFlags& flags, const os::Context& context) {
  const std::string token = TRY(token_beside_context(flags));
  const Connection connection = TRY(consul_connection_of(flags, context, token));
  const bool logs_in = connection.follows_context && connection.token.empty() && !connection.options.user.empty();
  ConsulClient client = TRY(logs_in && flags.is_on("keep-trying") ? client_with_late_login(connection, context)
                                                                  : consul_client_of(connection));
  if (!flags.text("http-addr").empty()) client.machine.any_member = false;
  client.datacenter = flags.text("datacenter");
  client.stale = flags.is_on("stale");
  return client;
}

}  // namespace

Result<ConsulClient> consul_client_of(const Connection& connection) {
  const std::string addresses = connection.context->text.get("consul");
  if (addresses.empty()) {
    return fail(Code::Invalid,
                fmt::format("the context {} has no address of Consul's API: see --consul in `witan context add --help`",
                            connection.context->name));
  }
  const library::ClientConfig consul = TRY(
      library::parse_client_config(addresses, addresses.starts_with("http://") ? ClientOptions() : connection.options));
  ConsulClient client{.servers = consul.endpoints, .first = os::random_seed(), .token = connection.token};
  if (client.token.find_first_of("\r\n") != std::string::npos) return fail(Code::Invalid, "the token has a line break");
  client.machine = {addresses_of_machine(client.servers), env::attempts_for(client.servers) > 1};
  client.tls = TRY(os::TlsClient::load(consul.certificates, {}));
  if (client.token.empty() && !connection.options.user.empty())
    client.token = TRY(log_in_for_consul(connection, connection.options.user));
  if (connection.follows_context && !client.token.empty())
    client.renewal =
        std::make_shared<http::TokenRenewal>(client.token, consul_token_source(connection, *connection.context));
  return client;
}

std::string advice_for_consul(const GoFlags& flags, const ConsulClient& client, const Error& error) {
  constexpr ConnectionWords kWords{"-context", "-http-addr, CONSUL_HTTP_ADDR or WITAN_ENDPOINTS",
                                   "-ca-file, -client-cert and -client-key", "-token"};
  const os::Contexts contexts = os::Contexts::of_process();
  Connection connection{.token = client.token};
  if (const Result<os::Context> context = contexts.read(consul_context_of(flags, contexts).value_or(""))) {
    // The token file is not read again, because the file may be a pipe.
    const std::string given =
        client.renewal != nullptr || client.token == context->text.get("token") ? "" : client.token;
    connection = consul_connection_of(flags, *context, given).value_or(connection);
  }
  std::string refusal = advice_for_refusal(connection, error, kWords);
  return refusal.empty() && error.code == Code::Unknown ? advice_for_silence(connection, kWords) : refusal;
}

Result<ConsulClient> read_consul_client(const GoFlags& flags) {
  const os::Contexts contexts = os::Contexts::of_process();
  const std::string context = TRY(consul_context_of(flags, contexts));
  if (!context.empty()) return read_client_of_context(flags, TRY(contexts.read(context)));
  ConsulClient client{.datacenter = flags.text("datacenter"), .stale = flags.is_on("stale")};
  client.token = TRY(read_consul_token(flags));
  if (client.token.find_first_of("\r\n") != std::string::npos) return fail(Code::Invalid, "the token has a line break");
  const std::string list = flags.text("http-addr", consul_variable("CONSUL_HTTP_ADDR", "127.0.0.1:8500"));
  if (list.starts_with("unix://")) return fail(Code::Invalid, "Unix sockets are not supported: use HOST:PORT");
  client.tls = TRY(read_consul_tls(flags, list));
  for (const auto address : absl::StrSplit(list, ',')) {
    const std::string plain(absl::StripPrefix(address, "https://"));
    // The token must not go in plain text to an address that asks for TLS.
    if (plain != address && !client.tls.uses_tls()) {
      print_error(fmt::format("https://{} is not used, because the first address has no TLS", plain));
      continue;
    }
    client.servers.push_back(TRY(env::parse_address(plain)));
  }
  client.machine.addresses = addresses_of_machine(client.servers);
  return client;
}

}  // namespace witan::cli
