#include "client/library/context_options.h"

#include <string>
#include <utility>

#include <fmt/format.h>

#include "client/library/access.h"
#include "client/library/engine.h"
#include "foundation/wire/json.h"

namespace witan::library {

Result<ClientOptions> options_of(const os::Context& context) {
  const os::CertificateFiles files = context.files();
  ClientOptions options{
      .cacert = files.authorities, .cert = files.certificate, .key = files.key, .user = context.login()};
  const std::string timeout = context.text.get("timeout");
  if (!timeout.empty()) options.timeout = wire::parse_duration(timeout).value_or(Duration::zero());
  if (options.timeout >= milliseconds(1)) return options;
  return fail(Code::Invalid, fmt::format("cannot use the context {}: expected a timeout such as 5s", context.path));
}

void use_token(const Client& client, std::string token) {
  Access::engine(client)->post(
      [token = std::move(token)](client::Api& api) { api.channel().set_common_headers({{"token", token}}); });
}

}  // namespace witan::library
