// Checker of access control (core C6). It compares each use of a right with the users and roles that the log contained,
// and shares no code with src/core/auth. Its rules:
//   write without right    a revision changed a key that the tables before it did not grant to the writer
//   answer without right   no tables that the member can have had at the revision of an answer allow the call
//   event without right    no tables between the revision of an event and its arrival allow reading the key
//   login without password no tables that the member can have had give the user this password
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

// The users and roles after one entry of the log.
struct AccessTables {
  struct Grant {
    std::string begin;
    std::string end;  // see in_range()
    bool read = false;
    bool write = false;
  };
  struct User {
    std::string password;  // is never used again after a change
    std::vector<std::string> roles;
  };

  int64_t revision = 1;  // of the store; a change of the tables does not raise it
  Instant when;          // when a first member applied the entry
  bool enabled = false;
  std::map<std::string, User> users;
  std::map<std::string, std::vector<Grant>> roles;
};

struct AccessUse {
  enum class Kind : uint8_t {
    Change,  // a part of the command that made `revision`
    Answer,  // a part of a call that changed nothing, and that was answered at `revision`
    Event,   // of `revision`
    Login,   // has no range and no revision
  };
  Kind kind = Kind::Answer;
  std::string user;  // empty: a caller without credentials
  std::string password;
  bool write = false;
  std::string begin;
  std::string end;  // see in_range()
  int64_t revision = 0;
  Instant invoked{std::numeric_limits<int64_t>::min()};  // set only for a linearizable call
  Instant returned = Instant::never();
};

// `log` has all versions of the tables in order, from the empty ones on.
std::vector<Violation> check_access(std::span<const AccessTables> log, std::span<const AccessUse> uses);

}  // namespace witan::verify
