// Status, StateStats, ClockReport and KvHash: reports about a member for operators.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include <array>
#include "core/store/command.h"
#include "core/store/types.h"
#include "foundation/base/blob.h"
#include "foundation/base/member_id.h"
#include "foundation/base/time.h"

namespace witan::node {

// A member whose log has accepted nothing for this time, although writes wait, does not count towards a quorum. Healthy
// disks pause for a second or two, and clients give up after seven.
inline constexpr Duration kStallLimit = seconds(5);

struct Status {
  uint64_t cluster_id = 0;
  MemberId member_id;
  MemberId leader;
  uint64_t term = 0;
  uint64_t commit_index = 0;
  uint64_t applied_index = 0;
  store::Revision revision;
  store::Revision compacted;
  bool is_learner = false;
  int64_t bytes_in_use = 0;     // accounted by the store
  int64_t bytes_allocated = 0;  // data directory: log and snapshots
  int64_t counted_bytes = 0;    // towards the quota (core S3)
  int64_t quota_bytes = 0;      // 0: none
  std::vector<store::AlarmChange> alarms;
  bool holds_writes = false;  // after a restore (core B6)
};

// The state of this member for operators who use ZooKeeper's tools.
struct StateStats {
  int64_t znodes = 0;      // visible to clients, "/" and the fixed znodes below /zookeeper included
  int64_t data_bytes = 0;  // size of live keys of every kind, with their metadata
  int64_t memory_bytes = 0;
  size_t sessions = 0;
  size_t session_keys = 0;  // ephemeral znodes
  int64_t longest_lock_ttl_ms = 0;
  struct Session {
    store::LeaseId id;
    int64_t timeout_ms = 0;
    std::vector<Blob> keys;  // the session's ephemeral znodes, sorted
  };
  std::vector<Session> list;  // by id; only if requested
  size_t voters = 0;
  size_t learners = 0;
  size_t members = 0;  // voters and learners
  bool votes = false;  // this member is a voter
  // Set only on the leader.
  struct Leader {
    size_t followers = 0;         // voters that were active recently
    size_t synced_followers = 0;  // of these, voters that receive log entries and not a snapshot
    size_t synced_learners = 0;
    Duration since{};            // time since this member became leader
    int64_t last_proposal = -1;  // bytes; -1: none yet
    int64_t min_proposal = -1;
    int64_t max_proposal = -1;
  };
  std::optional<Leader> leader;
};

// The wall clocks of the members, as far as this member knows them from messages. The leader receives messages from all
// members, a follower only from the leader.
struct ClockReport {
  WallTime clock;  // this member's wall clock
  WallTime time;   // the stamp that this member would give an entry now (core C4)
  struct Member {
    MemberId id;
    int64_t ahead_ms = 0;  // relative to this member's clock; negative: behind
    Duration heard_ago{};
  };
  std::vector<Member> members;      // the other members, by id
  std::vector<MemberId> stalled{};  // see kStallLimit; may include this member
};

struct KvHash {
  uint32_t hash = 0;
  store::Revision hash_revision;
  store::Revision compacted;
  store::Revision revision;
  uint64_t term = 0;
};

enum class HashFailure : uint8_t { Compacted, Future, Denied };

// Applied entries of the log, for an archive (core B1).
struct LogPage {
  struct Entry {
    uint64_t term = 0;
    Blob command;  // null for an entry of another kind
  };

  // The state of the member when it read the entries.
  uint64_t applied_index = 0;
  store::Revision revision;
  WallTime stamp;
  std::array<uint64_t, 2> digest{};
  uint64_t history = 0;  // store::BackupRecord

  std::vector<Entry> entries;  // from the requested index on; empty if the log does not have that index
};

}  // namespace witan::node
