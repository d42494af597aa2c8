// The implementation of env::Dialer::send_datagram(). Private to os.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "foundation/env/dialer.h"
#include "foundation/os/loop.h"

namespace witan::os {

// A socket whose descriptor is `descriptors` or higher is the error Exhausted.
std::unique_ptr<env::Operation> start_udp_call(Loop& loop, int descriptors, const env::Address& address,
                                               std::string_view bytes,
                                               std::function<void(Result<std::string>)> on_reply);

}  // namespace witan::os
