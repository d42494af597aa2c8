// The watch hub with the events of the etcd API, which are encoded once for all their watchers.
#pragma once

#include "api/etcd/event.h"
#include "core/serving/watch_hub.h"

namespace witan::api::etcd {

using EventRef = api::EventRef<BatchEvents>;
using ChangeSink = api::ChangeSink<BatchEvents>;
using WatchHub = api::WatchHub<BatchEvents>;

}  // namespace witan::api::etcd
