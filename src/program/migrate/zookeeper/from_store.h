// tree_of_store(): converts the state of a cluster to a tree of ZooKeeper.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "core/store/store.h"
#include "program/migrate/zookeeper/imported.h"

namespace witan::migrate::zookeeper {

using OnProgress = std::function<void(std::string_view stage, uint64_t done, uint64_t total)>;

// Returns the znodes that clients see, and their sessions. `report.notes` has a sentence for each kind of data that is
// left out, and for each setting that ZooKeeper needs.
//
// `last_zxid` is in a later epoch. ZooKeeper refuses a client that has seen a later zxid than its own, and clients
// may have seen writes after the backup. A later state of the cluster gets a higher zxid.
Imported tree_of_store(const store::Store& store, const OnProgress& progress);

}  // namespace witan::migrate::zookeeper
