// check_configuration(): checks the pushes and the followers of one configuration. The rules:
//
//   whole      a program uses only the bytes of an offered version, and only after its parser has accepted the bytes
//   activated  outside a canary, a program uses only activated versions
//   backwards  outside a canary, a program never changes to an older version
//   restart    a program uses an older version than its predecessor only after its parser has rejected the newer one
//   canary     a program tries a version only after a push has chosen canaries for the version
//   newest     at rest, a program uses the newest kept version that its parser accepts
//   report     at rest, the report of a program names the version in use, and a rejection of the active version
//   unanimous  at an activation, each program that has a report has accepted the version
//   outcome    a push that succeeded has activated its version, and a push that certainly failed has not
//   abandoned  at rest, no offer remains, and only the kept versions are stored
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

// A version as the cluster has stored it.
struct OfferedVersion {
  std::string bytes;
  Instant tried = Instant::never();  // when canaries were chosen
  Instant activated = Instant::never();
  std::map<std::string, bool> answers{};  // just before the activation: program -> whether its report accepts
};

struct ConfigUse {
  int64_t version = 0;
  std::string bytes;
  bool canary = false;
  Instant when;
};

struct ConfigProgram {
  struct Rest {
    std::set<std::string> acceptable;  // the offered bytes that the parser would accept
    int64_t reported = 0;              // the version in use according to the report; 0: none
    int64_t reported_problem = 0;
  };

  std::map<std::string, Instant> accepted;  // bytes -> when the parser first accepted them
  std::vector<ConfigUse> uses;
  std::optional<Rest> rest;                   // nothing: the program has ended
  int64_t inherited = 0;                      // the version in the file that the predecessor has left; 0: none
  std::map<std::string, Instant> rejected{};  // like `accepted`; a temporary error is no rejection
};

struct ConfigPush {
  int64_t version = 0;  // 0: not offered, as far as the push knows
  CallOutcome outcome = CallOutcome::Unknown;
};

struct ConfigHistory {
  size_t kept = 0;  // the number of activated versions that the cluster keeps
  std::map<int64_t, OfferedVersion> versions;
  std::map<std::string, ConfigProgram> programs;
  std::vector<ConfigPush> pushes;
  std::set<int64_t> stored_at_rest;  // the versions that have a key
  bool offer_at_rest = false;
};

std::vector<Violation> check_configuration(const ConfigHistory& history);

}  // namespace witan::verify
