// WarningCheck: shows the lasting warnings of a proxy to its cluster, as the output of a further check of its instance.
//
// The check exists only while there is a warning. It always passes, because a proxy that lacks one upstream still takes
// the connections of its own service.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "foundation/env/timer.h"
#include "foundation/http/exchange.h"
#include "services/proxy/context.h"

namespace witan::proxy {

class WarningCheck {
 public:
  // `context` must outlive this object. `instance` is the id of the proxy's registration.
  WarningCheck(Context& context, std::string instance);

 private:
  // Makes the check show the present warnings, with the next request that this needs.
  void update();
  // The output of the check counts as `result` after a success.
  void put(const std::string& target, std::string body, std::string result);

  Context& context_;
  const std::string instance_;
  // Empty: there is no check. None: unknown, as after a start, because a killed proxy may have left its check.
  std::optional<std::string> output_;
  size_t server_ = 0;  // index in Context::servers
  std::optional<http::Exchange> exchange_;
  env::Timer timer_;
};

}  // namespace witan::proxy
