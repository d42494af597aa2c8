// The advice after a command could not connect, or a member has refused its credentials. The advice names the context
// that was used, or the context that was not used and would help.
//
// Each line of a result begins with a line feed, so that the result can follow the text of an error.
#pragma once

#include <string>
#include <string_view>

#include "foundation/base/result.h"
#include "program/cli/client_command.h"

namespace witan::cli {

// The flags of a command, as the advice spells them.
struct ConnectionWords {
  std::string_view context = "--context";
  std::string_view address = "--endpoints or WITAN_ENDPOINTS";
  std::string_view certificates = "--cacert, --cert and --key";
  std::string_view user = "--user NAME:PASSWORD";
};

// For a failure of TLS, and for missing or unknown credentials, at etcd's or Consul's API. Empty for other errors.
std::string advice_for_refusal(const Connection& connection, const Error& error, const ConnectionWords& words = {});

// For addresses at which no server answers. Empty if the user has no context.
std::string advice_for_silence(const Connection& connection, const ConnectionWords& words = {});

// Writes such a result to standard error.
void print_advice(std::string_view advice);

}  // namespace witan::cli
