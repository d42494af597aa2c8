// The file `addresses` of a data directory: where the other members were last (core M19). The membership has these
// addresses too, but only after a quorum has committed a move.
#pragma once

#include <string>

#include "core/peer/peer.h"
#include "foundation/env/disk.h"

namespace witan::node {

// Leaves out what is missing or damaged, because the addresses only add to those of the membership.
peer::LastAddresses read_last_addresses(env::Disk& disk, const std::string& directory);
Result<> write_last_addresses(env::Disk& disk, const std::string& directory, const peer::LastAddresses& addresses);

}  // namespace witan::node
