// Observer: receives the entries that all members of a world apply, and compares them with one common history.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "core/auth/tables.h"
#include "core/node/observer.h"
#include "foundation/base/rng.h"
#include "simulation/sim/disk.h"
#include "simulation/sim/system.h"
#include "simulation/verify/consul.h"
#include "simulation/verify/ledger.h"
#include "simulation/verify/session.h"
#include "simulation/verify/truth.h"

namespace witan::sim {

struct LeaseEnd {
  Instant when;
  bool expired = false;                // true: ended by the leader, not by a client
  Instant emptied = Instant::never();  // when its last key was deleted
};

// The users and roles after an entry that changed them.
struct AccessEntry {
  auth::TablesPtr tables;
  int64_t revision = 0;  // of the store
  Instant when;
};

class Observer {
 public:
  // Maps member ids to machines, and machines to their disks.
  class Machines {
   public:
    virtual ~Machines() = default;
    // Returns 0 if no machine has the id.
    virtual MachineId machine_of(uint64_t member_id) const = 0;
    virtual const Disk* disk_of(MachineId machine) const = 0;
    virtual std::vector<MachineId> machines() const = 0;
  };

  // Notified of events within the call of the member. An implementation must react in an event of its own.
  class RaftListener {
   public:
    virtual ~RaftListener() = default;
    virtual void raft_status(MachineId machine, const raft::Status& raft_status) = 0;
    // Called when the next entry is known to be committed.
    virtual void committed() = 0;
  };

  Observer(Scheduler& scheduler, const Machines& machines, Rng rng);
  ~Observer();
  node::Observer& at(MachineId machine);
  // Sets the only listener; null removes it.
  void listen(RaftListener* listener) { listener_ = listener; }

  const verify::Ledger& ledger() const { return ledger_; }
  // Returns the violations found since the last call.
  std::vector<verify::Violation> take_violations();
  const verify::Truth& truth() const { return truth_; }
  const std::set<int64_t>& lease_end_revisions() const { return lease_end_revisions_; }
  // Revisions that ended a lease and left keys of it -> the number of keys that the entry had to delete.
  const std::map<int64_t, size_t>& unfinished_ends() const { return unfinished_ends_; }
  const std::map<int64_t, LeaseEnd>& lease_ends() const { return lease_ends_; }
  const std::set<int64_t>& leases_ever() const { return leases_ever_; }
  // The log's entries about ZooKeeper sessions, in log order. The sessions are also in the lease tables above.
  const std::vector<verify::SessionEntry>& session_log() const { return session_log_; }
  const std::vector<AccessEntry>& access_log() const { return access_log_; }
  // By revision, from the first entry of access_log() on: the user among the principals of its command; empty if there
  // is none.
  const std::map<int64_t, std::string>& writers() const { return writers_; }
  // The index of the last entry in the machine's state; 0 if the machine has never run.
  uint64_t applied_by(MachineId machine) const;
  // The machine that became leader in the highest term so far; 0: none yet.
  MachineId leader() const { return leader_; }
  uint64_t term() const { return term_; }
  const std::vector<verify::LeaderProgress>& leader_progress() const { return leader_progress_; }
  // The highest term of any member so far.
  uint64_t highest_term() const { return highest_term_; }
  // The voters of the last committed configuration.
  std::set<MachineId> voters() const;
  // The member ids that the last committed configuration lists as removed.
  std::vector<MemberId> removed() const;
  // The same without the members that still vote in a joint configuration.
  std::vector<MemberId> departed() const;
  // The last configuration in the machine's log, committed or not; null if the machine has never run.
  const raft::Configuration* in_force(MachineId machine) const;
  // True if no membership change is in progress according to the leader's log.
  bool settled() const { return !quorums().empty(); }

  // True if no guarantee depends on the data of this machine's disk: all other voters have its last entry, and the
  // machine has not voted since that entry's term.
  bool is_superfluous(MachineId machine);
  // The most that the stamp of an entry was ahead of the real time (core C4).
  int64_t stamps_ahead_ms() const { return stamps_ahead_ms_; }

  // Checks the data that each disk would have after a power failure now (core D2, S4, Raft thesis 3.8).
  void examine_disks();

  uint64_t elections() const { return elections_; }
  uint64_t examinations() const { return examinations_; }
  uint64_t snapshots_installed() const { return installed_; }
  uint64_t configurations() const { return committed_configurations_.size(); }

 private:
  class MemberObserver;

  void applied(MachineId machine, const raft::Entry& entry, const store::Store& store,
               const store::ChangeBatchPtr& changes);
  void replaced(MachineId machine, raft::Index index, const store::Store& store);
  void raft_status(MachineId machine, const raft::Status& raft_status);
  void commit(const raft::Entry& entry, const store::Store& store, const store::ChangeBatchPtr& changes);
  // Checks that a spare which gets its vote at the entry `index` has stored most of the log (core M12).
  void check_new_voters(const raft::Configuration& configuration, raft::Index index);
  void note_command(const raft::Entry& entry, const store::Store& store, const store::ChangeBatchPtr& changes);
  void note_lease_end(store::LeaseId id, bool expired, const store::Store& store, const store::ChangeBatchPtr& changes);
  void note_access(const store::Command& command, const store::Store& store, bool changed);
  void note_session(const store::Command& command, const store::Store& store, bool changed);
  std::optional<verify::LogImage> image_of(MachineId machine, const Disk& disk);
  const std::optional<verify::LogImage>& known_image_of(MachineId machine, const Disk& disk);
  static std::optional<verify::LogImage> read_image(MachineId machine, Disk& image, bool may_lack_log,
                                                    raft::HardState* hard_state = nullptr);
  std::vector<std::set<uint64_t>> quorums() const;

  Scheduler& scheduler_;
  const Machines& machines_;
  Rng rng_;
  RaftListener* listener_ = nullptr;
  verify::Ledger ledger_;
  verify::Truth truth_;
  verify::Findings findings_;
  std::map<MachineId, std::unique_ptr<MemberObserver>> member_observers_;
  std::map<MachineId, uint64_t> applied_;
  std::set<int64_t> lease_end_revisions_;
  std::map<int64_t, size_t> unfinished_ends_;
  std::map<int64_t, LeaseEnd> lease_ends_;
  std::set<int64_t> leases_ever_;
  std::vector<verify::SessionEntry> session_log_;
  std::vector<AccessEntry> access_log_;
  std::map<int64_t, std::string> writers_;
  std::set<std::tuple<uint64_t, uint64_t, uint64_t>> origins_;  // member, incarnation, request
  std::vector<raft::Configuration> committed_configurations_;
  std::map<MachineId, raft::Configuration> in_force_;  // the last configuration in each machine's log
  struct KnownImage {
    uint64_t version = 0;  // Disk::durable_version() when the image was read
    std::optional<verify::LogImage> image;
  };
  std::map<MachineId, KnownImage> images_;
  std::vector<verify::LeaderProgress> leader_progress_;
  int64_t stamps_ahead_ms_ = 0;
  MachineId leader_ = 0;
  uint64_t term_ = 0;
  uint64_t highest_term_ = 0;
  uint64_t committed_term_ = 0;  // of the newest committed entry
  uint64_t elections_ = 0;
  uint64_t examinations_ = 0;
  uint64_t installed_ = 0;
};

}  // namespace witan::sim
