// check_mutex(): checks the history of one lock or one election. The rules:
//
//   exclusive  two holds never overlap in time
//   fencing    a later hold has a greater token
//   fenced     writes guarded by a token take effect in the order of the tokens
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

// Time during which one client may rely on the lock: from the reply that granted the lock until the client sent the
// release, or until its lease may have expired.
struct Hold {
  std::string holder;
  int64_t token = 0;  // create revision of the key that represents the hold
  Instant from;
  Instant until;  // Instant::never(): not released before the run ended
};

// A write in a transaction that first checks the holder's key.
struct FencedWrite {
  int64_t token = 0;
  int64_t revision = 0;  // revision that the write made
};

// Both lists belong to one lock and may be in any order.
std::vector<Violation> check_mutex(const std::vector<Hold>& holds, const std::vector<FencedWrite>& writes = {});

}  // namespace witan::verify
