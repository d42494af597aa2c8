// The Prober for HTTP, TCP, gRPC and scripts.
#pragma once

#include <memory>

#include "foundation/base/log.h"
#include "foundation/env/dialer.h"
#include "foundation/env/launcher.h"
#include "services/checks/prober.h"

namespace witan::checks {

// The limits of one probe:
// - The timeout covers all redirects. The default is 10 s, and 30 s for a script. The maximum on the network is 5 min.
// - HTTP follows 10 redirects, and reads 1 MiB of a response. The status decides, even if the body is incomplete.
// - gRPC fails after 64 KiB.
std::unique_ptr<Prober> make_prober(env::Loop& loop, std::unique_ptr<env::Dialer> dialer,
                                    std::unique_ptr<env::Launcher> launcher, Logger log);

}  // namespace witan::checks
