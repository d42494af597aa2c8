// notify_supervisor(): the protocol of systemd's Type=notify, as sd_notify(3) specifies it.
#pragma once

#include <string_view>

#include "foundation/base/result.h"

namespace witan::os {

// Sends `state`, lines such as "READY=1", to the datagram socket at `address`: a path, or '@' and an abstract name.
// Blocks for at most a second. Errors: Invalid for another form of address, Io.
Result<> notify_supervisor(std::string_view address, std::string_view state);

}  // namespace witan::os
