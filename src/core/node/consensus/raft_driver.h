// RaftDriver: runs raft on consensus' loop. Feeds events to raft one at a time, wakes raft at its deadlines, and
// answers proposals and reads. A RaftHandler carries out all other outputs.
#pragma once

#include <cstdint>
#include <deque>
#include <map>

#include "core/raft/raft.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "foundation/env/loop.h"

namespace witan::node {

class RaftHandler {
 public:
  virtual ~RaftHandler() = default;
  // Called before on_output() if the output changes the status.
  virtual void on_raft_status(const raft::Status& before, const raft::Status& now) = 0;
  // Carries out the output in the order that raft.h requires. May move parts out of `output`, except the reads.
  virtual void on_output(raft::Output& output) = 0;
  // A deadline of raft has passed. Raft is woken after this call.
  virtual void on_deadline() = 0;
};

class RaftDriver {
 public:
  using Proposed = Function<void(raft::ProposeResult)>;

  // `raft` was created with `options`.
  RaftDriver(const raft::Options& options, raft::Raft raft, env::Loop& loop, RaftHandler& handler);
  ~RaftDriver();

  // Enables the timer. The next event sets it.
  void start() { started_ = true; }
  // Handles an event. An event that is fed by the handler or by a callback is handled after the present one. `proposed`
  // receives the result of a Propose or ProposeMembership.
  void feed(raft::Event event, Proposed proposed = {});
  // The write `id` and all earlier ones are on disk.
  void persisted(const raft::PersistId& id);

  // Returns the index that a linearizable read must wait for, after a quorum has confirmed that this member is the
  // leader. Error: NotLeader.
  void confirm_leadership(Function<void(Result<raft::Index>)> done);
  // Runs `done` after the log up to `index` is on this member's own disk. A committed entry may not be there yet (core
  // S4).
  void when_durable(raft::Index index, Task done);

  const raft::Raft& raft() const { return raft_; }
  const raft::Status& status() const { return status_; }
  bool is_leader() const { return status_.role == raft::Role::Leader; }
  const raft::Options& options() const { return options_; }
  MemberId self() const { return options_.id; }
  env::Loop& loop() const { return loop_; }

 private:
  struct Job {
    raft::Event event;
    Proposed proposed;
  };

  void handle_jobs();
  void handle(raft::Output output, Proposed& proposed);
  void run_durable_tasks();
  void set_timer();

  const raft::Options options_;
  raft::Raft raft_;
  env::Loop& loop_;
  RaftHandler& handler_;
  raft::Status status_;

  std::deque<Job> jobs_;
  bool handling_ = false;
  bool started_ = false;
  env::TimerId timer_ = 0;
  Instant timer_at_ = Instant::never();

  uint64_t last_read_ = 0;
  std::map<uint64_t, Function<void(Result<raft::Index>)>> reads_;  // by the id of their ReadIndex event
  std::multimap<raft::Index, Task> until_durable_;
};

}  // namespace witan::node
