// Upkeep: the commands by which the leader keeps the state within its limits. They compact the history (core S3), raise
// and clear alarms, and delete idle znodes (core T6). Runs on the state's loop.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/node/ports/proposal.h"
#include "core/store/store.h"
#include "foundation/base/function.h"
#include "foundation/base/log.h"
#include "foundation/base/member_id.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::node {

// Bytes that count towards the quota. Data that compaction has hidden does not count, because it will be freed soon.
int64_t used_bytes(const store::Usage& usage);
// True if the state is close to its quota because of history that is about to be freed (core S3).
bool awaits_compaction(const store::Store& store);

struct UpkeepOptions {
  MemberId self;
  Duration auto_compaction = seconds(3600);  // age at which history is compacted; zero: only its size counts
  Duration idle_scan = seconds(60);          // interval of the search for idle containers and TTL znodes
  store::SettingsChange settings;            // proposed for the cluster by a new leader (core C3)
  // If the data exceeds the memory quota of `settings`, the cluster keeps its higher quota, up to these bytes.
  int64_t max_kept_quota = 0;
};

// stop_leading() and compacted() are called on every member, the other methods on the leader only.
class Upkeep {
 public:
  struct Actions {
    ProposeAsLeader propose;
    // Asks for the cluster's time (core C4). A member's own clock may be wrong by years: compaction would then delete
    // history that is still read.
    Function<void(Function<void(WallTime)> done)> ask_time;
  };

  Upkeep(UpkeepOptions options, env::Loop& loop, Actions actions, Logger logger);

  // This member has become leader, and `store` contains all entries of earlier leaders.
  void lead(const store::Store& store);
  void stop_leading();
  // Proposes the settings that differ from the state, as far as the feature level allows them.
  void propose_settings(const store::Store& store);

  // Compacts history and deletes idle znodes, as far as they are due. Called several times a second.
  void run(const store::Store& store);
  // Raises or clears the NOSPACE alarm. Called after entries were applied, and by time, because memory is also freed
  // between entries.
  void check_quota(const store::Store& store);
  // Raises the CORRUPT alarm for each of the members that does not have one.
  void raise_corrupt(const store::Store& store, const std::vector<MemberId>& members);
  // A compaction was applied.
  void compacted() { compaction_proposed_ = false; }

 private:
  void propose(const store::Body& body);
  void ask_time();
  WallTime time() const;
  // Compares a new reading of the time with time(), and notes a large step forwards.
  void note_step(WallTime reading);
  void delete_idle_znodes(const store::Store& store);
  void compact_history(const store::Store& store);

  const UpkeepOptions options_;
  env::Loop& loop_;
  Actions actions_;
  Logger logger_;

  bool leading_ = false;  // run() was called since stop_leading()
  // The time by which a leader decides what expires, as reported at time_at_; 0: not known yet.
  WallTime time_;
  Instant time_at_;
  Instant next_time_;
  // Until step_counts_at_, the age of history leaves out these steps of the time.
  int64_t stepped_ms_ = 0;
  Instant step_counts_at_;
  Instant next_history_check_;
  Instant next_idle_scan_;
  std::string idle_after_;  // where the running scan continues; empty: no scan is running
  bool compaction_proposed_ = false;
  Instant next_alarm_;     // before this time, the last proposed change of NOSPACE may be on its way
  bool was_full_ = false;  // since this member became leader; while false, a NOSPACE alarm was raised by a client
};

}  // namespace witan::node
