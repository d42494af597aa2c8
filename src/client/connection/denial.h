// Asks a member why it has denied a request, because etcd's text "permission denied" names neither user nor right.
#pragma once

#include <string_view>

#include "client/connection/channel.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"

namespace witan::client {

struct DeniedRequest {
  std::string_view path;
  std::string_view message;
  Error error;
};

// `done` gets the error with the explanation after its text. The error stays as it is if the server does not explain
// it within a second and within `timeout`, as etcd and older members do. `done` runs like a callback of the channel.
void explain_denial(Channel& channel, DeniedRequest denied, Duration timeout, Function<void(Error)> done);

}  // namespace witan::client
