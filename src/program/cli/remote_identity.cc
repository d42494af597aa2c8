#include "program/cli/remote_identity.h"

#include <fmt/format.h>

#include "foundation/wire/json.h"

namespace witan::cli {
namespace {

// An error is left to the command's own request.
bool is_denied_as_anonymous(const http::ConsulClient& client) {
  const Result<http::ConsulAnswer> self = client.call("GET", http::ConsulUrl("acl/token/self"));
  return self && self->default_policy != "allow" &&
         wire::JsonDocument(self->body).root()["SecretID"].text() == "anonymous";
}

}  // namespace

Result<> check_known_in_datacenter(const http::ConsulClient& client) {
  const bool may_have_credentials = !client.token.empty() || client.tls.uses_tls();
  if (client.datacenter.empty() || !may_have_credentials || !is_denied_as_anonymous(client)) return {};
  // A caller without credentials expects the rights of the anonymous token.
  http::ConsulClient local = client;
  local.datacenter.clear();
  if (is_denied_as_anonymous(local)) return {};
  return fail(Code::Refused,
              fmt::format("you are anonymous in the datacenter {0}, so lists would be empty or incomplete. Use a "
                          "context of {0}, or a token from `witan grant` in the primary datacenter",
                          client.datacenter));
}

}  // namespace witan::cli
