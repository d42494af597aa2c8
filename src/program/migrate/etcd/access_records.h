// The records of etcd for users and roles: docs/internals/formats/etcd-snapshot.md.
#pragma once

#include "core/auth/tables.h"
#include "program/migrate/etcd/bolt_reader.h"
#include "program/migrate/etcd/bolt_writer.h"

namespace witan::migrate::etcd {

// The tables have no secret. Equal files give equal tables. Errors: Corrupt, with the offset; Io.
Result<auth::Tables> read_access(const BoltReader& database);
// Writes the three buckets with the part of the tables that etcd can hold. Error: Io.
Result<> write_access(BoltWriter& writer, const auth::Tables& tables);
// Whether that part is equal, except for the revision.
bool has_equal_records(const auth::Tables& a, const auth::Tables& b);

}  // namespace witan::migrate::etcd
