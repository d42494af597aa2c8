// Options and info for the ZooKeeper API, derived from the configuration and the machine.
#pragma once

#include <memory>

#include "api/zookeeper/operators.h"
#include "foundation/base/time.h"
#include "foundation/os/machine.h"
#include "program/settings/config.h"

namespace witan::server {

// Options of the ZooKeeper server on each loop.
api::zookeeper::Options zookeeper_options(const config::Config& config);

// ServerInfo for four-letter words and the AdminServer. Requires that check(config) succeeded and that ZooKeeper is
// served. `started` is a time of the loops' clock, `written` the build time of this program.
std::shared_ptr<const api::zookeeper::ServerInfo> zookeeper_server_info(const config::Config& config,
                                                                        const os::Host& host, WallTime written,
                                                                        Instant started);

}  // namespace witan::server
