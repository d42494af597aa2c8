// Resumption: decides for every long-lived object of a client whether the object waits after an error, or ends.
//
//   setback    while the object starts       after it has started
//   Outage     waits                         waits
//   Limit      ends, unless keep_trying()    waits
//   Access     ends, unless keep_trying()    waits
//   Fault      ends                          ends
//
// A rejection at the start most likely comes from a wrong grant, which the person who starts the program can correct.
// An object that cannot report an end, such as a session or a cache, always waits. The rule does not cover single
// calls.
#pragma once

#include <cstdint>

#include "foundation/base/result.h"

namespace witan::client {

enum class Setback : uint8_t {
  Outage,  // no answer, no leader, an overload, or the hold after a restore
  Limit,   // a full quota, or another limit that an operator can raise
  Access,  // a missing right, the user's limit of watchers, or a rejected password, token or certificate
  Fault,   // the same request would fail again, whatever an operator grants
};

// Classifies the error of a request to the cluster. Callers first handle the errors that belong to their own protocol,
// such as an ended lease, a compacted revision or a closed session.
Setback setback_of(const Error& error);

// True for a rejected password or certificate. Its code is Invalid, which a handler otherwise returns to forbid a
// retry.
inline bool is_rejected_credential(const Error& error) {
  return error.code == Code::Invalid && setback_of(error) == Setback::Access;
}

// An object runs once the cluster has accepted the object for the first time.
enum class Life : uint8_t { Starting, Running };

class Resumption {
 public:
  void keep_trying() { keeps_trying_ = true; }
  bool keeps_trying() const { return keeps_trying_; }

  // Whether the object repeats its step after a pause (Backoff). Otherwise the object ends with the error.
  bool waits(const Error& error, Life life) const;

 private:
  bool keeps_trying_ = false;
};

}  // namespace witan::client
