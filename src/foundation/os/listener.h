// Accepts TCP connections. Private to os.
#pragma once

#include <memory>
#include <vector>

#include "foundation/env/network.h"
#include "foundation/os/network.h"

namespace witan::os {

// Listens on `address`. Requires: at least one target, and the loop of every target is an os::Loop. `options` must
// outlive the listener and its connections.
Result<std::unique_ptr<env::Listener>> make_listener(const env::Address& address,
                                                     std::vector<env::AcceptTarget> targets,
                                                     const NetworkOptions& options);

}  // namespace witan::os
