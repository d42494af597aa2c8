// make_store(): converts an imported ZooKeeper tree to the initial state of a new cluster.
#pragma once

#include <memory>

#include "core/store/store.h"
#include "foundation/base/result.h"
#include "program/migrate/zookeeper/imported.h"

namespace witan::migrate::zookeeper {

// Returns a store whose revision is the last zxid + 1. /zookeeper/config is left out, because it is derived from the
// members here, and so are the statistics of quotas, which the store counts itself. Every other difference adds a line
// to `imported.report.notes`. Errors: Invalid, with the item that cannot be converted.
Result<std::unique_ptr<store::Store>> make_store(Imported& imported);

// Reads every znode, list of ACLs and session from `store` as a client would, and compares them with `imported`.
// Errors: Corrupt, with the first difference; this is a bug of this program.
Result<> compare(const store::Store& store, const Imported& imported);

}  // namespace witan::migrate::zookeeper
