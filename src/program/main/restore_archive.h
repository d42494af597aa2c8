// read_archive(): the state from which `witan restore DIRECTORY` creates a cluster.
#pragma once

#include <string>
#include <vector>
#include "core/node/data_directory.h"
#include "foundation/wire/json.h"
#include "program/main/command_line.h"

namespace witan::server {

// The report of `witan restore` in both forms.
struct RestoreReport {
  std::string text;                           // complete lines
  wire::JsonWriter json;                      // an open object
  std::vector<store::Revision> archive_ends;  // the last revision of each history
};

// A dry run without a choice reads the history that ends last. Errors say what to do.
Result<node::Backup> read_archive(const Restore& options, env::Disk& disk, RestoreReport& report);

}  // namespace witan::server
