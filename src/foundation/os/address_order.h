// The order in which this process tries the addresses of a name. All functions may be called on any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "foundation/env/failed_addresses.h"

namespace witan::os {

// The failures that all clients and networks of the process have seen.
env::FailedAddresses& failed_addresses();

// Sorts the IP addresses of one name, which come in the resolver's order. The rules, from the strongest:
//   1. The address of the last attempt is not the first, because a machine may accept connections and be useless.
//   2. Failed addresses come last.
//   3. The protocol that the resolver prefers comes first.
//   4. The address that was tried longest ago comes first, so that the clients of one process spread evenly.
//   5. Chance decides, so that processes spread, too.
void sort_for_connecting(std::vector<std::string>& hosts, uint16_t port);
// Records an attempt for rules 1 and 4. `address` is a text with the port.
void note_attempt(const std::string& address);

}  // namespace witan::os
