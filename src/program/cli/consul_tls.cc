#include "program/cli/consul_tls.h"

#include <cstdlib>
#include <string>

#include <absl/strings/numbers.h>
#include <fmt/format.h>

namespace witan::cli {
namespace {

std::string tls_variable(const char* name) {
  const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): no thread changes the environment
  return value == nullptr ? "" : value;
}

Result<bool> tls_switch(const char* name, bool fallback) {
  const std::string text = tls_variable(name);
  if (text.empty() || absl::SimpleAtob(text, &fallback)) return fallback;
  return fail(Code::Invalid, fmt::format("{}={}: expected true or false", name, text));
}

}  // namespace

Result<os::TlsClient> read_consul_tls(const GoFlags& flags, std::string_view address) {
  const bool by_variable = TRY(tls_switch("CONSUL_HTTP_SSL", false));
  if (!by_variable && !address.starts_with("https://")) return os::TlsClient();
  os::CertificateFiles files{.authorities = flags.text("ca-file", tls_variable("CONSUL_CACERT")),
                             .certificate = flags.text("client-cert", tls_variable("CONSUL_CLIENT_CERT")),
                             .key = flags.text("client-key", tls_variable("CONSUL_CLIENT_KEY"))};
  if (files.authorities.empty()) files.authorities = flags.text("ca-path", tls_variable("CONSUL_CAPATH"));
  if (files.certificate.empty() != files.key.empty()) {
    return fail(Code::Invalid, "-client-cert and -client-key must be set together");
  }
  os::TlsPolicy policy;
  policy.server_name = flags.text("tls-server-name", tls_variable("CONSUL_TLS_SERVER_NAME"));
  policy.verifies_server = TRY(tls_switch("CONSUL_HTTP_SSL_VERIFY", true));
  return os::TlsClient::load(std::move(files), std::move(policy));
}

}  // namespace witan::cli
