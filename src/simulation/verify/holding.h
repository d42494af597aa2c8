// check_holdings(): checks a lock or an election of the client library, as the programs that use it saw it. The rules:
//
//   exclusive  two programs never count on the same lock at the same time. A paused program is no exception, because
//   the
//              library compares the clock at each question
//   token      a later grant has a greater fencing token
//   turn       at the revision of a grant, the holder's key is the one in the queue that was created first
//   fenced     no fenced write takes effect after a later grant
//   observed   an observer never reports an earlier leader after a later one
//
// check_local_deadlines(): checks the leases of the client library. The rule:
//
//   outlived   no program counts on a lease after the cluster has ended the lease
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/truth.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

// A lock that was granted to a program, or a leadership.
struct Holding {
  std::string holder;
  std::string key;  // of the holder, in the queue
  int64_t create_revision = 0;
  int64_t granted = 0;  // revision of the answer that granted the lock
  int64_t token = 0;
  Instant from;
  Instant until;                    // the last instant at which the library said that the program holds the lock
  std::vector<std::string> values;  // of all fenced writes that were sent, each unique in the history
};

struct HoldingHistory {
  std::string prefix;         // of all keys in the queue
  std::string protected_key;  // to which the holders write
  std::vector<Holding> holdings;
  std::map<std::string, std::vector<int64_t>> observers;  // the tokens of the leaders that each one reported
};

std::vector<Violation> check_holdings(const Truth& truth, const HoldingHistory& history);

// By lease: `held`, the last instant at which a program counted on the lease, and `ended`, when the cluster ended it.
std::vector<Violation> check_local_deadlines(const std::map<int64_t, Instant>& held,
                                             const std::map<int64_t, Instant>& ended);

}  // namespace witan::verify
