// Checks that clients are served while a fault lasts (core G1). A *writer* holds a session, and writes rising numbers
// to one key. Its *follower* is another process, which only watches that key.
//
//   rule     a violation is
//   pause    a writer without an acknowledged write for longer than its limit
//   session  a session that was lost
//   stale    a follower that lacks an acknowledged number, and every higher one, for longer than its limit
//   settles  an election after the time at which the leader must have settled
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

struct NumberAt {
  Instant at;
  int64_t number = 0;
};

// The history of a writer and its follower. Both lists are in the order of time.
struct ClientProgress {
  std::string name;
  Duration pause_limit{};
  Duration stale_limit{};
  std::vector<NumberAt> acknowledged{};
  std::vector<NumberAt> seen{};
  std::optional<Instant> session_lost{};
};

struct ProgressHistory {
  Instant begin;  // of the first fault
  Instant settled_by;
  Instant end;                         // the faults still last at this time
  std::vector<Instant> elections{};    // the times at which a member became leader
  std::deque<ClientProgress> clients;  // a deque, because the clients keep references
  size_t late_elections = 0;           // so many may follow `settled_by`
};

// The longest time in [begin, end] without an acknowledged write.
Duration longest_pause(const ClientProgress& client, Instant begin, Instant end);

std::vector<Violation> check_progress(const ProgressHistory& history);

}  // namespace witan::verify
