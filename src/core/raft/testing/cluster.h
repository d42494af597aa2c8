// Cluster: several Raft values in one process, for tests. Messages, disks and clocks move only when the test says so. A
// SafetyChecker checks the guarantees of consensus after every step.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/raft/raft.h"

namespace witan::raft::testing {

// Checks the properties of thesis figure 3.2. Each violation is described by a sentence.
class SafetyChecker {
 public:
  void on_leader(MemberId member, Term term);    // election safety
  void on_commit(MemberId member, Entry entry);  // state machine safety
  void on_read_begin(uint64_t id);  // linearizability: a read sees everything that was committed before it began
  void on_read_end(uint64_t id, Index index);
  void report(std::string what) { violations_.push_back(std::move(what)); }

  const std::vector<std::string>& violations() const { return violations_; }
  // Everything that any member handed out as committed, from index 1 on.
  const std::vector<Entry>& committed() const { return committed_; }

 private:
  std::map<Term, MemberId> leaders_;
  std::vector<Entry> committed_;
  std::map<uint64_t, Index> reads_;  // the least index that each read must see
  std::vector<std::string> violations_;
};

// The contents of a member's disk, which survive a crash.
struct Image {
  HardState hard_state;
  SnapshotMeta snapshot;
  std::vector<Entry> entries;  // contiguous; may begin before the snapshot's end
  Index end;                   // last index of the log on disk, even if its entries are compacted

  bool has(Index index, Term term) const;
  void write(const Persist& persist);
};

struct Process {
  MemberId id;
  std::optional<Raft> raft;  // nullopt: the process is down
  Image image;
  std::deque<Persist> writes;                                   // submitted to the disk, not completed
  bool disk_held = false;                                       // settle() completes no writes
  std::vector<std::pair<Index, Configuration>> configurations;  // as the state machine knows them, sorted by index
  Index delivered;
  uint64_t lives = 0;
};

struct SnapshotTransfer {
  MemberId from;
  MemberId to;
  Term term;
  SnapshotMeta meta;
};

class Cluster {
 public:
  // `voters` are the configuration at index 0. `blank` members have no configuration yet. Options::id is set for each
  // member.
  Cluster(Options options, const std::vector<uint64_t>& voters, const std::vector<uint64_t>& blank, uint64_t seed);

  void step(uint64_t id, Event event);
  void propose(uint64_t id, const std::string& text);
  void read(uint64_t id, uint64_t read);
  void wake(uint64_t id);           // wakes the member, after advancing the clock to its deadline if necessary
  void advance(Duration duration);  // advances the clock and wakes all members that are due
  void campaign(uint64_t id);       // wake(id), then settle()

  bool write_one(uint64_t id);    // completes the oldest write; false if there is none
  void deliver(size_t position);  // delivers messages()[position]
  void lose(size_t position);
  void repeat(size_t position);
  void settle();  // delivers messages and completes writes until none are left; fetches and snapshots, too, unless held
  void deliver_snapshot(size_t position, bool arrives);
  void answer_fetch(size_t position);

  void crash(uint64_t id, size_t writes_that_survive);
  void restart(uint64_t id);
  // Takes a snapshot of what is applied and durable, and compacts the log except for its last `keep` entries.
  void snapshot(uint64_t id, uint64_t keep);

  void cut(uint64_t a, uint64_t b);  // in both directions
  void isolate(uint64_t id);
  void heal() { cuts_.clear(); }

  Raft& raft(uint64_t id) { return *at(id).raft; }
  Process& at(uint64_t id);
  std::vector<uint64_t> ids() const;
  // Returns the leader of the highest term, or 0.
  uint64_t leader() const;
  Instant now() const { return now_; }
  SafetyChecker& checker() { return checker_; }
  const std::deque<Envelope>& messages() const { return messages_; }
  const std::vector<SnapshotTransfer>& transfers() const { return transfers_; }
  const std::vector<std::pair<MemberId, Fetch>>& fetches() const { return fetches_; }
  // Checks log matching (thesis 3.5) between all running members. Expensive.
  void compare_logs();

  bool hold_snapshots = false;
  // Returns the events since the last call, one in each line. Events are recorded only while `tracing`.
  bool tracing = false;
  std::vector<std::string> take_trace() { return std::exchange(trace_, {}); }

  // Results of the last steps, for tests that check a single result.
  std::optional<ProposeResult> last_proposed;
  std::vector<ReadReady> reads_ready;
  std::vector<uint64_t> reads_failed;

 private:
  void start(Process& process);
  void take(Process& process, Output output, const Configuration& before, Index commit_before);
  void commit(Process& process, std::vector<Entry> entries);
  void check_durable(const Process& leader, const Configuration& before);
  void check_completeness(Process& process);
  void trace_output(const Process& process, const Output& output);
  void say(std::string line) {
    if (tracing) trace_.push_back(std::move(line));
  }
  bool is_cut(const Envelope& envelope) const;

  Options options_;
  Rng rng_;
  Instant now_{.ns = 1};
  std::map<uint64_t, Process> processes_;
  std::deque<Envelope> messages_;
  std::vector<SnapshotTransfer> transfers_;
  std::vector<std::pair<MemberId, Fetch>> fetches_;  // the member whose disk is asked, and the request
  std::set<std::pair<uint64_t, uint64_t>> cuts_;
  SafetyChecker checker_;
  std::vector<std::string> trace_;
};

std::string entry_text(const Entry& entry);

// Returns a configuration of these voters and learners, for ProposeMembership.
Configuration members(const std::vector<uint64_t>& voters, const std::vector<uint64_t>& learners = {});

}  // namespace witan::raft::testing
