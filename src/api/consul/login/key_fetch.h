// Fetches the keys of an auth method over HTTP.
#pragma once

#include <memory>
#include "api/consul/login/key_set.h"
#include "api/consul/login/method.h"
#include "foundation/env/dialer.h"
#include "foundation/env/loop.h"
#include "services/discovery/proxy_choice.h"

namespace witan::api::consul {

using KeysFetched = Function<void(Result<KeySet>)>;

// `done` runs after this call has returned, and may destroy the operation. There is no timeout. Follows a few
// redirects, but none from TLS to plain text. After a failure of a proxy, the server is asked directly. Errors have the
// cause.
std::unique_ptr<env::Operation> fetch_keys(env::Loop& loop, env::Dialer& dialer, KeyServer server,
                                           discovery::ProxyVariables proxies, KeysFetched done);

}  // namespace witan::api::consul
