// Cluster: complete members in one process with virtual time, for this module's tests. Raft, log, store and peers are
// the real ones; disks and network are in memory. Each member has its own clock and disk, and can be killed.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/node/node.h"
#include "foundation/env/testing/loop.h"
#include "foundation/env/testing/memory_disk.h"
#include "foundation/env/testing/test_loop.h"
#include "foundation/env/testing/test_network.h"

namespace witan::node::testing {

using env::testing::MemoryDisk;
using env::testing::TestLoop;
using env::testing::TestNetwork;

class Member {
 public:
  // With a `state_lag` the state has its own loop, on which all tasks are delayed by this time.
  Member(TestLoop& base, TestNetwork& network, Options options, uint64_t seed, Duration state_lag);
  ~Member();
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  void start();
  void kill();  // as kill -9: unsynced bytes stay on the disk
  void stop(Task done) { node_->stop(std::move(done)); }
  bool running() const { return node_ != nullptr; }
  bool ready() const { return ready_; }  // see Node::on_ready()

  Client& client() { return *client_; }
  // Sets the difference of the wall clock until the process ends.
  void set_skew(Duration skew) { process_->clock.set_skew(skew); }
  // Operations on the log take no time, unless they are stalled.
  void stall_log(bool stalled) { process_->pace.stall_until(stalled ? Instant::never() : Instant{0}); }
  MemoryDisk& disk() { return disk_; }
  const Options& options() const { return options_; }
  void set_max_feature_level(uint32_t level) { options_.max_feature_level = level; }  // for the next start
  MemberId id() const { return node_->member_id(); }
  const std::optional<Error>& fatal() const { return fatal_; }

 private:
  // One process. `worker` writes the log.
  struct Process : env::testing::TestProcess {
    Process(env::testing::Scheduler& scheduler, Duration state_lag);

    env::testing::Loop state_loop;  // used only with a `state_lag`
    env::testing::DiskPace file_pace;
    env::testing::Worker file_worker;
  };

  TestLoop& base_;
  TestNetwork& network_;
  Options options_;
  uint64_t seed_;
  const Duration state_lag_;
  MemoryDisk disk_;
  Process* process_ = nullptr;  // the last one; belongs to `base_`
  std::unique_ptr<Node> node_;
  std::unique_ptr<Client> client_;
  bool ready_ = false;
  std::optional<Error> fatal_;
};

class Cluster {
 public:
  // Members n1 .. nN. `change` can modify the options of each.
  Cluster(size_t size, const Function<void(Options&)>& change = [](Options&) {}, Duration state_lag = {});

  void start();
  Member& operator[](size_t i) { return *members_[i]; }
  size_t size() const { return members_.size(); }
  TestLoop& loop() { return loop_; }
  TestNetwork& network() { return network_; }

  // Waits until all running members report the same leader, and until those of a new cluster are ready (core L1a).
  // nullptr: they did not within `patience`.
  Member* leader(Duration patience = seconds(30));
  // Proposes a put at `member` and returns its outcome. nullopt: there was none within `patience`.
  std::optional<Outcome> put(Member& member, std::string_view key, std::string_view value,
                             Duration patience = seconds(30));
  std::optional<Outcome> propose(Member& member, const store::Body& body, Duration patience = seconds(30));
  // Deletes all keys.
  std::optional<Outcome> erase(Member& member);
  // The value in the state of `member`; empty if the key does not exist.
  std::string local(Member& member, std::string_view key);
  Status status(Member& member);
  template <class Done>
  bool run_until(Done done, Duration patience = seconds(30)) {
    return loop_.run_until(std::move(done), patience);
  }

 private:
  TestLoop loop_;
  TestNetwork network_{loop_, 1};
  std::vector<std::unique_ptr<Member>> members_;
};

inline bool is_done(const std::optional<Outcome>& outcome) { return outcome && std::holds_alternative<Done>(*outcome); }

}  // namespace witan::node::testing
