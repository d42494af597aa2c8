// check_lease(): checks the history of one lease. The rules:
//
//   early          unless its client revokes it, the lease does not end before its TTL has passed since the last
//                  acknowledged request was *sent*, measured by the fastest allowed clock
//   false-renewal  no renewal is acknowledged if it was sent after the end of the lease, or if the lease was never
//                  granted
//   false-end      "lease not found" is returned only after the lease has ended, and "revoked" only after its last key
//                  is deleted
//   late           after the client has abandoned the lease and the faults have ended, the lease ends within its TTL
//                  plus a grace period, measured by the slowest allowed clock
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

struct Renewal {
  Instant sent;
  Instant returned;
  bool acknowledged = false;  // a reply came; otherwise the outcome is unknown
  Duration ttl{0};            // from the reply; 0: lease not found
};

struct LeaseHistory {
  int64_t id = 0;
  Duration ttl{0};  // as granted
  Instant grant_sent;
  bool granted = true;  // false: no member applied the grant
  std::vector<Renewal> renewals;
  std::optional<Instant> revoke_sent;          // when the client sent the first revoke
  std::optional<Instant> revoke_acknowledged;  // when the client received a successful reply to a revoke
  std::optional<Instant> ended;                // when a first member applied the end
  std::optional<Instant> emptied;              // when a first member deleted the last key; nullopt: with the end
  Instant abandoned = Instant::never();        // the client sends no renewals from then on
};

struct LeaseRules {
  int64_t max_drift_per_mille = 0;  // how much faster or slower than the virtual clock a member's clock may run; < 1000
  Duration grace{0};  // added to the TTL for elections, the leader's scans for expired leases, and the log
  Instant end_of_faults;
  Instant end_of_world;  // an end that was due later is not checked
};

std::vector<Violation> check_lease(const LeaseHistory& lease, const LeaseRules& rules);

std::string describe(const Renewal& renewal);

}  // namespace witan::verify
