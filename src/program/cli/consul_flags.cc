#include "program/cli/consul_flags.h"

#include <cstdlib>
#include <string>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>
#include <fmt/format.h>

#include "foundation/os/input_file.h"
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
Result<std::string> read_consul_token(const GoFlags& flags) {
  const bool has_flag = !flags.text("token").empty();
  const std::string file = flags.text("token-file", has_flag ? "" : consul_variable("CONSUL_HTTP_TOKEN_FILE"));
  if (file.empty()) return has_flag ? flags.text("token") : consul_variable("CONSUL_HTTP_TOKEN");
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

}  // namespace

Result<ConsulClient> read_consul_client(const GoFlags& flags) {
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
  return client;
}

}  // namespace witan::cli
