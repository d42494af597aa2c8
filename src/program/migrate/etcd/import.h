// import_snapshot(): makes a store from a snapshot of etcd.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "core/store/store.h"
#include "foundation/env/disk.h"
#include "program/migrate/etcd/snapshot_file.h"

namespace witan::migrate::etcd {

struct Imported {
  std::unique_ptr<store::Store> store;
  std::string checksum;
  std::vector<std::string> notes;  // sentences about data that behaves differently in Witan
};

// Equal files give equal stores. The store is compared with the file. Errors: those of open_snapshot(); Refused for
// data that Witan cannot take, with the remedy.
Result<Imported> import_snapshot(env::File& file, Checksum checksum, const OnProgress& progress);

}  // namespace witan::migrate::etcd
