// `consul login` and `consul logout`.
#include <fmt/format.h>
#include <string>
#include <string_view>
#include "foundation/base/text.h"
#include "foundation/os/files/replace_file.h"
#include "foundation/os/input_file.h"
#include "foundation/wire/json_object.h"
#include "program/cli/access/acl_commands.h"

namespace witan::cli {

Result<int> consul_login(const ConsulClient& client, const GoFlags& flags) {
  for (const std::string_view flag : {"method", "bearer-token-file", "token-sink-file"}) {
    if (flags.text(flag).empty()) return fail(Code::Invalid, fmt::format("Missing required '-{}' flag", flag));
  }
  const std::string bytes = TRY(read_input(flags.text("bearer-token-file"), 1));
  const std::string bearer = TRY(in_context(flags.text("bearer-token-file"), os::normalize_text(bytes)));
  wire::TextMap meta;
  for (const std::string& pair : flags.all("meta")) {
    if (!pair.contains('=')) return fail(Code::Invalid, "-meta has the form KEY=VALUE");
    meta[pair.substr(0, pair.find('='))] = pair.substr(pair.find('=') + 1);
  }
  wire::JsonObject body;
  body.field("AuthMethod", flags.text("method")).field("BearerToken", trimmed(bearer)).optional("Meta", meta);
  ConsulClient own = client;
  own.token.clear();
  const ConsulAnswer answer =
      TRY(in_context("Error logging in", own.call("POST", ConsulUrl("acl/login"), body.text())));
  own.token = wire::JsonDocument(answer.body).root()["SecretID"].text();
  const Result<> saved = os::replace_file(flags.text("token-sink-file"), own.token, 0600);
  if (saved) return 0;
  const std::string context = "Error writing token to file sink: " + saved.error().message;
  TRY(in_context(context, consul_logout(own, flags)));
  return fail(Code::Io, context);
}

Result<int> consul_logout(const ConsulClient& client, const GoFlags& /*flags*/) {
  TRY(in_context("Error destroying token", client.call("POST", ConsulUrl("acl/logout"))));
  return 0;
}

}  // namespace witan::cli
