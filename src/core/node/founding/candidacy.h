// Candidacy: the file of a server that waits for the founding of its cluster (docs/internals/formats/peer.md). The file
// is deleted before the member runs, so its UUID proves that the server has never voted under a founder's id.
#pragma once

#include <string>
#include <vector>

#include "core/node/founding/server_report.h"
#include "foundation/base/rng.h"
#include "foundation/env/disk.h"

namespace witan::node::founding {

struct Candidacy {
  Founder self;
  // The addresses of the only servers with which this server may found a cluster, its own included. Sorted.
  std::vector<std::string> promised;
  // With a cluster file, in place of `promised`: the only list that this directory may found, and the token of that
  // list.
  std::vector<Founder> founders{};
  std::string token{};
};

// Returns the stored candidacy if it has the name and address of `self`, or else stores a new one with a new UUID.
// The address of a server with a cluster file is empty, because that server may move. Errors: Io.
Result<Candidacy> open_candidacy(env::Disk& disk, const std::string& directory, Founder self, Rng& rng);
bool has_candidacy(env::Disk& disk, const std::string& directory);
// Both changes are durable when the function returns.
Result<> store_candidacy(env::Disk& disk, const std::string& directory, const Candidacy& candidacy);
Result<> erase_candidacy(env::Disk& disk, const std::string& directory);

}  // namespace witan::node::founding
