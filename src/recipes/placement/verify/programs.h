// check_placement_programs(): checks what the participants of one placement were told. The rules:
//
//   bound        at no moment more roles of a partition's state are valid than the state's bound
//   tokens       the fencing tokens of a slot rise
//   transitions  a handler gets a transition of the model that begins where the last one ended, after the last handler
//                of the partition has returned, and enters a state with a bound only with a role for that state
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

// The right of a participant to act in a state with a bound.
struct PlacementRole {
  std::string program;
  uint32_t partition = 0;
  std::string state;
  std::string slot;  // the key
  int64_t token = 0;
  Instant from;
  Instant until;  // the last moment at which the role is known to be valid; >= from
};

// One call of a handler.
struct PlacementHop {
  enum class Outcome : uint8_t {
    Done,
    Failed,
    Late,  // succeeded, perhaps after the timeout
  };
  std::string program;  // names one participant, from its start to its end or crash
  uint32_t partition = 0;
  std::string from;
  std::string to;
  std::string role_state{};  // empty: the role of the replica
  Instant began{};
  Instant ended = Instant::never();
  Outcome outcome = Outcome::Done;
};

struct PlacementPrograms {
  std::map<std::string, uint32_t> bounds;  // of the states that have one
  std::set<std::pair<std::string, std::string>> transitions;
  std::string initial;
  std::vector<PlacementRole> roles;  // in the order of their beginning
  std::vector<PlacementHop> hops;    // likewise
};

std::vector<Violation> check_placement_programs(const PlacementPrograms& programs);

}  // namespace witan::verify
