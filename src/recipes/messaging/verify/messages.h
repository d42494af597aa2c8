// check_messages(): checks what the messengers of one group have recorded. The rules:
//
//   G1 identity   a join that a program was told of is in the store, with the key and the value of a Group's member
//   G1 exclusive  two programs never count on the same id at the same time
//   G2 direct     a call to a member of the caller's last view is attempted, whatever the state of the cluster
//   G3 once       a call that is not idempotent runs at most once, and a call that is reported as not run never runs
//   G3 addressee  a call by id runs only at that id, and a reply comes from a run at the member that it names
//   G3 deadline   a handler is given no more time than its caller has allowed
//   G4 bound      the unanswered calls of a member exceed its limit only if they are a single call
//   G4 leaving    a member is out of the store for good before it closes, and has answered all calls when it has closed
//   G5 order      a program gets all events of the store in their order, once each, except those that a Gap replaces
//   G5 gap        a Gap follows a compaction
//   G5 sent       a broadcast is in the store as often as its outcome allows, and in the order of its sender
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/truth.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

struct MessengerPeer {
  std::string id;
  int64_t incarnation = 0;
  std::string value;  // address, line feed, data
  friend bool operator==(const MessengerPeer&, const MessengerPeer&) = default;
};

struct MessengerEvent {
  enum class Kind : uint8_t { View, Joined, Left, Broadcast, Gap };
  Kind kind = Kind::View;
  int64_t revision = 0;
  std::vector<MessengerPeer> members = {};
  std::string body = {};
  friend bool operator==(const MessengerEvent&, const MessengerEvent&) = default;
};

struct MessengerTenure {
  MessengerPeer peer;
  Instant from;
  Instant until;  // the last time at which the program counted on its id
};

struct MessengerRun {
  std::string body;  // of the call
  size_t bytes = 0;  // as the limit counts them
  Duration allowed{};
  Instant begun;
  Instant answered = Instant::never();
};

// A port, from its opening on.
struct MessengerPort {
  std::string id;
  std::string value;  // unique
  size_t limit = 0;   // bytes
  std::deque<MessengerRun> runs = {};
  // Set by an orderly leave:
  Instant removed = Instant::never();  // the program was told that its keys are deleted
  int64_t lease = 0;                   // of the session when the leave began
  Instant drained = Instant::never();
};

struct MessengerCall {
  std::string to;  // empty: not by id
  bool idempotent = false;
  bool in_view = false;  // the caller's view had a suitable member
  Duration timeout{};
  CallOutcome outcome = CallOutcome::Unknown;  // Ok: a reply
  std::string member = {};                     // the last one that was tried
  std::string reply = {};                      // a handler replies with its id, a colon and the body
};

struct MessengerBroadcast {
  std::string body;  // unique
  CallOutcome outcome = CallOutcome::Unknown;
  int64_t revision = 0;  // if Ok
};

// Programs hold references to the elements.
struct MessagesHistory {
  std::string group;
  std::deque<MessengerTenure> tenures;
  std::deque<MessengerPort> ports;
  std::map<std::string, MessengerCall> calls;                        // by their unique bodies
  std::map<std::string, std::deque<MessengerBroadcast>> broadcasts;  // by program, in the order of sending
  std::map<std::string, std::vector<MessengerEvent>> events;         // by program, up to the end of the truth
};

std::vector<Violation> check_messages(const Truth& truth, const MessagesHistory& history);

}  // namespace witan::verify
