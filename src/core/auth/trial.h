// The findings of a trial of access control: the rights that callers have used and do not have. A trial denies
// nothing. docs/internals/formats/access.md specifies the encoding of a report.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/auth/rights.h"
#include "foundation/base/blob.h"
#include "foundation/base/time.h"

namespace witan::auth {

// A caller as a trial judges it. The subject may be unproven, so it must never grant a right.
struct TriedCaller {
  std::string api;      // "etcd", "zookeeper", "consul" or "dns"
  std::string subject;  // core/auth/judge.h
  std::string remote;   // the address, with or without a port
};

struct MissingRight {
  std::string right;   // a verb and a resource, such as "write key", or one of the constants below
  std::string target;  // a name, "PREFIX*" or "BEGIN .. END"; for the constants, the request or the key

  friend bool operator==(const MissingRight&, const MissingRight&) = default;
};
using MissingRights = std::vector<MissingRight>;

inline constexpr const char* kMissingUser = "a user";
inline constexpr const char* kMissingRoot = "root";
inline constexpr const char* kMissingPassword = "a valid password";
inline constexpr const char* kMissingToken = "a valid token";
inline constexpr const char* kMissingAcl = "the znode's ACL";

// Returns the names in the form of MissingRight::target.
std::string describe_names(const Names& names);
MissingRight missing_right(Resource resource, Verb verb, const Names& names);
MissingRight missing_right(const Need& need);

struct TrialRow {
  std::string caller;  // see describe_subject()
  std::string host;
  std::string api;
  std::string right;
  std::string target;
  uint64_t count = 0;
  int64_t last_ms = 0;  // the wall-clock time of the last request
};

// Idle clients and agents are tried every 3 s, and an agent first has to learn of the trial. The report of a shorter
// time than this may lack their findings.
inline constexpr Duration kShortestObservation = seconds(10);

struct TrialReport {
  bool running = false;
  std::vector<TrialRow> rows;
  uint64_t dropped = 0;                     // findings for which the log had no room
  std::vector<std::string> silent_members;  // the names of the members whose findings are missing
  int64_t observed_ms = 0;                  // all other members have the findings of at least this time
};

Blob encode(const TrialReport& report);
std::optional<TrialReport> decode_trial_report(std::string_view bytes);

// Counts findings in bounded memory.
class TrialLog {
 public:
  // A full log takes at most 4 MiB, so that its report fits into one message.
  static constexpr size_t kMaxRows = 4096;
  static constexpr size_t kMaxTextBytes = 256;
  // Further targets of one caller, host and right share one row with their common prefix, so that a client with
  // random keys cannot fill the log.
  static constexpr size_t kMaxTargets = 8;

  void add(const TriedCaller& caller, const MissingRight& missing, WallTime now);
  // Adds the findings of another member.
  void add(const TrialReport& report);
  // The rows are sorted by caller, host, API and right. Sets only `rows` and `dropped`.
  TrialReport report() const;

 private:
  // Counts the finding in the row of its target, in a new row, in the row of the common prefix, or as dropped.
  void count(TrialRow finding);

  using GroupKey = std::tuple<std::string, std::string, std::string, std::string>;  // caller, host, API, right
  // Each group has 1 to kMaxTargets + 1 rows. The row at the index kMaxTargets has the common prefix.
  std::map<GroupKey, std::vector<TrialRow>> groups_;
  size_t rows_ = 0;  // in all groups; at most kMaxRows
  uint64_t dropped_ = 0;
};

}  // namespace witan::auth
