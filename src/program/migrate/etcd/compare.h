// compare(): verifies an import or an export through the reads that serve clients.
#pragma once

#include "core/store/store.h"
#include "program/migrate/etcd/bolt_reader.h"
#include "program/migrate/etcd/snapshot_file.h"

namespace witan::migrate::etcd {

// Checks that both sides have the same revisions, versions of keys, leases, users and roles. Errors: Corrupt, with the
// first difference; Io.
Result<> compare(const BoltReader& database, const store::Store& store, const OnProgress& progress);

}  // namespace witan::migrate::etcd
