// Arrival: prepares the data directory of a server with a cluster file, in place of Node::prepare() (core M15 to M17).
//
// The content of the directory decides:
// * A member: the server runs as that member. The survivor of --recover first becomes a new cluster.
// * Nothing: the server joins if a member answers. Otherwise it restores a backup with the other founders, or, on the
//   first day of the cluster file, bootstraps an empty cluster with them.
// * A removed member, or a member of the cluster that a recovery has replaced: the server joins as a new member when
//   the cluster allows that, and sets the old data aside.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "core/node/data_directory.h"
#include "core/node/founding/peer_messenger.h"
#include "core/node/founding/recovery.h"
#include "core/node/founding/search.h"

namespace witan::node::founding {

// For this time after `witan init`, empty servers assume that their cluster has never existed (core M15).
inline constexpr Duration kFirstDay = std::chrono::days(1);

struct ArrivalPlan {
  std::string file_id;
  size_t founders = 0;                     // 0: this server only joins
  std::set<std::string> named_founders{};  // as in BootstrapState
  uint64_t abandoned_cluster = 0;
  bool is_survivor = false;                       // this server recovers `abandoned_cluster`
  std::function<Result<Backup>()> read_backup{};  // the first state of a new cluster; null: an empty one
  bool is_adopted = false;     // the file is of `witan init --adopt`, so a founding does not switch access control on
  std::string restore_from{};  // the settings that name the source of `read_backup`
  WallTime file_created{};     // 0: the file does not say, so its first day is over
  bool may_bootstrap_late = false;
  HistoryOptions history{};  // of a bootstrap or a recovery
};

// Holds the lock of the directory and the peer port, so destroy it before Node::open().
class Arrival {
 public:
  Arrival(Options options, ArrivalPlan plan, const Environment& environment)
      : options_(std::move(options)), plan_(std::move(plan)), environment_(environment) {}

  // `done` runs once and later, when the directory belongs to a member that may run, and must not destroy this
  // object. Errors: those of the disk, the peer port and the backup. Other servers cause only a wait,
  // except for the error of a Recovery.
  void start(Function<void(Result<>)> done);
  // The reason for the present wait.
  std::string reason() const { return search_ ? search_->reason() : ""; }

 private:
  // Starts the recovery, if the plan has one that is still to be done.
  Result<> begin_recovery();
  void search_or_finish();
  // Starts the search, unless the directory is usable as it is.
  Result<> begin();
  // Refuses to serve the directory's data if the operator has asked for a restore or recovery that has not happened.
  Result<> check_one_time_settings(const Identity& member) const;
  Result<BootstrapState> recall() const;
  // Reads the backup, or makes the empty state. Returns the text on which the founders must agree.
  Result<std::string> load_first_state();
  Result<Backup> empty_state() const;
  Result<> found();
  Result<> join(const Verdict& verdict);
  // As Lineage::source.
  uint64_t restore_source() const;
  Result<> set_old_data_aside();
  void finish(Result<> result);

  const Options options_;
  const ArrivalPlan plan_;
  const Environment environment_;
  const DiskContext context_{environment_.disk, environment_.log, environment_.seed};
  const Logger log_{environment_.log, "founding"};
  const Bootstrap bootstrap_ = environment_.loop.wall().ms - plan_.file_created.ms < kFirstDay / milliseconds(1)
                                   ? Bootstrap::OnFirstDay
                                   : Bootstrap::Late;
  Function<void(Result<>)> done_;
  std::unique_ptr<env::DirectoryLock> lock_;
  std::optional<Identity> former_;  // the member whose data is in the directory
  std::optional<Backup> first_state_;
  PeerMessenger messenger_{environment_, options_.wishes.replace_after_ms};
  std::optional<Recovery> recovery_;
  std::optional<Search> search_;
  Guard guard_;
};

}  // namespace witan::node::founding
