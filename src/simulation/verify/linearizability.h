// check_linearizability(): white-box linearizability check of KV calls. The simulator knows the revision at which each
// call took effect, so the checker compares each call with that revision and need not search for an order. It takes O(n
// log n) time.
//
// Let position(write that made revision R) = 2R and position(read answered at R) = 2R + 1. The rules then imply that
// the calls took effect in the order of their positions, each at one instant between its invocation and its return:
//
//   history      each change follows from the revision before it: `before` is the state there, and `after` has the
//                right create_revision, mod_revision and version
//   reply        an Ok call returns exactly what evaluate() returns on its state: that of the reply's revision if the
//                call changed nothing, otherwise that of the revision before. If the server gives a reason for a
//                failure, this reason was possible
//   effect       the revision of an Ok call that reports a change contains exactly the changes of that call
//   claim        a revision has at most one cause
//   unexplained  every revision has a cause: an Ok call, an Unknown call, the end of a lease, or the server's own
//                services
//   not-applied  no value that a Failed call puts ever appears
//   lease-end    the end of a lease deletes all keys of that lease and changes nothing else. With more keys than one
//                revision may delete, each revision deletes as many as it may, and the lease gets no new key meanwhile
//   real-time    a call that was invoked after another call returned does not have a smaller position
//   time         the revision of a call was not applied before the call was invoked, and not returned before it was
//                applied
//
// Serializable reads are exempt from real-time only. If a client invokes a call at the instant at which another of its
// calls returns, the new call counts as invoked after that return.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/kv.h"
#include "simulation/verify/truth.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

struct Call {
  int client = 0;
  int member = 0;  // the member that received the call
  Operation operation;
  Instant invoked;
  Instant returned;  // for an Unknown call: when the client stopped waiting
  CallOutcome outcome = CallOutcome::Unknown;
  Reply reply;                // for a Failed call only `failure` is set, and only if the server gave a reason
  bool serializable = false;  // a read that may return an old revision
};

// Causes of revisions that no call made.
struct Explanations {
  std::set<int64_t> lease_ends;               // revisions of expiries, revocations and cleanups
  std::map<int64_t, size_t> unfinished_ends;  // those of them that leave keys, with the number that they must delete
  // A revision that changes only keys with these prefixes is the lock service's own.
  std::vector<std::string> internal_prefixes;
};

std::vector<Violation> check_linearizability(const Truth& truth, const std::vector<Call>& calls,
                                             const Explanations& explanations = {});

// Formats a call as one line of a window.
std::string describe(const Call& call);

}  // namespace witan::verify
