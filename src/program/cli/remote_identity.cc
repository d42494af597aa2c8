#include "program/cli/remote_identity.h"

#include <fmt/format.h>

#include "foundation/wire/json.h"
#include "program/cli/terminal.h"

namespace witan::cli {

void warn_if_anonymous_in_datacenter(const http::ConsulClient& client) {
  const bool may_have_credentials = !client.token.empty() || client.tls.uses_tls();
  if (client.datacenter.empty() || !may_have_credentials) return;
  // An error is left to the command's own request.
  const Result<http::ConsulAnswer> self = client.call("GET", http::ConsulUrl("acl/token/self"));
  if (!self || self->default_policy == "allow") return;
  if (wire::JsonDocument(self->body).root()["SecretID"].text() != "anonymous") return;
  print_error(
      fmt::format("warning: you are anonymous in the datacenter {0}, so lists may be empty or incomplete. Use a "
                  "context of {0}, or a token from `witan grant` in the primary datacenter",
                  client.datacenter));
}

}  // namespace witan::cli
