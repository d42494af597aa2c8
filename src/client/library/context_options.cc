#include "client/library/context_options.h"

#include <string>

#include <fmt/format.h>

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

void follow_context(client::Api& api, const os::Context& context) {
  const bool has_user = !context.login().empty();
  if (!has_user && context.text.get("token").empty()) return;
  if (!has_user) api.set_token(context.text.get("token"));
  api.renew_from([context, has_user] { return context.renewed(has_user ? "password" : "token"); });
}

}  // namespace witan::library
