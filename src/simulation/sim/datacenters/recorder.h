// Recorder: observes the members of one datacenter, and records their tokens, roles and intentions as periods.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/node/observer.h"
#include "simulation/sim/datacenters/names.h"
#include "simulation/sim/system.h"

namespace witan::sim::datacenters {

class Recorder {
 public:
  // `scheduler` and `history` must outlive the recorder.
  Recorder(const Scheduler& scheduler, model::History& history, Datacenter datacenter);
  ~Recorder();

  // Returns the observer for a new member.
  node::Observer& observe(MachineId member);
  // Must be called when a member pauses, because its API loops may not have the last state yet.
  void on_pause(MachineId member, Duration span);
  // Must be called before the members of a restored cluster start, whose log begins anew.
  void on_restore() { committed_index_ = 0; }

  // The newest committed tables.
  const auth::Tables& tables() { return *seen_[model::Period::kCommitted].tables; }
  // Adds a snapshot of the store to backups() at the next committed entry.
  void request_backup() { wants_backup_ = true; }
  const std::vector<std::string>& backups() const { return backups_; }

 private:
  class MemberObserver;
  struct Seen {
    auth::TablesPtr tables = std::make_shared<const auth::Tables>();
    std::string intentions;  // the stored config entry
  };

  void on_state(MachineId member, const store::Store& store);
  // Begins a period if the tables or the intentions have changed. The former period lasts for `overlap` more.
  void record(MachineId member, const store::Store& store, Duration overlap);

  const Scheduler& scheduler_;
  model::History& history_;
  const Datacenter datacenter_;
  std::vector<std::unique_ptr<MemberObserver>> observers_;
  std::map<MachineId, Seen> seen_;
  uint64_t committed_index_ = 0;
  bool wants_backup_ = false;
  std::vector<std::string> backups_;
};

}  // namespace witan::sim::datacenters
